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
	// Asking sooner is useless, because followers wait at least that long before an election.
	silenceTime = 500 * env.Millisecond
	// askPause is the interval between metadata requests while a leader stays silent.
	askPause = 100 * env.Millisecond
)

// silence finds a partition's new leader when the old one stops answering but its connection stays
// open, as after a freeze. It asks the partition's other replicas who leads. The request to the old
// leader stays in flight meanwhile, because that node may only be slow.
type silence struct {
	clock   env.Clock
	timers  *timers.Queue
	cluster *cluster
	network *networkClient
	// timer calls silence.check at the time checkAt; checkAt == never means that it is not set. All
	// requests share this one timer, because nearly all are answered before they need a check.
	timer   timers.Timer
	checkAt env.Time
	// checks counts the calls of check. otherReplica uses it to rotate through the replicas.
	checks int
	// answeredAt is when a node last answered a question.
	answeredAt env.Time
}

// leaderWatch holds the facts about a request to a partition's leader that are needed to notice a
// silent leader and retry at its successor. For other requests it is the zero value.
type leaderWatch struct {
	topic     *api.TopicRef
	partition api.Partition
	// maxWait is how long a fetch lets the node wait for records. This time does not count as
	// silence.
	maxWait env.Time
	// repeatable: the request may happen twice without harm.
	repeatable bool
	// term is the partition's term that the client knew when the attempt began.
	term api.Term
}

// question identifies a metadata request: the topic to ask about, and the node to ask.
type question struct {
	topic string
	to    env.Endpoint
}

// watch is called when a request to a partition's leader begins. It records the leader's term, and
// schedules a check for the time at which that node would count as silent.
func (s *silence) watch(a *attempt, w leaderWatch) {
	a.watch = w
	if p := s.partitionOf(a); p != nil {
		a.watch.term = p.term
		s.checkBy(s.silentAt(a))
	}
}

// partitionOf returns the cached metadata of the partition that an attempt addresses. It returns
// nil if the attempt is not for a partition, or if the topic is no longer cached under the same id.
func (s *silence) partitionOf(a *attempt) *partition {
	t := s.cluster.topics[a.watch.topic.GetName()]
	if t == nil || t.id != api.TopicID(a.watch.topic.GetId()) {
		return nil
	}
	return t.partition(a.watch.partition)
}

// silentAt returns the time at which the node that a request was sent to counts as unresponsive.
// Any answer from that node postpones this time, so that a cluster that is merely overloaded gets
// no extra metadata requests.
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

// visit calls f with each attempt in flight to a partition's leader, oldest first. f may begin and
// end attempts.
func (s *silence) visit(f func(*attempt, *partition)) {
	for _, id := range slices.Sorted(maps.Keys(s.network.inflight)) {
		if a := s.network.inflight[id]; a != nil {
			if p := s.partitionOf(a); p != nil {
				f(a, p)
			}
		}
	}
}

// check asks another replica for metadata about each partition whose leader is silent, and
// schedules the next check. It sends at most one request for each topic and node.
func (s *silence) check() {
	now, asked := s.clock.Now(), map[question]bool{}
	s.checkAt = never
	s.checks++
	s.visit(func(a *attempt, p *partition) {
		s.checkBy(max(s.silentAt(a), now+askPause))
		if now < s.silentAt(a) {
			return
		}
		for _, to := range []env.Endpoint{s.otherReplica(p, a.to), s.bootstrapNode(a)} {
			if q := (question{a.watch.topic.Name, to}); to != "" && to != a.to && !asked[q] {
				asked[q] = true
				s.ask(q, a.to)
			}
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

// bootstrapNode returns the bootstrap addresses in turn if the other replicas are silent too, as they are
// when all have new addresses. Otherwise it returns "".
func (s *silence) bootstrapNode(a *attempt) env.Endpoint {
	if s.clock.Now() < max(s.silentAt(a), s.answeredAt)+silenceTime {
		return ""
	}
	return s.cluster.bootstrap[s.checks%len(s.cluster.bootstrap)]
}

// ask sends one metadata request, without retries. If the answer names new leaders, the requests
// that wait for the silent node are redirected to them. ask bypasses metadata.lookUpTopic, because
// that allows only one look-up per topic at a time, and the current one may be stuck at the silent
// node.
func (s *silence) ask(q question, silent env.Endpoint) {
	request := api.NewRequest(&api.MetadataRequest{Topics: []*api.TopicRef{{Name: q.topic}}})
	s.network.send(q.to, request, s.network.config.AttemptTimeout, func(r *api.Response) {
		if r.Error != nil {
			return
		}
		s.answeredAt = s.clock.Now()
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
