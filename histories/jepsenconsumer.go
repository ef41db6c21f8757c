package histories

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories/edn"
)

// jepsenGroup is the group of a fetch whose client has subscribed since it last read the partition.
const jepsenGroup = "subscribed"

// consumer tracks where a client of Jepsen reads.
type consumer struct {
	// subscribed: the client has subscribed to topics. Then partitions may move to other clients and
	// back at any time, so the client may miss records between two polls, or get some again.
	subscribed bool
	// rewound: the client began at the start of every partition, as Jepsen does at the end of a
	// test.
	rewound   bool
	positions map[place]position
}

// position is where a client goes on in a partition.
type position struct {
	// next is the offset after the last record of an operation that ended :ok.
	next       api.Offset
	subscribed bool
}

// poll has the records that an operation received from one partition.
type poll struct {
	place
	records []Record
}

// pollsOf parses an operation's polls, each [:poll {key [[offset value] ...]}]. Results for the same
// partition are merged, because each continues where the previous one ended. They stay separate if
// the operation saw a rebalance.
func (j *jepsen) pollsOf(c *consumer, op *jepsenOp) (polls []poll, err error) {
	merged := make(map[place]int)
	for micro := range op.value.Items() {
		if !micro.Item(0).Is("poll") {
			continue
		}
		for key, list := range micro.Item(1).Pairs() {
			p, err := j.pollOf(c, key, list)
			switch i, again := merged[p.place]; {
			case err != nil:
				return nil, err
			case len(p.records) == 0:
			case again && op.rebalances.Item(0).Kind() == edn.None:
				polls[i].records = append(polls[i].records, p.records...)
			default:
				merged[p.place], polls = len(polls), append(polls, p)
			}
		}
	}
	return polls, nil
}

// pollOf parses the records of one key. If one lacks its offset, all are left out.
func (j *jepsen) pollOf(c *consumer, key, list edn.Form) (p poll, err error) {
	if p.place, err = placeOf(key); err != nil {
		return p, err
	}
	for pair := range list.Items() {
		r, err := j.recordOf(pair)
		if err != nil {
			return p, err
		}
		if r.Offset == NoOffset {
			j.omitted, c.rewound = "polls of records without an offset", false
			delete(c.positions, p.place)
			return poll{}, nil
		}
		p.records = append(p.records, r)
	}
	return p, nil
}

// fetchOf returns the call for a poll. It asks for the offset at which the poll should have begun. If
// that is unknown, it asks for the poll's first record.
func (c *consumer) fetchOf(p poll) *Call {
	at, known := c.positions[p.place]
	call := &Call{Op: Fetch, Topic: p.topic, Partition: p.partition, Offset: at.next, Final: c.rewound}
	if !known && !c.rewound {
		call.Offset = p.records[0].Offset
	}
	if at.subscribed {
		call.Group = jepsenGroup
	}
	return call
}

// advance moves the position past the records of a poll.
func (c *consumer) advance(p poll) {
	c.positions[p.place] = position{p.records[len(p.records)-1].Offset + 1, c.subscribed}
}

// assign applies a Jepsen :assign or :subscribe operation. The client keeps its position in the
// partitions that it already had, unless the operation also seeks to the beginning.
func (c *consumer) assign(op *jepsenOp) error {
	before := c.positions
	*c = consumer{subscribed: op.function.Is("subscribe"), positions: make(map[place]position)}
	seeks := string(op.rewind.Text()) == "true"
	c.rewound = seeks && !c.subscribed && op.kind.Is("ok")
	for key := range op.value.Items() {
		here, err := placeOf(key)
		if err != nil {
			return err
		}
		if at, known := before[here]; known && !seeks {
			c.positions[here] = position{at.next, at.subscribed || c.subscribed}
		}
	}
	return nil
}
