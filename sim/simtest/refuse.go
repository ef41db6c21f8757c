package simtest

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/transaction"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/simtest/internal/answers"
)

// refusal is a class of requests that the nodes answer with an error. It outlasts a restart of its process.
type refusal struct {
	kind    Kind
	process *process
	// topic is that of a produce.
	topic string
}

// refuse returns the error with which a fault answers a request in the place of its node, or nil.
func (j *injector) refuse(from env.Endpoint, q *api.Request) *api.Error {
	in := j.run.senderOn(from)
	if in == nil {
		return nil
	}
	request, known := kafkaRequestOf(q)
	if !known {
		return nil
	}
	switch p := in.process; {
	case request == kmsg.Produce:
		if j.setsOffOutage(in) {
			return api.Errorf(api.Code_SHUTTING_DOWN, "an outage begins")
		}
		to := j.run.partitionOf(q.GetProduce().Topic, q.GetProduce().Partition)
		j.strikeLeader(in, to)
		if at, known := slices.BinarySearch(p.outputs, to.Topic); !known {
			p.outputs = slices.Insert(p.outputs, at, to.Topic)
		}
		if j.refuses(in, refusal{RefuseProduce, p, to.Topic}) {
			return api.Errorf(answers.Denial().Native, "the fault refuse-produce denies writes to topic %q", to.Topic)
		}
	case request == kmsg.ShareFetch:
		if j.run.lacksStart(q.GetAcquire().Group) {
			return api.Errorf(api.Code_NOT_READY, "the run is about to set the group's %s", shareStart)
		}
	case request == kmsg.EndTxn && !q.GetEndTransaction().Commit:
	case j.refuses(in, refusal{kind: RefuseCommit, process: p}):
		// The first row of each kind of commit has an error that clients retry.
		return api.Errorf(answers.Of(request)[0].Native, "the fault refuse-commit has hit the request")
	}
	row, hit := j.chooseAnswer(in, request, func(r answers.Row) bool {
		// Only Kafka's protocol comes on a stream. Reprise's own gives some of these errors another meaning.
		return r.Native != api.Code_OK && (r.When != answers.AllAcks || !in.process.fewAcks) && j.run.World.IsOpen(from)
	})
	if hit {
		return api.Errorf(row.Native, "the fault refuse-request has hit the request")
	}
	return nil
}

// kafkaRequestOf returns the request of Kafka's protocol that corresponds to one that a node may refuse itself.
func kafkaRequestOf(q *api.Request) (key kmsg.Key, known bool) {
	switch commit := q.GetCommitOffsets(); {
	case q.GetProduce() != nil:
		return kmsg.Produce, q.GetProduce().Acks != api.Acks_NONE
	case commit != nil && commit.Transactor != nil:
		return kmsg.TxnOffsetCommit, true
	case commit != nil:
		return kmsg.OffsetCommit, true
	case q.GetEndTransaction() != nil:
		return kmsg.EndTxn, true
	case q.GetAcquire() != nil:
		return kmsg.ShareFetch, true
	}
	return kmsg.ShareAcknowledge, settles(q.GetAcknowledge()) && !q.GetAcknowledge().ReleaseRest
}

// refuses reports whether a refusal lasts. It first lets a fault strike that has waited for such a request.
func (j *injector) refuses(in *instance, what refusal) bool {
	if slices.Contains(j.refusing, what) {
		return true
	}
	f, found := j.takeAim(in, func(a aim) bool {
		// The seed chooses the topic, because a program may check its first write for each input, and no other.
		return a.Kind == what.kind && (what.topic == "" || a.chance >= busyTime || what.topic == pick(j.random(a.Fault), in.process.outputs))
	})
	if !found {
		return false
	}
	j.refusing = append(j.refusing, what)
	p := j.planned(f)
	j.note(f.Kind, p)
	j.run.LogFault(p, in.process.name, histories.Begin)
	j.keepLoad(f)
	j.last(f, p, in.process.name, effect{undo: func() {
		j.refusing = slices.DeleteFunc(j.refusing, func(other refusal) bool { return other == what })
	}})
	return true
}

// abortTransaction holds an instance's commit back until the coordinator has aborted its transactions.
func (j *injector) abortTransaction(in *instance) effect {
	const limit = 5 * env.Second // the coordinator may be down
	spared := false
	aborted := func() bool {
		now := j.run.takeCensus() // the last patrol may be older than the coordinator
		open := slices.DeleteFunc(now.open, func(t transaction.Status) bool {
			return t.Phase != transaction.Ongoing || j.run.transactors[t.Name] != in
		})
		for _, t := range open {
			// A program can always redo a transaction that has its offsets. Without them, it may have chosen a long
			// timeout because it cannot, as Flink's sink does.
			if now.hasOffsets(j.run, t) || timeoutOf(t) <= longestStall {
				j.abort(t)
			} else if !j.abortEarly(t, in) && !spared {
				spared = true
				j.run.LogEvent(in.process.name, "keeps its transaction, whose timeout is %v; only the commit is delayed", timeoutOf(t))
			}
		}
		return len(open) == 0
	}
	return effect{[]step{{limit: limit, until: aborted}}, in.release}
}
