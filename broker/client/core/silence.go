package core

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/timers"
)

const (
	// silenceTime is how long a leader may be silent before the client asks other nodes who leads.
	// Followers call an election no earlier than that.
	silenceTime = 500 * env.Millisecond
	// askPause is the time between two questions about a silent leader.
	askPause = 100 * env.Millisecond
)

// silence finds the successor of a leader that is frozen, or cut off without a broken link. It asks
// the partition's other replicas who leads. The attempt continues meanwhile, because the leader may
// only be slow.
type silence struct {
	clock   env.Clock
	timers  *timers.Queue
	cluster *cluster
	network *networkClient
	// timer runs check at checkAt, which is never while the timer is not set. All attempts share the
	// timer, because nearly all are answered in time.
	timer   timers.Timer
	checkAt env.Time
	// checks counts the calls of check. It selects the replica to ask.
	checks int
}

// leaderWatch describes an attempt for a partition's leader. Other attempts have the zero value.
type leaderWatch struct {
	topic     *api.TopicRef
	partition api.Partition
	// maxWait is how long the request lets the node wait. This time does not count as silence.
	maxWait env.Time
	// repeatable: the request may happen twice without harm.
	repeatable bool
	// term is the partition's term that the client knew when the attempt began.
	term api.Term
}

// question is a request for a topic's metadata to a node.
type question struct {
	topic string
	to    env.Endpoint
}

// watch is called when an attempt for a partition's leader has begun.
func (s *silence) watch(a *attempt, w leaderWatch) {
	a.watch = w
	if p := s.partitionOf(a); p != nil {
		a.watch.term = p.term
		s.checkBy(s.silentAt(a))
	}
}

// partitionOf returns the partition of an attempt, nil if it has none or the topic is forgotten.
func (s *silence) partitionOf(a *attempt) *partition {
	t := s.cluster.topics[a.watch.topic.GetName()]
	if t == nil || t.id != api.TopicID(a.watch.topic.GetId()) {
		return nil
	}
	return t.partition(a.watch.partition)
}

// silentAt is when the node of an attempt counts as silent. Answers to other requests postpone this
// time, so that an overloaded cluster gets no questions on top.
func (s *silence) silentAt(a *attempt) env.Time {
	since := a.begunAt + a.watch.maxWait
	if l := s.network.links[a.to]; l != nil {
		since = max(since, l.heardAt)
	}
	return since + silenceTime
}

func (s *silence) checkBy(at env.Time) {
	if at < s.checkAt {
		s.checkAt = at
		s.timers.Set(&s.timer, at)
	}
}

// visit calls f with each watched attempt in flight, oldest first. f may begin and end attempts.
func (s *silence) visit(f func(*attempt, *partition)) {
	for _, id := range slices.Sorted(maps.Keys(s.network.inflight)) {
		if a := s.network.inflight[id]; a != nil {
			if p := s.partitionOf(a); p != nil {
				f(a, p)
			}
		}
	}
}

// check asks who leads the partitions whose nodes are silent. Partitions of one topic share their
// questions.
func (s *silence) check() {
	now, asked := s.clock.Now(), map[question]bool{}
	s.checkAt = never
	s.checks++
	s.visit(func(a *attempt, p *partition) {
		s.checkBy(max(s.silentAt(a), now+askPause))
		if now < s.silentAt(a) {
			return
		}
		if q := (question{a.watch.topic.Name, s.otherReplica(p, a.to)}); q.to != "" && !asked[q] {
			asked[q] = true
			s.ask(q, a.to)
		}
	})
}

// otherReplica returns a node of the partition other than the silent one, "" if there is none. The
// nodes take turns, because one of them may be silent too.
func (s *silence) otherReplica(p *partition, silent env.Endpoint) env.Endpoint {
	var others []env.Endpoint
	for _, id := range p.replicas {
		if at, known := s.cluster.nodes[id]; known && at != silent {
			others = append(others, at)
		}
	}
	if len(others) == 0 {
		return ""
	}
	return others[s.checks%len(others)]
}

// ask sends a question once. It does not use the topic's look-up, because that may be waiting for
// the silent node.
func (s *silence) ask(q question, silent env.Endpoint) {
	request := api.NewRequest(&api.MetadataRequest{Topics: []*api.TopicRef{{Name: q.topic}}})
	s.network.send(q.to, request, s.network.config.AttemptTimeout, func(r *api.Response) {
		if r.Error != nil {
			return
		}
		s.cluster.update(r.GetMetadata(), false)
		s.visit(func(a *attempt, p *partition) {
			if a.to == silent {
				s.redirect(a, p)
			}
		})
	})
}

// redirect ends an attempt if another node leads in a later term, so that the retry goes there. A
// sent request that must not be repeated keeps waiting, because only the silent node can still tell
// its outcome.
func (s *silence) redirect(a *attempt, p *partition) {
	leader, known := s.cluster.nodes[p.leader]
	if !known || leader == a.to || p.term <= a.watch.term || !a.held && !a.watch.repeatable {
		return
	}
	r := localError(api.Code_TIMED_OUT, "no answer from %s, and %s leads by now", a.to, leader)
	if a.held {
		r = notSent("no link to %s could be made, and %s leads by now", a.to, leader)
	}
	r.Error.LeaderId, r.Error.LeaderAddress = uint64(p.leader), string(leader)
	s.network.config.traceMark("client left a silent leader")
	s.network.end(a, r)
}
