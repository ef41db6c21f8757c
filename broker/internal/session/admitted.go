package session

import (
	"sync"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
)

// This file keeps one rule: a request that was admitted gets its true answer, or has no effect. The end of a
// login or of a permission stops later requests. Of the earlier ones it stops only reads, because those have
// no effect, or one that the node takes back.

// isRead reports whether a request waits for records. Any other kind is always answered, also a new one.
func isRead(q *api.Request) bool {
	return q.GetFetch() != nil || q.GetAwaitRecords() != nil || q.GetAcquire() != nil
}

// admitted has the requests of a session that the node has yet to answer.
type admitted struct {
	mu    sync.Mutex
	count int // at most MaxPending
	// reads has those of them for which an ending link does not wait, by id. If a client uses an id twice,
	// a read is missing here, and the link waits for it.
	reads map[uint64]*api.Request
	// end, if not nil, ends the link, and no further request is admitted. ended: it was called.
	end   func()
	ended bool
}

// add counts a request. It returns false if the link is ending.
func (a *admitted) add(q *api.Request) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.end != nil {
		return false
	}
	a.count++
	if isRead(q) {
		if a.reads == nil {
			a.reads = make(map[uint64]*api.Request)
		}
		a.reads[q.Id] = q
	}
	return true
}

// beginAnswer keeps the link from ending until finishAnswer, unless it has ended already. It returns the
// request if that is a read.
func (a *admitted) beginAnswer(id uint64) (read *api.Request, ended bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	read = a.reads[id]
	delete(a.reads, id)
	return read, a.ended
}

func (a *admitted) finishAnswer() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.count--
	a.endIfAnswered()
}

// endIfAnswered needs the mutex.
func (a *admitted) endIfAnswered() {
	if a.end != nil && a.count <= len(a.reads) {
		a.ended = true
		a.end()
	}
}

// End admits no further request, and calls end as soon as all admitted ones but the reads are answered. It may
// call end repeatedly and from any goroutine. end must neither block nor use the session.
func (s *Session) End(end func()) {
	a := &s.admitted
	a.mu.Lock()
	defer a.mu.Unlock()
	a.end = end
	a.endIfAnswered()
}

// Begin admits a request of Kafka's protocol, or returns why the client has to authenticate again. The gateway
// turns one such request into many. Until the next Begin, these may do what the client may do now, because a
// refusal halfway would leave an effect without its answer.
func (s *Session) Begin() *api.Error {
	if err := s.checkLogin(); err != nil {
		return err
	}
	if !s.IsAnonymous() {
		s.begun.Store(s.gate.currentView())
		s.confirmed.Store(false)
	}
	return nil
}

// begunFor returns the users and ACLs at Begin, or nil if a request has to be admitted on its own.
func (s *Session) begunFor(q *api.Request) *indexed {
	// A Kafka fetch may go on for days. The gateway asks for a quota before the request begins.
	if q.GetFetch() != nil || q.GetAwaitRecords() != nil || q.GetAdmit() != nil {
		return nil
	}
	return s.begun.Load()
}

// pass gives the client an answer of the node. It returns false if the client does not get the records in it.
func (s *Session) pass(r *api.Response, memory []byte) (sent bool) {
	read, ended := s.admitted.beginAnswer(r.GetId())
	defer s.admitted.finishAnswer()
	if s.hasExpired() {
		s.expire() // nothing else tells an idle link that its key was removed
	}
	fetch := r.GetFetch()
	var withheld *api.Error
	if len(fetch.GetBatches()) > 0 {
		withheld = s.checkReader(read)
	}
	switch {
	case withheld == nil:
		// Look first, because a client may close its link as soon as it has the answer.
		open := !ended && !s.isGone()
		return s.give(r, memory) && open
	case fetch.Acquisition != nil:
		// This is true once the node has undone the delivery. An error would also hide the results of the
		// acknowledgements in a ShareFetch.
		empty := api.NewResponse(&api.FetchResponse{Acquisition: &api.Acquisition{LockMs: fetch.Acquisition.LockMs}})
		empty.Id, empty.ClusterId, empty.ThrottleMs = r.Id, r.ClusterId, r.ThrottleMs
		s.answer(empty)
	default:
		s.answer(&api.Response{Id: r.Id, Error: withheld})
	}
	return false
}

// checkReader returns an error if the client may no longer have the records that a read has waited for.
func (s *Session) checkReader(read *api.Request) *api.Error {
	if err := s.checkLogin(); err != nil {
		return err
	}
	who, now := s.who.Load(), s.gate.currentView()
	if !s.gate.Required || read == nil || who.super || now == nil {
		return nil
	}
	p := s.principalAt(now, who)
	if _, ok := access.Check(read, func(n access.Need) bool { return now.index.AllowsOwner(p, n) }); !ok {
		// This is no denial, because that needs a barrier on meta. The retry gets one.
		return api.Errorf(api.Code_NOT_READY, "the ACLs have changed while the fetch waited; retry")
	}
	return nil
}

func (s *Session) isGone() bool {
	select {
	case <-s.client.Gone:
		return true
	default:
		return false
	}
}
