package coordinator

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/transaction"
)

const (
	// maxPause limits a pause, because the backup that has asked for it may be dead. It leaves a waiting
	// commit time for its markers, because some clients do not repeat a commit that has timed out.
	maxPause = holdTime - 2000
	// maxPauseLimit is the most that a request may ask for.
	maxPauseLimit api.Milliseconds = 8000
)

// pause holds back the markers of commits. While all shards pause, each commit is visible in all its
// participants or in none. It is not replicated: a new leader sends all markers, and the backup learns
// of that when it resumes.
type pause struct {
	// number counts this replica's pauses.
	number uint64
	// holders counts the requests that share the pause. It is 0 if there is no pause. A repeated request
	// can only make the pause last until its limit, or fail another holder's cut.
	holders int
	until   api.Milliseconds // by uptime
}

func (s *Shard) pauseCommits(c client, q *api.PauseCommitsRequest) {
	switch limit := api.Milliseconds(q.GetLimitMs()); {
	case q.GetResume() != nil:
		s.read(c.answer, func() *api.Response { return s.resume(q.Resume) })
	case limit < 1 || limit > maxPauseLimit:
		c.refuse(api.Errorf(api.Code_INVALID_REQUEST, "a pause of %d ms: it must last from 1 to %d ms", limit, maxPauseLimit))
	default:
		s.afterBarrier(c, func() { s.beginPause(c, min(limit, maxPause)) })
	}
}

func (s *Shard) beginPause(c client, limit api.Milliseconds) {
	// Commits that are decided already go ahead, because an earlier leader may have sent some of their markers.
	begun := s.deliverCommits()
	if s.pause.holders == 0 {
		s.pause = pause{number: s.pause.number + 1, until: s.cluster.Uptime() + limit}
	}
	s.pause.holders++
	id := &api.CommitPause{Term: uint64(s.log.Term()), Number: s.pause.number}
	s.afterDeliveries(c, begun, func() { c.answer(api.NewResponse(&api.PauseCommitsResponse{Pause: id})) })
}

// deliverCommits sends the markers of the commits that no pause holds back, and returns their deliveries.
func (s *Shard) deliverCommits() (begun []*delivery) {
	for _, t := range s.state.Transactions().Active() {
		if t.Phase != transaction.PrepareCommit {
			continue
		}
		if d := s.deliver(t); d.begun {
			begun = append(begun, d)
		}
	}
	return begun
}

func (s *Shard) afterDeliveries(c client, list []*delivery, then func()) {
	for i, d := range list {
		if d.missing > 0 {
			s.ending.hold(d.Name, heldRequest{c, s.cluster.Uptime(), func() { s.afterDeliveries(c, list[i+1:], then) }})
			return
		}
	}
	then()
}

// resume is called after a barrier, so no other leader has sent a marker before the request came.
func (s *Shard) resume(id *api.CommitPause) *api.Response {
	if s.pause.holders == 0 || id.Term != uint64(s.log.Term()) || id.Number != s.pause.number {
		return &api.Response{Error: api.Errorf(api.Code_INVALID_TRANSACTION_STATE, "the pause has expired, or the coordinator has changed; pause again")}
	}
	s.pause.holders--
	s.deliverCommits()
	return api.NewResponse(&api.PauseCommitsResponse{Pause: id})
}

// expirePause leaves the markers to checkTransactions.
func (s *Shard) expirePause() {
	if s.cluster.Uptime() >= s.pause.until {
		s.pause.holders = 0
	}
}
