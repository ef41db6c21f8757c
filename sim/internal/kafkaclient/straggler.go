package kafkaclient

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
)

// LateRequest is the mark that a run counts each time requests go out on a connection that their client has abandoned.
const LateRequest = "Kafka client's request came late"

// straggler has the last requests of a connection, which are held up on their way. The client gives the
// connection up and goes on. The requests arrive at a moment at which they could do harm.
type straggler struct {
	conn *conn
	data []byte
	due  moment
	// ends is how many transactions have to end first. elections is how many the run must have had.
	ends, elections int
}

// moment is a point in a transaction.
type moment int64

const (
	// afterWrite: a batch has been acknowledged.
	afterWrite moment = iota
	// afterStage: offsets have been staged.
	afterStage
	// atEnd: the decision and the markers are on their way.
	atEnd
	// afterEnd: the markers are applied, and the next transaction has not begun.
	afterEnd
	moments
)

// longestDelay is when a straggler arrives whose moment does not come.
const longestDelay = 8 * env.Second

// mayStraggle sometimes holds up all further requests of the connection, most often until the likely moment.
func (c *conn) mayStraggle(likely moment) {
	if c.Run.Healed() || c.served == nil || c.straggler != nil || !c.random.Chance(1, 10) {
		return
	}
	s := &straggler{conn: c, due: likely}
	if c.random.Chance(1, 2) {
		s.due = moment(c.random.Below(int64(moments)))
	}
	if s.due < atEnd {
		s.ends = 1
	}
	if c.random.Chance(1, 6) {
		s.elections = c.Run.Oracle.Stats().Elections + 1
	}
	c.straggler, c.stragglers = s, append(c.stragglers, s)
	c.after(c.drawMillis(1, 50), c.hangUp)
	c.after(longestDelay, s.arrive)
}

// reached lets the stragglers of a moment arrive, within some time from now.
func (p *process) reached(now moment, within env.Time) {
	for _, s := range p.stragglers {
		if now == afterEnd {
			s.ends--
		}
		if p.Run.Healed() || s.due == now && s.ends <= 0 && s.elections <= p.Run.Oracle.Stats().Elections {
			p.after(env.Time(p.random.Between(0, int64(within))), s.arrive)
		}
	}
}

func (s *straggler) arrive() {
	c := s.conn
	i := slices.Index(c.stragglers, s)
	if i < 0 {
		return
	}
	c.stragglers = slices.Delete(c.stragglers, i, i+1)
	c.Run.Counts.Marks[LateRequest]++
	c.note("has abandoned its connection %s, whose last requests now go on to %s", c.stream.Name, c.stream.Peer())
	c.stream.Write(s.data)
	c.after(c.drawMillis(0, 100), c.stream.Close)
}
