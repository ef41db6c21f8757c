package kafka

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// The gateway repeats a request for retryTime, which covers several elections. Its pauses double
// from minPause to maxPause.
const (
	retryTime = 5 * env.Second
	minPause  = 10 * env.Millisecond
	maxPause  = 200 * env.Millisecond
)

// exchange is one request of the client, with its response. The request's handler fills the
// response, at once or in callbacks. The response is complete when no callback is outstanding.
type exchange struct {
	conn        *Conn
	key         kmsg.Key
	correlation int32
	clientID    string
	request     kmsg.Request
	// number and namedIDs are as in Origin.
	number   uint64
	namedIDs []uint64
	// raw: request and response are bare SASL messages, without headers.
	raw bool
	// response is nil if the client gets none.
	response kmsg.Response
	// body, if not nil, encodes the response in place of kmsg. It appends to head, which stays the
	// beginning of the first piece.
	body func(head []byte) [][]byte
	// err closes the connection, after the response if there is one.
	err error
	// outstanding counts the calls and timers that the exchange waits for. later runs when there are
	// none.
	outstanding int
	later       []func()
	// held is the exchange's part of Conn.Held. lent is its memory from Config.Keep.
	held int
	lent [][]byte
	// resumeAt is when the client's quota allows more records, or 0 if it has not been in the way.
	resumeAt env.Time
	// lookups counts the topic ids that are being looked up. unfound has the errors of those that were not found.
	lookups int
	unfound map[[16]byte]int16
	hints   leaderHints
	// brokerIDs and awaitingIDs belong to withBrokerIDs.
	brokerIDs   brokerIDs
	awaitingIDs []func(brokerIDs)
	// countsPartitions: the views keep only the number of a topic's partitions, so the request does not pay for them.
	countsPartitions bool
	// undo takes back the records that the exchange has acquired, in case that it is never answered.
	undo []*api.Request
	bill bill
}

func (x *exchange) start() {
	x.response = x.request.ResponseKind()
	x.outstanding++
	served[x.key].handle(x)
	x.settle()
}

func (x *exchange) isDone() bool { return x.outstanding == 0 }

// overlaps is false during a lookup, because the next produce would reach the node first.
func (x *exchange) overlaps() bool { return x.key == kmsg.Produce && x.err == nil && x.lookups == 0 }

// settle notes that a callback has run.
func (x *exchange) settle() {
	x.outstanding--
	for x.isDone() && x.err == nil && len(x.later) > 0 {
		shift(&x.later)()
	}
}

// ask sends a request to the node.
func (x *exchange) ask(body api.RequestBody, done func(*api.Response)) {
	x.send(api.NewRequest(body), done)
}

func (x *exchange) send(q *api.Request, done func(*api.Response)) {
	if q.Admitted = q.GetProduce() != nil; q.GetFetch() != nil || q.GetAcquire() != nil {
		q.ClientId = x.clientID
	}
	x.outstanding++
	x.conn.unsent = append(x.conn.unsent, call{request: q, exchange: x, done: func(r *api.Response) {
		if e := r.GetError(); e.GetCode() == api.Code_SASL_AUTHENTICATION_FAILED && x.key != kmsg.SASLAuthenticate {
			x.hangUp(e) // the login has ended during a fetch
		}
		x.noteAcquired(q.GetAcquire(), r.GetFetch().GetAcquisition())
		if x.err == nil {
			done(r)
		}
		x.settle()
	}})
}

// retry is like ask, but repeats the request for some seconds while its error is retriable, and the
// node is not cut off.
func (x *exchange) retry(body api.RequestBody, done func(*api.Response)) {
	x.repeat(api.NewRequest(body), done)
}

// relay is like retry, for a request that the node passes on to the leader in charge.
func (x *exchange) relay(body api.RequestBody, done func(*api.Response)) {
	q := api.NewRequest(body)
	q.Relay = true
	x.repeat(q, done)
}

// change is like retry, for a change of the cluster's metadata. The change happens at most once,
// whichever node leads the meta group.
func (x *exchange) change(body api.RequestBody, done func(*api.Response)) {
	q := api.NewRequest(body)
	q.Relay, q.IdempotencyToken = true, x.token()
	x.repeat(q, done)
}

func (x *exchange) repeat(q *api.Request, done func(*api.Response)) {
	deadline, pause := x.conn.now+retryTime, minPause
	var attempt func()
	attempt = func() {
		x.send(&api.Request{Body: q.Body, Relay: q.Relay, IdempotencyToken: q.IdempotencyToken}, func(r *api.Response) {
			if !r.GetError().GetCode().Retriable() || r.GetRecorded() {
				done(r)
				return
			}
			x.topics(nil, func(v *view) {
				switch {
				case v.GetCutOff():
					x.giveUp(r, done)
				case x.conn.now >= deadline:
					done(r)
				default:
					x.after(pause, attempt)
					pause = min(2*pause, maxPause)
				}
			})
		})
	}
	attempt()
}

// keep makes fetched batches last until the response is written.
func (x *exchange) keep(batches []byte) []byte {
	kept, memory := x.conn.cfg.Keep(batches)
	x.lent = append(x.lent, memory)
	x.held += len(kept)
	x.conn.held += len(kept)
	return kept
}

// token returns 16 random bytes.
func (x *exchange) token() []byte {
	token := make([]byte, api.IdempotencyTokenBytes)
	_, _ = x.conn.cfg.Random.Read(token) // never fails
	return token
}

// after calls a function when some time has passed. The response waits for it.
func (x *exchange) after(wait env.Time, do func()) {
	x.outstanding++
	x.conn.timers.Call(x.conn.now+wait, func() {
		if x.err == nil {
			do()
		}
		x.settle()
	})
}

// then calls a function when no callback of the exchange is outstanding.
func (x *exchange) then(do func()) { x.later = append(x.later, do) }

// hangUp closes the connection in place of an answer. No further callback of the exchange runs.
func (x *exchange) hangUp(reason error) {
	x.response, x.err = nil, fmt.Errorf("%s of client %+.64q: %w", x.key.Name(), x.clientID, reason)
}

// defaults returns n elements for a response, each with the default values of the protocol.
func defaults[T any, P interface {
	*T
	Default()
}](n int) []T {
	list := make([]T, n)
	for i := range list {
		P(&list[i]).Default()
	}
	return list
}
