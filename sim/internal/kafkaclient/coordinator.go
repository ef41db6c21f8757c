package kafkaclient

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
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

// commit repeats a commit until it is accepted or refused. Each attempt is an operation of the history.
func (o *coordinator) commit(q *kmsg.OffsetCommitRequest, member uint64, done func(accepted bool)) {
	call := histories.Call{Op: histories.Commit, Group: q.Group, Member: member}
	for _, p := range q.Topics[0].Partitions {
		call.Offsets = append(call.Offsets, histories.GroupOffset{Topic: o.topic, Partition: api.Partition(p.Partition), Offset: api.Offset(p.Offset)})
	}
	o.insist(kmsg.OffsetCommit, func(c *conn, settle func(code) bool) {
		op := o.history.invoke(call)
		ask(c, q, func(a *kmsg.OffsetCommitResponse) {
			codes := []code{networkException}
			if a != nil {
				codes = commitCodes(exactly(c, len(call.Offsets), only(c, a.Topics).Partitions))
			}
			if e := o.recordCommit(op, codes); settle(e) {
				done(e == none)
			}
		})
	})
}

func commitCodes(partitions []kmsg.OffsetCommitResponseTopicPartition) (codes []code) {
	for _, p := range partitions {
		codes = append(codes, code(p.ErrorCode))
	}
	return codes
}

// recordCommit records the outcome of a commit, and returns the first of its partitions' errors.
func (o *coordinator) recordCommit(op histories.Process, codes []code) code {
	e := cmp.Or(codes...)
	switch {
	case e == none:
		o.history.ok(op, histories.Answer{})
		return none
	case e.recorded().Definite() && len(slices.Compact(codes)) == 1:
		o.history.fail(op, e.recorded())
	default:
		o.history.info(op, api.Code_TIMED_OUT)
	}
	o.expect(kmsg.OffsetCommit, e, commitErrors)
	return e
}

// fetchOffsets reads the committed offsets of some partitions. histories.NoOffset stands for none.
// The list is nil if the offsets have to be stable, and are not.
func (o *coordinator) fetchOffsets(partitions []int32, done func([]api.Offset)) {
	var ops []histories.Process
	for _, p := range partitions {
		ops = append(ops, o.history.invokeOn(p, histories.Call{Op: histories.FetchOffset, Group: o.name}))
	}
	q := &kmsg.OffsetFetchRequest{
		RequireStable: o.stable, Group: o.name, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: o.topic, Partitions: partitions}},
		Groups: []kmsg.OffsetFetchRequestGroup{{
			Group: o.name, MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: o.topic, Partitions: partitions}},
		}},
	}
	o.insist(kmsg.OffsetFetch, func(c *conn, settle func(code) bool) {
		ask(c, q, func(a *kmsg.OffsetFetchResponse) {
			offsets, e := fetchedOffsets(c, a)
			if e == unstableOffsetCommit && o.stable {
				done(nil)
				return
			}
			if e != none {
				o.expect(kmsg.OffsetFetch, e, coordinatorErrors)
				settle(e)
				return
			}
			offsets = exactly(c, len(ops), offsets)
			for i, op := range ops {
				o.history.ok(op, histories.Answer{Offset: offsets[i]})
			}
			done(offsets)
		})
	})
}

// fetchedOffsets returns the offsets in an answer of any version, or its first error.
func fetchedOffsets(c *conn, a *kmsg.OffsetFetchResponse) (offsets []api.Offset, e code) {
	if a == nil {
		return nil, networkException
	}
	add := func(offset int64, errorCode int16) {
		offsets, e = append(offsets, api.Offset(offset)), cmp.Or(e, code(errorCode))
	}
	if a.Version >= 8 {
		a.ErrorCode = only(c, a.Groups).ErrorCode
	}
	switch {
	case a.ErrorCode != 0:
		return nil, code(a.ErrorCode)
	case a.Version >= 8:
		for _, p := range only(c, only(c, a.Groups).Topics).Partitions {
			add(p.Offset, p.ErrorCode)
		}
	default:
		for _, p := range only(c, a.Topics).Partitions {
			add(p.Offset, p.ErrorCode)
		}
	}
	return offsets, e
}
