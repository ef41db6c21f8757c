package core

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// startOffsets finds the offsets at which a consumer starts to read newly assigned partitions, and
// then runs the Assigned callback. It asks the coordinator for the committed offsets. If a
// partition has none, ConsumerOptions.Reset (Kafka's auto.offset.reset) chooses an offset, which is
// committed before the first record is read; see ownedPartition.
type startOffsets struct {
	*consumerBase
	assignment *assignment
	// inFlight: a request for committed offsets has no answer yet.
	inFlight bool
	retryAt  env.Time
	failures int
}

// fetchCommitted asks for the committed offsets of newly assigned partitions. The former owner has
// already made its last commit, so the answer includes it.
func (s *startOffsets) fetchCommitted(now env.Time) {
	if s.inFlight || now < s.retryAt {
		return
	}
	var list []*ownedPartition
	var asked []*api.GroupPartition
	for _, p := range s.assignment.partitions {
		if p.start == startUnknown && !p.revoked && len(list) < s.client.config.Limits.OffsetsPerRequest {
			list = append(list, p)
			asked = append(asked, groupPartition(p.key))
		}
	}
	if len(list) == 0 {
		return
	}
	s.inFlight = true
	s.client.FetchOffsets(s.options.Group, asked, s.options.Session, func(r Result) {
		s.inFlight = false
		s.checkLease(s.now())
		s.applyCommitted(list, r)
		s.resume()
	})
}

func (s *startOffsets) applyCommitted(list []*ownedPartition, r Result) {
	if r.Err != nil && r.Err.Code != api.Code_UNKNOWN_GROUP {
		s.failures++
		s.retryAt = s.retryTime(s.failures)
		s.reportError(r.Err)
		return
	}
	s.failures = 0
	committed := make(map[TopicPartition]api.Offset)
	for _, o := range r.Response.GetFetchOffsets().GetOffsets() {
		p := o.GetPartition()
		committed[TopicPartition{ID: api.TopicID(p.GetTopicId()), Partition: api.Partition(p.GetPartition())}] = api.Offset(o.GetOffset())
	}
	var started []AssignedPartition
	for _, p := range list {
		if p.removed || p.revoked {
			continue
		}
		p.start = startReset
		if at, known := committed[TopicPartition{ID: p.key.ID, Partition: p.key.Partition}]; known && at >= 0 {
			p.seek(at)
			p.committed = p.fetchFrom
			started = append(started, AssignedPartition{p.key, p.fetchFrom, true, p.epoch})
		}
	}
	s.announce(started)
}

// announce calls Assigned for new partitions, and Rewound for those that start again.
func (s *startOffsets) announce(list []AssignedPartition) {
	var assigned, rewound []AssignedPartition
	for _, start := range list {
		if p := s.assignment.get(start.TopicPartition); p.announced {
			rewound = append(rewound, start)
		} else {
			p.announced, assigned = true, append(assigned, start)
		}
	}
	s.notify(s.events.Assigned, assigned)
	s.notify(s.events.Rewound, rewound)
}

func (s *startOffsets) notify(event func([]AssignedPartition), list []AssignedPartition) {
	if len(list) > 0 && event != nil {
		s.client.callInNextFlush(func() { event(list) })
	}
}

// chosenOffsets returns the start offsets that are due to be committed. These are offsets that
// ConsumerOptions.Reset (Kafka's auto.offset.reset) has chosen.
func (s *startOffsets) chosenOffsets(now env.Time) []position {
	var list []position
	for _, p := range s.assignment.partitions {
		if p.start == startChosen && !p.revoked && now >= p.retryAt && len(list) < s.client.config.Limits.OffsetsPerRequest {
			list = append(list, position{partition: p, offset: p.fetchFrom})
		}
	}
	return list
}

// chosenCommitted handles the result of committing the start offsets that ConsumerOptions.Reset
// chose. On success, the consumer starts to read the partitions. On error, it retries the commit
// later.
func (s *startOffsets) chosenCommitted(list []position, err *api.Error) {
	var started []AssignedPartition
	for _, c := range list {
		p := c.partition
		switch {
		case p.removed || p.revoked || p.start != startChosen:
		case err != nil:
			p.backOff()
		default:
			p.failures = 0
			p.seek(c.offset)
			started = append(started, AssignedPartition{TopicPartition: p.key, Offset: p.fetchFrom, Epoch: p.epoch})
		}
	}
	if err != nil {
		s.reportError(err)
	}
	s.announce(started)
}
