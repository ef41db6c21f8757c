package kafka

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

const (
	// recordLimit is the mode in which a member gets no more than its maximum of records (KIP-1206).
	recordLimit = 1
	// refusalWait limits the wait of a fetch in which a partition has an error. Clients ask again at once, so
	// without any wait they would spin.
	refusalWait = 50 * env.Millisecond
	// minHolderWait is the shortest wait of a member that holds records.
	minHolderWait = 2 * env.Millisecond
)

// shareFetcher acquires the records of a ShareFetch in two steps. First it waits until the node delivers records
// from one partition. Then it fills the answer from the other partitions, without waiting for new records.
type shareFetcher struct {
	*shareAnswer
	exact    bool
	minBytes int32
	deadline env.Time
	// room is what the answer can still take, and taken what it has.
	room, taken portion
	// served counts the partitions with records.
	served int
}

// portion is an amount of records.
type portion struct{ records, bytes int }

func shareFetch(x *exchange, q *kmsg.ShareFetchRequest, _ *kmsg.ShareFetchResponse) {
	a, named := newShareAnswer(x, q.GroupID), namedShares(q)
	switch {
	case q.ShareSessionEpoch == initialEpoch && slices.ContainsFunc(named, func(p shareAcks) bool { return len(p.batches) > 0 }):
		a.refuse(codeInvalidRequest, "the first request of a share session may not acknowledge records")
		return
	case q.IsRenewAck && q.MaxWaitMillis|q.MinBytes|q.MaxBytes|q.MaxRecords != 0:
		a.refuse(codeInvalidRequest, "a fetch that renews locks must have a wait and limits of 0")
		return
	case !a.enter(emptyIfNull(q.MemberID), q.ShareSessionEpoch):
		return
	case !a.final:
		if a.session.update(named, q.ForgottenTopicsData); !x.conn.reserveSessions(x.conn.fetchSessionBytes) {
			x.conn.endShareSession()
			x.after(refusalWait, func() {
				a.refuse(codeShareSessionLimitReached, "the node has no memory for this share session; retry later")
			})
			return
		}
	}
	x.withTopicIDs(a.session.topicIDs(named), func() {
		// The node keeps the order, so both steps can share a round of replication.
		if a.acknowledge(named, q.IsRenewAck); !a.final {
			newShareFetcher(a, q).start()
		}
	})
}

func namedShares(q *kmsg.ShareFetchRequest) (named []shareAcks) {
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			batches := mapped(p.AcknowledgementBatches, func(b kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch) ackBatch { return ackBatch(b) })
			named = append(named, shareAcks{partitionKey{topicKey{uuid: t.TopicID}, p.Partition}, batches})
		}
	}
	return named
}

func newShareFetcher(a *shareAnswer, q *kmsg.ShareFetchRequest) *shareFetcher {
	now, wait := a.x.conn.now, a.x.patience(q.MaxWaitMillis)
	switch s := a.session; {
	case q.MaxRecords <= 0 || q.MinBytes <= 0 || len(s.line) == 0:
		wait = 0
	case s.latest != nil:
		// A client that fetches ahead cannot acknowledge while its fetch waits, and its locks may be what the group
		// waits for. So its waits begin short, and double.
		wait = min(wait, max(now-s.latest.at, minHolderWait))
	}
	return &shareFetcher{
		shareAnswer: a, exact: q.ShareAcquireMode == recordLimit, minBytes: q.MinBytes, deadline: now + wait,
		room: portion{int(q.MaxRecords), min(int(q.MaxBytes), maxFetchBytes)},
	}
}

func (f *shareFetcher) start() {
	for _, key := range f.session.line {
		if t := f.x.topicByID(key.uuid); t.ref == nil {
			f.fail(key, unfoundOutcome(t))
		}
	}
	f.await()
}

// await waits for the first records, in the partitions that have no error. It asks the node even if there are
// none, because that checks the group, and tells how long its locks last.
func (f *shareFetcher) await() {
	var keys []partitionKey
	if f.room.records > 0 && f.room.bytes > 0 {
		keys = slices.DeleteFunc(slices.Clone(f.session.line), func(key partitionKey) bool { return f.byKey[key] != nil && f.byKey[key].fetched.code != codeNone })
	}
	q := f.acquireRequest(keys, f.room)
	q.MinBytes, q.MaxWaitMs = f.minBytes, f.x.conn.millisUntil(f.deadline)
	f.x.ask(q, func(r *api.Response) {
		got := r.GetFetch().GetAcquisition()
		switch f.take(keys, r); {
		case f.served > 0:
			f.addMore(mapped(got.More, func(i int32) partitionKey { return keys[i] }))
		case isThrottled(r):
			f.x.awaitQuota(f.deadline, f.await)
		case r.GetError().GetCode() == api.Code_TOPIC_AUTHORIZATION_FAILED:
			f.dropDenied(keys)
		case r.GetError() != nil:
			f.failAll(keys, r.Error)
		case len(got.GetRefusals()) > 0:
			f.await()
		}
	})
}

// addMore acquires from further partitions while the answer has room for as much as the others have given.
// Each step takes a round of replication, so several partitions divide the room between them.
func (f *shareFetcher) addMore(keys []partitionKey) {
	n := min(len(keys), maxReads, f.room.bytes/(f.taken.bytes/f.served), max(f.room.records/(f.taken.records/f.served), 1))
	if n <= 0 || f.room.records <= 0 || f.x.resumeAt != 0 {
		f.session.requeue(func(key partitionKey) bool { return f.byKey[key] != nil && f.byKey[key].ranges != nil })
		return
	}
	for i := range n {
		q := f.acquireRequest(keys[i:i+1], portion{f.room.records / n, f.room.bytes / n})
		q.Exact = q.Exact || n > 1 // only one batch may exceed the maximum of records
		f.x.ask(q, func(r *api.Response) { f.take(keys[i:i+1], r) })
	}
	f.x.then(func() { f.addMore(keys[n:]) })
}

func (f *shareFetcher) acquireRequest(keys []partitionKey, most portion) *api.AcquireRequest {
	q := &api.AcquireRequest{Group: f.group, Member: f.session.member, MaxRecords: int32(max(most.records, 1)), MaxBytes: int32(max(most.bytes, 1)), Exact: f.exact}
	q.Sources = mapped(keys, func(key partitionKey) *api.AcquireRequest_Source {
		return &api.AcquireRequest_Source{Topic: f.x.topicByID(key.uuid).ref, Partition: key.partition}
	})
	return q
}

// take adds the records and refusals of an acquisition to the answer.
func (f *shareFetcher) take(keys []partitionKey, r *api.Response) {
	got, batches := r.GetFetch().GetAcquisition(), r.GetFetch().GetBatches()
	f.x.throttled(r)
	f.session.lockMillis = cmp.Or(got.GetLockMs(), f.session.lockMillis)
	for _, refusal := range got.GetRefusals() {
		key := keys[refusal.Source]
		f.fail(key, f.outcomeOf(f.show(key), refusal.Error, codeNotLeaderOrFollower))
	}
	switch {
	case len(got.GetRanges()) == 0:
	case len(batches) == 0, f.served > 0 && len(batches) > f.room.bytes:
		f.giveBack(keys[got.Source], got.Ranges)
	default:
		f.keep(f.show(keys[got.Source]), batches, got.Ranges)
	}
}

func (f *shareFetcher) keep(p *sharePartition, batches []byte, ranges []*api.ShareRange) {
	records := 0
	for _, r := range ranges {
		records += int(r.Last - r.First + 1)
	}
	p.batches, p.ranges = f.x.keep(batches), ranges
	f.served++
	f.room = portion{f.room.records - records, f.room.bytes - len(batches)}
	f.taken = portion{f.taken.records + records, f.taken.bytes + len(batches)}
	f.session.latest = &delivery{p.partitionKey, ranges[len(ranges)-1].Last, f.x.conn.now}
}

// giveBack releases records for which the connection has no memory, or the answer no room. It ends the fetch.
func (f *shareFetcher) giveBack(key partitionKey, ranges []*api.ShareRange) {
	f.room.records = 0
	f.x.ask(f.acknowledgeRequest(key, undelivered(ranges)), func(*api.Response) {})
}

func undelivered(ranges []*api.ShareRange) []*api.Acknowledgement {
	return mapped(ranges, func(r *api.ShareRange) *api.Acknowledgement {
		return &api.Acknowledgement{First: r.First, Last: r.Last, Type: api.Acknowledgement_UNDELIVERED}
	})
}

func (f *shareFetcher) fail(key partitionKey, why outcome) {
	f.show(key).fetched, f.deadline = why, min(f.deadline, f.x.conn.now+refusalWait)
}

// failAll ends a fetch that the node has refused as a whole.
func (f *shareFetcher) failAll(keys []partitionKey, e *api.Error) {
	if !e.Code.Retriable() {
		f.outcome = outcome{errorCode(e), errorMessage(e)}
	}
	for _, key := range keys {
		f.fail(key, outcome{codeNotLeaderOrFollower, errorMessage(e)})
	}
	f.x.after(refusalWait, func() {})
}

// dropDenied goes on without the topics that the client may not read, because the node denies a list as a whole.
func (f *shareFetcher) dropDenied(keys []partitionKey) {
	names, dropped := mapped(keys, func(key partitionKey) string { return f.x.topicByID(key.uuid).ref.Name }), false
	f.x.operationsOn(api.Acl_TOPIC, names, func(i int, allowed operationSet) {
		if allowed&(1<<kmsg.ACLOperationRead) == 0 {
			f.fail(keys[i], outcome{codeTopicAuthorizationFailed, new("the client may not read this topic; who may alter the cluster can allow it with acl add")})
			f.x.reportDenied(api.Acl_READ, names[i])
			dropped = true
		}
	})
	f.x.then(func() {
		if dropped {
			f.await()
		}
	})
}
