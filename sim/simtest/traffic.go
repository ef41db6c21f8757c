package simtest

import (
	"cmp"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// traffic is what a run has learned from the program's requests and their answers.
type traffic struct {
	// busyAt is when a record was last produced or fetched, or an offset moved.
	busyAt env.Time
	// advancedAt is when an offset last moved in a topic that has a feed.
	advancedAt env.Time
	committed  map[groupPartition]int64
	// asked has the unanswered fetches, produces and commits.
	asked map[testbed.RequestKey]question
	// senders has the instance of each connection. A node may take up a request after its sender has died.
	senders map[env.Endpoint]*instance
	// joiners has the instance of each member of a group.
	joiners map[memberName]*instance
	// transactors has the instance that has last taken each transactional id.
	transactors map[string]*instance
	shares      []share
	// startedEarliest has the share groups whose start the run has set.
	startedEarliest map[string]bool
	// supplied has the topics to which the body or a helper has produced.
	supplied map[string]bool
	// ruledWork: the program has written to a topic of a rule, received an input, or fetched from a feed's topic.
	ruledWork bool
	// ruledWriteAt is when the program last wrote to a topic of a rule, or 0.
	ruledWriteAt env.Time
}

type partition = testbed.TopicPartition

type groupPartition struct {
	group string
	partition
}

// question is a request whose answer is a moment.
type question struct {
	answer moment
	// from has the partition of a fetch, or those of a request to acquire records.
	from []partition
}

// activity is what one instance has done. A time of 0 stands for never.
type activity struct {
	// connectedAt is the time of its first request.
	connectedAt env.Time
	// working: it has begun to fetch or to produce.
	working bool
	// holds: it has acquired records since its last acknowledgement.
	holds bool
	// positions has the offset from which it has last fetched each partition.
	positions map[partition]api.Offset
	// deliveredAt is when it last got records of each partition.
	deliveredAt map[partition]env.Time
	// wroteAt is when a produce or a commit last succeeded, and committedAt when it last sent offsets.
	wroteAt, committedAt env.Time
}

func newTraffic() traffic {
	return traffic{
		committed: map[groupPartition]int64{}, asked: map[testbed.RequestKey]question{}, startedEarliest: map[string]bool{},
		senders: map[env.Endpoint]*instance{}, joiners: map[memberName]*instance{}, transactors: map[string]*instance{},
		supplied: map[string]bool{},
	}
}

func newActivity() activity {
	return activity{positions: map[partition]api.Offset{}, deliveredAt: map[partition]env.Time{}}
}

// Sent implements program.Program.
func (r *run) Sent(from, to env.Endpoint, m *api.Message) {
	if r.judge.Sync(); r.history == nil || m.GetPeer() != nil {
		return
	}
	if q, in := m.GetRequest(), r.senderOn(from); q != nil && in != nil {
		r.history.Request(from, q)
		r.judge.Request(in.account, from, q)
		in.requested(from, q)
	} else if a, in := m.GetResponse(), r.senderOn(to); a != nil && in != nil {
		r.history.Response(to, a)
		r.judge.Response(to, a)
		in.answered(to, a)
	}
	if isClosed(r.scheduler.over) {
		r.history.Close() // a node has taken up a Kafka request late, and may never answer it
	}
}

// senderOn returns the instance that has opened a connection, or nil if it is none of the program's.
func (r *run) senderOn(connection env.Endpoint) *instance {
	in, known := r.senders[connection]
	if !known {
		if p := r.find(recording.Name(connection)); p != nil {
			in = p.latest
		}
		r.senders[connection] = in
	}
	return in
}

func (in *instance) requested(from env.Endpoint, q *api.Request) {
	r, key := in.run, testbed.RequestKey{Client: from, ID: q.Id}
	if in.connectedAt == 0 {
		in.connectedAt, r.faults.startingAt = r.worldTime(), r.worldTime()
	}
	r.watch.noteBeat(r, q)
	if momentOf(q)&beforeCommit != 0 {
		r.asked[key] = question{answer: afterCommit}
	}
	switch q := q.Body.(type) {
	case *api.Request_Produce:
		r.noteProduced(len(q.Produce.Batch))
		in.noteWrite(r.partitionOf(q.Produce.Topic, q.Produce.Partition).Topic)
		if r.busyAt = r.worldTime(); q.Produce.Acks != api.Acks_NONE && !in.account.NoAcks {
			r.asked[key] = question{answer: afterProduce}
		}
	case *api.Request_Fetch:
		p := r.partitionOf(q.Fetch.Topic, q.Fetch.Partition)
		r.asked[key] = question{afterDelivery, []partition{p}}
		in.fetches(p, q.Fetch.Offset)
	case *api.Request_AwaitRecords:
		for _, at := range q.AwaitRecords.Positions {
			in.fetches(r.partitionOf(at.Topic, at.Partition), at.Offset)
		}
	case *api.Request_Acquire:
		r.asked[key] = question{afterDelivery, in.acquires(q.Acquire)}
	case *api.Request_Acknowledge:
		in.acknowledges(q.Acknowledge)
	case *api.Request_CommitOffsets:
		in.commits(q.CommitOffsets)
	case *api.Request_ClassicJoin:
		r.joiners[memberName{kafka: q.ClassicJoin.Member.GetId()}] = in
	case *api.Request_ConsumerBeat:
		if q.ConsumerBeat.Member.GetGeneration() >= 0 { // a leave may come from injector.remove
			r.joiners[memberName{kafka: q.ConsumerBeat.Member.GetId()}] = in
		}
	case *api.Request_EndTransaction:
		r.shortcuts.noteEnd(in, q.EndTransaction)
	case *api.Request_InitTransactor:
		r.transactors[q.InitTransactor.Transactor.GetTransactionalId()] = in
		in.process.transacts = true
	}
}

func (in *instance) fetches(p partition, from int64) {
	if _, known := in.positions[p]; !known {
		in.run.faults.startingAt, in.process.inputs[p.Topic] = in.run.worldTime(), true
	}
	in.positions[p] = api.Offset(from)
	// A feed waits for its readers, so no delivery can come first.
	in.run.ruledWork = in.run.ruledWork || !in.process.helper && in.run.faults.isFed(p.Topic)
	in.beginWork()
}

func (in *instance) commits(q *api.CommitOffsetsRequest) {
	r := in.run
	in.committedAt = r.worldTime()
	for _, o := range q.Offsets {
		key := groupPartition{q.Group, r.partitionOf(&api.TopicRef{Id: o.Partition.GetTopicId()}, o.Partition.GetPartition())}
		if o.Offset > r.committed[key] && r.faults.isFed(key.Topic) {
			r.advancedAt = r.worldTime()
		}
		if o.Offset != r.committed[key] {
			r.committed[key], r.busyAt = o.Offset, r.worldTime()
		}
	}
}

func (in *instance) answered(to env.Endpoint, a *api.Response) {
	r, key := in.run, testbed.RequestKey{Client: to, ID: a.Id}
	q := r.asked[key]
	delete(r.asked, key)
	if m := a.GetMembership(); m != nil {
		r.joiners[memberName{native: m.Member}] = in
	}
	switch {
	case a.Error != nil || in.down.Load():
	case len(a.GetFetch().GetBatches()) > 0 && q.from != nil:
		acquired := a.GetFetch().Acquisition
		in.holds = in.holds || acquired != nil
		r.busyAt, in.deliveredAt[q.from[acquired.GetSource()]] = r.worldTime(), r.worldTime()
		in.noteDelivery(q.from[acquired.GetSource()].Topic)
		in.reached(afterDelivery)
	case q.answer&(afterProduce|afterCommit) != 0:
		if in.wroteAt = r.worldTime(); in.reached(q.answer)&lostAnswers != 0 {
			r.World.Sever(to)
		}
	}
}

func (r *run) partitionOf(topic *api.TopicRef, number int32) partition {
	p := partition{Topic: topic.GetName(), Number: api.Partition(number)}
	if t := r.Oracle.Meta().TopicByID(api.TopicID(topic.GetId())); t != nil {
		p.Topic = cmp.Or(p.Topic, t.Name)
	}
	return p
}

func (r *run) worldTime() env.Time { return r.World.Agenda.Now() }

// since returns the time that has passed in the world since t.
func (r *run) since(t env.Time) env.Time { return r.worldTime() - t }
