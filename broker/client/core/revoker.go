package core

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// revoker gives up revoked partitions in three steps: it commits their processed records, calls
// Revoked, and releases the partitions.
type revoker struct {
	*consumerBase
	member  *membership
	commits *committer
	// current is the revocation in progress, nil if there is none.
	current *revocation
	// closeError is the error of the last commit of a consumer that closes.
	closeError *api.Error
}

// revocation describes partitions that are given up together.
type revocation struct {
	partitions []*ownedPartition
	// retryAt is when to retry a failed commit of the partitions' offsets.
	retryAt  env.Time
	failures int
	// committed is set once no offsets are left to commit. announced is set once the Revoked
	// callback has been called.
	committed, announced bool
}

// cancel drops the revocation, because the partitions are lost.
func (v *revoker) cancel() { v.current = nil }

// pump advances a revocation: it first commits the offsets, and then calls Revoked. A new
// revocation begins only if idle is set, which means that the application is processing no records.
func (v *revoker) pump(now env.Time, idle bool) {
	if v.current == nil && idle {
		v.begin()
	}
	switch r := v.current; {
	case r == nil || r.announced:
	case !r.committed:
		if !v.commits.inFlight && now >= r.retryAt {
			v.commits.commit(uncommitted(r.partitions), v.commitTimeout(), func(err *api.Error) { v.handleCommitResult(r, err) })
		}
	default:
		r.announced = true
		v.notifyRevoked(r)
	}
}

func (v *revoker) begin() {
	var list []*ownedPartition
	for _, p := range v.member.assignment.partitions {
		if p.revoked && (!p.held || v.closing) {
			list = append(list, p)
		}
	}
	if len(list) == 0 {
		return
	}
	for _, p := range list {
		p.releasing = true
	}
	v.current = &revocation{partitions: list, committed: v.options.AutoCommit <= 0}
}

func (v *revoker) commitTimeout() env.Time {
	if v.closing {
		return closeTimeout
	}
	return v.options.Session
}

// handleCommitResult handles the result of the commit. A commit with a retriable error is repeated
// later, but not while the consumer closes.
func (v *revoker) handleCommitResult(r *revocation, err *api.Error) {
	if err != nil && err.Code.Retriable() && !v.closing {
		r.failures++
		r.retryAt = v.retryTime(r.failures)
		return
	}
	if err != nil && v.closing {
		v.closeError = err
	}
	r.committed = true
}

// notifyRevoked calls the Revoked callback, leaving out partitions that were never passed to the
// Assigned callback. Then it releases all partitions of the revocation.
func (v *revoker) notifyRevoked(r *revocation) {
	var list []TopicPartition
	for _, p := range r.partitions {
		if !p.removed && p.announced {
			list = append(list, p.key)
		}
	}
	if len(list) == 0 || v.events.Revoked == nil {
		v.release(r)
		return
	}
	v.client.callInNextFlush(func() {
		v.events.Revoked(list, func() {
			v.release(r)
			v.resume()
		})
	})
}

// release ends a revocation, unless it was cancelled.
func (v *revoker) release(r *revocation) {
	if v.current == r {
		v.current = nil
		v.member.release(r.partitions)
	}
}
