package session

import (
	"math"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
)

const (
	// admitID is the id of a session's own requests for admission. Clients may not use it.
	admitID = math.MaxUint64 - 1
	// unlimitedTime is how long the produces of a client without a quota pass without asking the node.
	unlimitedTime = 100 * time.Millisecond
)

// throttle applies quotas to produces that get no answer. The node cannot refuse those without losing
// them. So the session waits for their admission, and meanwhile its link is not read.
type throttle struct {
	// answers has room for the one that the session waits for.
	answers chan *api.Response
	// The client with this id needs no admission before unlimitedUntil.
	clientID       string
	unlimitedUntil time.Time
}

func (s *Session) needsAdmission(q *api.Request) bool {
	return !WantsAnswer(q) && s.gate.HasQuotas != nil && s.gate.HasQuotas() &&
		(q.ClientId != s.throttle.clientID || !time.Now().Before(s.throttle.unlimitedUntil))
}

// deliverWithinQuota is Submit for a produce that needs admission. A single request is rejected instead of
// held, because its client is told so, and may make any number of them at once.
func (s *Session) deliverWithinQuota(q *api.Request) (rejected *api.Error, running bool) {
	for {
		r := s.askAdmission(q)
		switch {
		case r == nil:
			return nil, false
		case r.GetAdmit().GetUnlimited():
			s.throttle.clientID, s.throttle.unlimitedUntil = q.ClientId, time.Now().Add(unlimitedTime)
			return nil, s.deliver(q)
		case r.Error == nil, r.ThrottleMs == 0: // any other error will be that of the produce, too
			return nil, s.deliver(q)
		case s.client.Single:
			return r.Error, true
		case s.client.Throttled != nil:
			s.client.Throttled()
		}
		select {
		case <-time.After(time.Duration(r.ThrottleMs) * time.Millisecond):
		case <-s.client.Gone:
			return nil, false
		}
	}
}

// askAdmission returns the node's answer, or nil if the node has stopped.
func (s *Session) askAdmission(produce *api.Request) *api.Response {
	q := api.NewRequest(&api.AdmitRequest{Bytes: uint32(len(produce.GetProduce().GetBatch()))})
	q.Id, q.ClusterId, q.User, q.ClientId = admitID, produce.ClusterId, produce.User, produce.ClientId
	if !s.deliver(q) {
		return nil
	}
	select {
	case r := <-s.throttle.answers:
		return r
	case <-s.gate.closed.Done():
		return nil
	}
}
