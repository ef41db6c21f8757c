package oracle

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/transaction"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
)

// transactions is what the committed logs say of all transactions.
type transactions struct {
	decisions map[transactionID]decision
	// spanning has the transactions that began before a recovery of their participant.
	spanning map[participation]bool
	// ending has the last transaction that each producer has asked to end, and ends the requests without an answer.
	ending map[transaction.Producer]transactionID
	ends   map[callKey]transactionID
	// due are checked when the node has handled its event, and so has written what it applied. postponed
	// are checked at the end of the run, because a faulty disk may have hidden entries from the oracle.
	due, postponed []claim
}

// claim returns a violation unless the logs bear it out.
type claim func() *Violation

type transactionID struct {
	producer api.ProducerID
	number   api.TransactionNumber
}

func (t transactionID) String() string {
	return fmt.Sprintf("transaction %d of producer %d", t.number, t.producer)
}

// isIn reports whether this is the latest transaction of a transactional id.
func (t transactionID) isIn(s transaction.Status) bool {
	return s.Number == t.number && (s.Holder.ID == t.producer || s.Marker.ID == t.producer)
}

type participation struct {
	transactionID
	group api.GroupID
}

type decision struct {
	name         string
	commit       bool
	participants []api.GroupID
	shard        api.GroupID
	index        api.Index
	// log has the decision. contested: another branch of a recovered shard has the opposite one.
	log       *group
	contested bool
}

func newTransactions() transactions {
	return transactions{
		decisions: make(map[transactionID]decision), spanning: make(map[participation]bool),
		ending: make(map[transaction.Producer]transactionID), ends: make(map[callKey]transactionID),
	}
}

// checkTransactions checks a group's newest entry.
func (l *logs) checkTransactions(g *group, f *segment.Frame, e effect) {
	if s := e.decided; s != nil {
		l.noteDecision(g, *s)
	} else if before, isShard := g.machine.restored.(shardReference); isShard && len(l.branches) > 0 {
		// The commands of a recovery abort several transactions, and name none. Package effects judges which.
		for _, s := range g.machine.groups().Transactions().Active() {
			if was, _ := before.Transactions().Get(s.Name); was.Phase == transaction.Ongoing && s.Phase.Prepared() {
				l.noteDecision(g, s)
			}
		}
	}
	l.noteSpanning(g, f.Term, e)
	p := participation{e.transaction, g.id}
	switch marker, ended := g.markers[e.transaction]; {
	case e.marker:
		l.due = append(l.due, func() *Violation { return l.checkMarker(p, f.Index, e.commit) })
		if !ended {
			g.markers[e.transaction] = f.Index
			l.checkFence(g, f, e.transaction)
		}
		if !ended && e.commit {
			l.noteCommitInPauses(p, f.Index)
		}
	case ended && e.count > 0:
		l.fail(WriteAfterMarker, About().In(g.id).At(f.Index),
			"entry %d of group %d appends a batch of %v at offset %d, although the marker in entry %d has ended that transaction",
			f.Index, g.id, e.transaction, f.Base, marker)
	}
}

// noteDecision notes a decision in a shard's newest entry.
func (l *logs) noteDecision(g *group, s transaction.Status) {
	id, commit := transactionID{s.Marker.ID, s.Number}, isCommit(s.Phase)
	old := l.decisions[id]
	contested := old.contested || old.log != nil && old.log != g && old.commit != commit
	l.decisions[id] = decision{s.Name, commit, slices.Clone(s.Participants), g.id, g.last(), g, contested}
}

func isCommit(p transaction.Phase) bool {
	return p == transaction.PrepareCommit || p == transaction.CompleteCommit
}

// checkMarker holds a marker against the decision in the coordinator's log.
func (l *logs) checkMarker(p participation, index api.Index, commit bool) *Violation {
	about, verb := About().In(p.group).At(index), map[bool]string{true: "commits", false: "aborts"}
	switch d, decided := l.decisions[p.transactionID]; {
	case decided && d.commit == commit, l.excuses.Use(excuse.LostDecision, d.contested || !commit && l.isOrphan(p)):
	case !decided:
		return about.Violation(WrongMarker, l.world.Now(), "the marker in entry %d of group %d %s %v, but no coordinator has logged a decision on it",
			index, p.group, verb[commit], p.transactionID)
	default:
		return about.In(d.shard).Violation(WrongMarker, l.world.Now(), "the marker in entry %d of group %d %s %v (%q), but the decision in entry %d of group %d %s it",
			index, p.group, verb[commit], p.transactionID, d.name, d.index, d.shard, verb[d.commit])
	}
	return nil
}

// checkFence offers a late batch to a copy of a partition in which a marker has found nothing to end. The
// oracle makes up that batch, because a real one is rare.
func (l *logs) checkFence(g *group, f *segment.Frame, t transactionID) {
	p, restored := g.machine.partition(), partition.New(0, 0)
	if p == nil || f.Count > 0 || restored.Restore(p.Save()) != nil {
		return
	}
	head, _ := command.Read(codec.NewReader(f.Data)) // the entry has been applied as a marker
	control, _ := partition.Batch(f.Data)
	marker, _ := batch.ParseMarker(control)
	late, err := batch.Encode([]batch.Record{{}}, batch.Producer{ID: t.producer, Epoch: marker.Epoch, Transactional: true}, batch.Plain{})
	if err == nil && restored.Apply(partition.EncodeTransactional(head.Tag, head.Now, p.Age(), partition.Write{Number: uint64(t.number), Batch: late})).Count > 0 {
		l.fail(WriteAfterMarker, About(SavedState).In(g.id).At(f.Index),
			"the marker in entry %d of group %d ends %v, but a replica that restores the state after it appends a late batch of that transaction",
			f.Index, g.id, t)
	}
}

// noteEnd records which transaction an EndTransaction request is meant for: the one that its sender has
// open. If none is open, the request is a retry, and is meant for the same one as the sender's last.
func (l *logs) noteEnd(from env.Endpoint, q *api.Request) {
	t := q.GetEndTransaction().GetTransactor()
	if t == nil {
		return
	}
	sender := transaction.Producer{ID: api.ProducerID(t.ProducerId), Epoch: api.Epoch(t.Epoch)}
	if s := l.status(t.TransactionalId); s.Phase == transaction.Ongoing && s.Holder == sender {
		l.ending[sender] = transactionID{sender.ID, s.Number}
	}
	if id, ok := l.ending[sender]; ok {
		l.ends[callKey{from, q.GetId()}] = id
	}
}

// status returns the state of a transactional id, or the zero value.
func (l *logs) status(name string) transaction.Status {
	for _, id := range l.Groups() {
		if shard := l.groups[id].machine.groups(); shard != nil {
			if s, ok := shard.Transactions().Get(name); ok {
				return s
			}
		}
	}
	return transaction.Status{}
}

func (l *logs) noteEnded(from, to env.Endpoint, r *api.Response) {
	key := callKey{to, r.GetId()}
	if id, ok := l.ends[key]; ok && r.GetError() == nil {
		l.due = append(l.due, func() *Violation { return l.checkEnded(from, id) })
	}
	delete(l.ends, key)
}

// checkEnded checks that a transaction whose end a node has acknowledged has all its markers.
func (l *logs) checkEnded(node env.Endpoint, id transactionID) *Violation {
	d, decided := l.decisions[id]
	if !decided {
		return About().On(node).Violation(MarkerMissing, l.world.Now(), "%s acknowledges the end of %v, but no coordinator has logged a decision on it", node, id)
	}
	for _, group := range d.participants {
		if !l.hasMarker(group, id) && !l.deleted(group) {
			return About().On(node).In(group, d.shard).Violation(MarkerMissing, l.world.Now(),
				"%s acknowledges the end of %v (%q), but no replica of group %d has applied its marker", node, id, d.name, group)
		}
	}
	return nil
}

// checkClaims checks the claims that are due. final says that the oracle has seen all entries.
func (o *Oracle) checkClaims(final bool) {
	for _, c := range o.due {
		switch v := c(); {
		case v == nil || o.first != nil:
		case !final && o.excusesLag(o.Groups()...):
			o.postponed = append(o.postponed, c)
		default:
			o.first = v
		}
	}
	o.due = nil
}
