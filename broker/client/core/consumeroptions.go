package core

import (
	"regexp"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// ResetPolicy says where a group starts in a partition without a committed offset. The chosen
// offset is committed before the first record is read, even without AutoCommit. So the group
// continues from there after any restart.
//
// In two cases the group starts at the log start instead:
//   - The partition was added after the group began.
//   - The records at the group's position were deleted, and the policy is not ResetFail.
type ResetPolicy uint8

const (
	// ResetEarliest starts with the first record that is not deleted.
	ResetEarliest ResetPolicy = iota
	// ResetLatest starts with the records produced after the group began.
	ResetLatest
	// ResetFail chooses no offset: polls fail with OFFSET_OUT_OF_RANGE. They also fail if the
	// records at the group's position were deleted.
	ResetFail
)

// ConsumerOptions configure a member of a group. A zero field takes the default given in
// parentheses.
type ConsumerOptions struct {
	// Group is the group's name, 1 to 249 bytes of UTF-8.
	Group string
	// Topics to read. Pattern, if set, adds every existing topic with a matching name, except those
	// whose names begin with __.
	Topics  []string
	Pattern *regexp.Regexp
	// Instance makes the member a static one. A consumer that joins under the same name takes over
	// its partitions without a rebalance, and Close does not leave the group. After such a
	// takeover, polls of the former consumer fail with FENCED_INSTANCE.
	Instance string
	// Session is the session timeout (default 10 s): a member that sends no heartbeats for so long
	// loses its partitions.
	//
	// Rebalance is the rebalance timeout (default 60 s): how long a member may take to give up a
	// partition. A member gives up partitions only during a Poll or Close.
	Session, Rebalance env.Time
	// PollInterval is the longest time from the end of a poll to the next poll (default 5 min). After
	// that time the application counts as stuck, although heartbeats continue. The consumer gives up
	// all partitions and leaves the group. The next poll joins the group again.
	PollInterval env.Time
	// Assignor distributes the partitions over the members (default sticky).
	Assignor api.Assignor
	// AutoCommit is the interval between commits of processed records; 0 disables them.
	AutoCommit env.Time
	// Reset says where to start in a partition with no committed offset (default ResetEarliest).
	Reset ResetPolicy
	// FetchBytes limits one fetch from a partition (default 1 MiB).
	FetchBytes int32
	// FetchWait is how long the leader may wait for records before it answers (default 500 ms).
	FetchWait env.Time
	// BufferedBytes limits the fetched batches that are not yet handed out (default 32 MiB). Each
	// partition may exceed the limit by one batch as sent. A batch is decompressed only when a poll
	// takes its records; such batches take at most half as much again, and one batch.
	BufferedBytes int
	// Refresh is the interval at which Pattern is matched against the topics (default 30 s).
	Refresh env.Time
}

func (o ConsumerOptions) withDefaults() ConsumerOptions {
	set(&o.Session, 10*env.Second)
	set(&o.Rebalance, 60*env.Second)
	set(&o.PollInterval, 300*env.Second)
	set(&o.FetchBytes, 1<<20)
	set(&o.FetchWait, 500*env.Millisecond)
	set(&o.BufferedBytes, 32<<20)
	set(&o.Refresh, 30*env.Second)
	for _, wait := range []*env.Time{&o.Session, &o.Rebalance, &o.PollInterval, &o.AutoCommit, &o.FetchWait, &o.Refresh} {
		*wait = maxTime(*wait)
	}
	return o
}

// leaseTime is how long a member owns its partitions after the last heartbeat that was answered.
// After the session timeout, the coordinator reassigns all of them. After the rebalance timeout, it
// reassigns revoked partitions. The member may not know of a revocation, because the answer was
// lost. So its lease ends after the shorter of the two timeouts.
func (o ConsumerOptions) leaseTime() env.Time { return min(o.Session, o.Rebalance) }

const (
	// heartbeatsPerLease is the number of heartbeats in leaseTime. With 4, two heartbeats in a row
	// may be lost.
	heartbeatsPerLease = 4
	// maxEarlyHeartbeats limits the rapid heartbeats with which a new member asks for its first
	// partitions. Together they span about 3 s, long enough for the present owners to learn from a
	// regular heartbeat that they must give partitions up.
	maxEarlyHeartbeats = 16
	// closeTimeout limits the last commit of a closing consumer, and its request to leave the
	// group.
	closeTimeout = 5 * env.Second
	// defaultPollRecords is the limit for a poll whose max is not positive.
	defaultPollRecords = 500
)
