package partition

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

// minDeparted is how many departed producers are kept however small the table of producers is.
const minDeparted = 256

// departed has the next sequences of the producers that left the table last. It is not saved, so
// replicas differ in it. Only a leader's proposals may depend on it, and never Apply.
type departed struct {
	// recent takes the place of older when it is full.
	recent, older map[api.ProducerID]nextBatch
}

type nextBatch struct {
	epoch    api.Epoch
	sequence api.Sequence
}

// add notes a producer that has left a table of the given size.
func (d *departed) add(id api.ProducerID, p *producer, tableSize int) {
	if d.recent == nil || len(d.recent) >= max(tableSize/2, minDeparted) {
		d.recent, d.older = make(map[api.ProducerID]nextBatch), d.recent
	}
	d.recent[id] = nextBatch{p.epoch, p.next()}
}

// FollowsForgotten reports whether a batch is certain to be the next one of a forgotten producer.
func (s *State) FollowsForgotten(info batch.Info) bool {
	next, ok := s.departed.recent[info.Producer]
	if !ok {
		next, ok = s.departed.older[info.Producer]
	}
	return ok && !s.Knows(info.Producer) && next == nextBatch{info.Epoch, info.Sequence}
}
