package kafkaclient

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/env"
)

// coordinator finds the coordinator of a group or a transactional id, and sends requests there.
type coordinator struct {
	*router
	// name is the group, or the transactional id if kind is ofTransactions.
	name string
	kind int8
	// purpose chooses the connection.
	purpose kmsg.Key
	// stable: a read of offsets fails while a transaction has staged one of them.
	stable bool
	// address is "" while the coordinator is unknown.
	address env.Endpoint
}

const ofTransactions = 1

// attemptFunc sends a request once, and passes the error of its answer to settle. If settle returns
// false, the attempt will be repeated.
type attemptFunc func(c *conn, settle func(code) bool)

// insist repeats an attempt until it reaches the coordinator.
func (o *coordinator) insist(key kmsg.Key, try attemptFunc) {
	again := func() { o.insist(key, try) }
	if o.address == "" {
		o.after(o.backoff, func() { o.find(again) })
		return
	}
	try(o.connTo(o.address, o.purpose), func(c code) bool {
		if o.purpose == kmsg.EndTxn && (c == concurrentTransactions || c == coordinatorLoadInProgress) {
			o.after(o.backoff/10, again)
			return false
		}
		if !slices.Contains(coordinatorErrors, c) {
			return true
		}
		o.expect(key, c, coordinatorErrors)
		o.address = ""
		again()
		return false
	})
}

// askCoordinator repeats a request until the coordinator answers it. codeOf returns an answer's error.
func askCoordinator[R answer](o *coordinator, q kmsg.Request, codeOf func(R) int16, done func(R, code)) {
	o.insist(kmsg.Key(q.Key()), func(c *conn, settle func(code) bool) {
		ask(c, q, func(a R) {
			var lost R
			if a == lost {
				settle(networkException)
			} else if e := code(codeOf(a)); settle(e) {
				done(a, e)
			}
		})
	})
}

type answer interface {
	kmsg.Response
	comparable
}

// find asks some node for the coordinator, and then calls done, also after an error.
func (o *coordinator) find(done func()) {
	c, q := o.anyNode(), &kmsg.FindCoordinatorRequest{CoordinatorType: o.kind, CoordinatorKey: o.name, CoordinatorKeys: []string{o.name}}
	ask(c, q, func(a *kmsg.FindCoordinatorResponse) {
		a = cmp.Or(a, &kmsg.FindCoordinatorResponse{ErrorCode: int16(networkException)})
		if a.Version >= 4 {
			found := only(c, a.Coordinators)
			a.ErrorCode, a.Host, a.Port = found.ErrorCode, found.Host, found.Port
		}
		if a.ErrorCode == 0 {
			o.address = address(a.Host, a.Port)
		} else {
			o.expect(kmsg.FindCoordinator, code(a.ErrorCode), coordinatorErrors)
		}
		done()
	})
}
