package applog

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// doubtTime is how long the recorder looks out for the effect of a commit without a definite answer.
const doubtTime = 120 * env.Second

// coordinator returns the oracle's state of all groups and transactions, or nil if there is none yet.
func (r *Recorder) coordinator() *consumergroup.State {
	if r.shard == 0 {
		t := r.run.Oracle.Meta().TopicByName(api.GroupsTopic)
		if t == nil {
			return nil
		}
		r.shard = t.Partitions[0].Group
	}
	return r.run.Oracle.Shard(r.shard)
}

func (r *Recorder) commit(in *Instance, q *api.CommitOffsetsRequest) func(*api.Response) {
	var sent []*Event
	g, transactor := r.group(q.Group), q.Transactor.GetTransactionalId()
	for _, o := range q.Offsets {
		if p, offset := r.groupPartition(o.Partition), api.Offset(o.Offset); p != nil && offset != g.offset(p.Partition) {
			r.seek(in, p, offset)
			sent = append(sent, r.add(Event{Kind: CommitSent, By: in, Group: g, Partition: p.Partition, Offset: offset}))
		}
	}
	if transactor != "" {
		in.Fenceable = q.Member != 0 || q.Kafka != nil && q.Kafka.Generation >= 0
		return func(a *api.Response) {
			if a.Error == nil && len(sent) > 0 {
				r.stage(transactor, sent)
			}
		}
	}
	r.doubtful = append(r.doubtful, sent...)
	return func(a *api.Response) {
		if len(sent) == 0 || a.Error != nil && !a.Error.Code.Definite() {
			return
		}
		r.doubtful = slices.DeleteFunc(r.doubtful, func(e *Event) bool {
			answered := !e.Before(sent[0]) && !sent[len(sent)-1].Before(e)
			if answered && a.Error == nil {
				r.takeEffect(e)
			}
			return answered
		})
	}
}

// offset returns the committed offset or -1, and notes that the group reads the partition.
func (g *Group) offset(p Partition) api.Offset {
	if _, known := g.Committed[p]; !known {
		g.Committed[p] = -1
	}
	return g.Committed[p]
}

func (r *Recorder) takeEffect(commit *Event) {
	if commit.Group.Committed[commit.Partition] != commit.Offset {
		commit.Group.Committed[commit.Partition] = commit.Offset
		r.follow(commit, Committed, commit.Offset)
	}
}

func (r *Recorder) syncCommits() {
	r.doubtful = slices.DeleteFunc(r.doubtful, func(e *Event) bool {
		t := r.run.Oracle.Meta().TopicByName(e.Partition.Topic)
		if t == nil {
			return true
		}
		o, found := r.coordinator().Committed(e.Group.Name, consumergroup.Partition{Topic: t.ID, Number: api.Partition(e.Partition.Index)})
		if found && o.Offset == e.Offset {
			r.takeEffect(e)
			return true
		}
		return r.run.World.Agenda.Now()-e.At > doubtTime
	})
}

// stage adds commits to the current transaction of a transactional id.
func (r *Recorder) stage(name string, commits []*Event) {
	state := r.coordinator()
	if state == nil {
		return
	}
	if s, found := state.Transactions().Get(name); found && s.Number != 0 {
		t := r.transaction(oracle.TransactionOf(s.Holder.ID, s.Number), name, commits[0])
		for _, e := range commits {
			e.Transaction, t.Offsets = t, append(t.Offsets, e)
		}
	}
}

// Transaction returns nil unless the account has a write or an offset of the transaction.
func (r *Recorder) Transaction(id oracle.Transaction) *Transaction { return r.transactions[id] }

// transaction returns the transaction to which a request belongs.
func (r *Recorder) transaction(id oracle.Transaction, name string, request *Event) *Transaction {
	t := r.transactions[id]
	if t == nil {
		t = &Transaction{ID: name, Begin: request}
		r.transactions[id], r.log.Transactions, r.open = t, append(r.log.Transactions, t), append(r.open, id)
		r.syncTransactions()
	}
	if request.Before(t.Begin) {
		t.Begin = request
	}
	return t
}

func (r *Recorder) syncTransactions() {
	r.open = slices.DeleteFunc(r.open, func(id oracle.Transaction) bool {
		commit, decided := r.run.Oracle.Decision(id)
		if !decided {
			return false
		}
		t := r.transactions[id]
		if t.Committed, t.End = commit, r.add(Event{Kind: Ended, By: t.Begin.By, Transaction: t}); commit {
			for _, e := range t.Offsets {
				r.takeEffect(e)
			}
		}
		return true
	})
}
