package session

import (
	"math"
	"sync"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// Answered describes an answered request of a client.
type Answered struct {
	// Client is the name that the node gave to the client.
	Client env.Endpoint
	// Request is the id that the client gave to the request.
	Request uint64
	// Kind is the name of the request's field in api.Request, such as "produce".
	Kind string
	// Code is the code in the answer.
	Code api.Code
	// Took is how long the node took to answer.
	// Patience is how long the request allowed the node to wait, for new records or a group's members.
	Took, Patience time.Duration
}

// watch measures how long the requests of a link take.
type watch struct {
	observer func(Answered)
	client   env.Endpoint

	mu    sync.Mutex
	begun map[uint64]begun // by request id; at most MaxPending
}

type begun struct {
	at       time.Time
	kind     string
	patience time.Duration
}

func (w *watch) begin(q *api.Request) {
	if w.observer == nil || !WantsAnswer(q) {
		return
	}
	b := begun{at: time.Now(), kind: q.Kind(), patience: patienceOf(q)}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.begun == nil {
		w.begun = make(map[uint64]begun)
	}
	w.begun[q.GetId()] = b
}

func patienceOf(q *api.Request) time.Duration {
	if q.GetClassicJoin() != nil || q.GetClassicSync() != nil {
		return math.MaxInt32 * time.Millisecond // the timeouts of the other members decide
	}
	return time.Duration(max(q.GetFetch().GetMaxWaitMs(), q.GetAwaitRecords().GetMaxWaitMs(), q.GetAcquire().GetMaxWaitMs())) * time.Millisecond
}

func (w *watch) end(r *api.Response) {
	if w.observer == nil {
		return
	}
	w.mu.Lock()
	b, known := w.begun[r.GetId()]
	delete(w.begun, r.GetId())
	w.mu.Unlock()
	if known {
		w.observer(Answered{
			Client: w.client, Request: r.GetId(), Kind: b.kind, Code: r.GetError().GetCode(),
			Took: time.Since(b.at), Patience: b.patience,
		})
	}
}
