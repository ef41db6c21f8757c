package takeover

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/sim/internal/shares"
)

// queue is a share group on all topics, and worker its only member.
const queue, worker = "rescued-queue", "worker"

// idleQueue begins at the end of each topic, as share groups do by default, and then fetches no more.
const idleQueue = "idle-queue"

// share says what the queue must get from a topic.
type share struct {
	// accepted records must not come again.
	accepted []delivery
	// finished values need not come again, because an accept of them may have survived.
	finished []string
}

// delivery names a record by both, because a recovery below api.SafetyLevel reuses offsets and a retry repeats values.
type delivery struct {
	offset api.Offset
	value  string
}

// joinQueue reports whether the run has a queue.
func (d *Drill) joinQueue() bool {
	if !d.run.Plan.RecoveryShares {
		return false
	}
	d.must(&api.AlterGroupConfigsRequest{Group: queue, Set: []*api.TopicConfig{{Name: "share.auto.offset.reset", Value: "earliest"}}})
	d.join(queue)
	return true
}

func (d *Drill) join(group string) {
	names := &api.ConsumerBeatRequest_Names{}
	for _, t := range d.topics {
		names.Topics = append(names.Topics, t.ref.Name)
	}
	d.must(&api.ConsumerBeatRequest{Shard: groupsTopic(), Group: group, Share: true, Member: &api.KafkaMember{Id: worker}, Client: &api.KafkaClient{}, Names: names})
}

// beginIdleQueue gives the idle queue a share in the topic that will lose all its replicas.
func (d *Drill) beginIdleQueue() {
	if d.run.Plan.RecoveryShares {
		d.join(idleQueue)
		d.fetchFor(idleQueue, d.topicOn(destroyed), 1)
	}
}

// checkIdleQueue checks that the recovery has begun the lost share again. Otherwise the queue's next fetch would
// begin at the end, and skip the records since the recovery.
func (d *Drill) checkIdleQueue() {
	if !d.offsetsLeap() || d.shardOf(idleQueue) == destroyed {
		return
	}
	t := d.topicOn(destroyed)
	found := d.must(&api.DescribeSharesRequest{Topic: t.ref, Group: idleQueue}).GetDescribeShares().GetShares()
	if len(found) != 1 {
		d.run.Fail(shares.WrongShare, "the recovery of %s has not begun the share that it has lost", t.ref.Name)
		return
	}
	// Retries and markers add to the lag, but a leap must not.
	if s := found[0]; s.Start != 0 || s.Lag < int64(len(t.fresh)) || s.Lag >= segment.LeapOffsets {
		d.run.Fail(shares.WrongShare, "%s has lost all its records, and has got %d since, but a share group starts at %d with a lag of %d",
			t.ref.Name, len(t.fresh), s.Start, s.Lag)
	}
}

// workOn acquires some records of each topic, and accepts about half of them. The others stay locked.
func (d *Drill) workOn(topics []*topic) {
	if !d.joinQueue() {
		return
	}
	for _, t := range topics {
		got := d.acquire(t, int32(d.random.Between(1, 16)))
		d.accept(t, slices.DeleteFunc(got, func(delivery) bool { return d.random.Chance(1, 2) }), false)
	}
}

// checkShares empties the queue. It must then have had each record that a reader finds.
func (d *Drill) checkShares() {
	if !d.joinQueue() {
		return
	}
	d.checkIdleQueue()
	for _, t := range d.topics {
		d.await("end of the queue in "+t.ref.Name, func() bool {
			d.accept(t, d.acquire(t, 100), true)
			found := d.must(&api.DescribeSharesRequest{Topic: t.ref, Group: queue}).GetDescribeShares().GetShares()
			return len(found) == 1 && found[0].Lag == 0
		})
		for _, value := range d.read(t, 0) {
			if !slices.Contains(t.finished, value) {
				d.run.Fail(shares.WrongShare, "a share group has skipped the record %s of %s, although no surviving log has its accept", value, t.ref.Name)
			}
		}
	}
}

func (d *Drill) fetchFor(group string, t *topic, most int32) (r *api.FetchResponse) {
	d.await("delivery from "+t.ref.Name, func() bool {
		d.must(&api.DescribeSharesRequest{Topic: t.ref}) // finds the leader, because other nodes refuse without an error
		r = d.must(&api.AcquireRequest{Group: group, Member: worker, Sources: []*api.AcquireRequest_Source{{Topic: t.ref}}, MaxRecords: most}).GetFetch()
		return len(r.GetAcquisition().GetRefusals()) == 0
	})
	return r
}

func (d *Drill) acquire(t *topic, most int32) (got []delivery) {
	r := d.fetchFor(queue, t, most)
	note := func(at api.Offset, record batch.Record) {
		if slices.ContainsFunc(r.GetAcquisition().GetRanges(), func(s *api.ShareRange) bool { return s.First <= int64(at) && int64(at) <= s.Last }) {
			got = append(got, delivery{at, string(record.Key)})
		}
	}
	for data, rest, err := batch.Next(r.GetBatches()); err == nil; data, rest, err = batch.Next(rest) {
		_ = batch.Visit(data, d.run.Oracle.Codecs, note) // a damaged batch shows as skipped
	}
	for _, one := range got {
		if slices.Contains(t.accepted, one) {
			d.run.Fail(shares.WrongShare, "a share group gets offset %d of %s again, although a surviving log has its accept", one.offset, t.ref.Name)
		}
	}
	return got
}

func (d *Drill) accept(t *topic, records []delivery, releaseRest bool) {
	q := &api.AcknowledgeRequest{Topic: t.ref, Group: queue, Member: worker, ReleaseRest: releaseRest}
	for _, r := range records {
		q.Acknowledgements = append(q.Acknowledgements, &api.Acknowledgement{First: int64(r.offset), Last: int64(r.offset), Type: api.Acknowledgement_ACCEPT})
		if !d.losesNow(t.layout) || t.layout.mayKeepMajority() {
			t.finished = append(t.finished, r.value)
		}
	}
	// A refusal leaves the outcome open, because an earlier attempt may have succeeded.
	if d.ask(q).GetError() == nil && !d.losesNow(t.layout) {
		t.accepted = append(t.accepted, records...)
	}
}
