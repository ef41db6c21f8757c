package histories

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories/edn"
)

// consumer tracks where a client of Jepsen reads.
type consumer struct {
	// subscribed: the client has subscribed to topics. Then partitions may move to other clients and
	// back at any time, so the client may miss records between two polls, or get some again.
	subscribed bool
	// rewound: the client began at the start of every partition, as Jepsen does at the end of a
	// test.
	rewound bool
	// next has the offset after the last record that the client received from each partition.
	next map[api.Partition]api.Offset
}

// poll has the records that an operation received from one partition.
type poll struct {
	partition api.Partition
	records   []Record
}

// take parses the result of one Jepsen :poll, {key [[offset value] ...]}, and adds it to polls, the
// earlier results of the same operation. If the client used :assign, results for the same partition
// are merged, because each continues where the previous one ended. If it used :subscribe, they stay
// separate, because a rebalance may have moved the partition in between.
func (c *consumer) take(polls []poll, answer edn.Form) ([]poll, error) {
	before := len(polls)
	if c.subscribed {
		before = 0
	}
	for key, list := range answer.Pairs() {
		partition, err := partitionOf(key)
		if err != nil {
			return nil, err
		}
		records, err := recordsOf(list)
		if err != nil {
			return nil, err
		}
		if len(records) == 0 {
			continue
		}
		i := 0
		for i < before && polls[i].partition != partition {
			i++
		}
		if i < before {
			polls[i].records = append(polls[i].records, records...)
		} else {
			polls = append(polls, poll{partition, records})
		}
	}
	return polls, nil
}

// recordsOf reads a list of [offset value]. It leaves out records without an offset.
func recordsOf(list edn.Form) ([]Record, error) {
	var records []Record
	for pair := range list.Items() {
		offset, known := pair.Item(0).Int()
		value, ok := pair.Item(1).Int()
		switch {
		case !known && string(pair.Item(0).Text()) == "nil":
			continue
		case !known || !ok || offset < 0 || value < 0:
			return nil, fmt.Errorf("the record %s should be [offset value], two integers from 0", shortText(pair.AppendJSON(nil)))
		}
		records = append(records, Record{Offset: api.Offset(offset), Value: Value(value)})
	}
	return records, nil
}

// advance moves the consumer's position past the records of a poll, and returns the previous
// position, where the poll should have begun. If that position is unknown, it returns 0 if the
// client did a seek to the beginning, and otherwise the offset of the poll's first record.
func (c *consumer) advance(p poll) api.Offset {
	begin, known := c.next[p.partition]
	if !known && !c.rewound {
		begin = p.records[0].Offset
	}
	if !c.subscribed {
		if c.next == nil {
			c.next = make(map[api.Partition]api.Offset)
		}
		c.next[p.partition] = p.records[len(p.records)-1].Offset + 1
	}
	return begin
}

// assign applies a Jepsen :assign or :subscribe operation. After an :assign, the client keeps its
// position in the partitions that it already had, unless the operation also seeks to the beginning
// of every partition.
func (c *consumer) assign(op *jepsenOp) error {
	switch function := op.function; {
	case function.Is("subscribe"):
		*c = consumer{subscribed: true}
	case function.Is("assign"):
		before := c.next
		*c = consumer{rewound: string(op.rewind.Text()) == "true", next: make(map[api.Partition]api.Offset)}
		for key := range op.value.Items() {
			partition, err := partitionOf(key)
			if err != nil {
				return err
			}
			if next, known := before[partition]; known && !c.rewound {
				c.next[partition] = next
			}
		}
	}
	return nil
}
