package oracle

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/transaction"
	"github.com/reprise-mq/reprise/sim/internal/effects"
)

// WrongEffect: a command has not done what it asks for, or has done more. All replicas agree on that.
const WrongEffect Name = "wrong-effect"

// DrainIgnored: a node got a replica of another partition while it was drained.
const DrainIgnored Name = "drain-ignored"

// firstRehearsal is the first entry of a log that a rehearsal follows. In the meta group, so does each later power of two.
const firstRehearsal = 16

// checkEffect judges a group's newest entry by rules that do not use Apply. It must precede checkRestored,
// because it takes the restored copy for the state before the entry.
func (l *logs) checkEffect(g *group, f *segment.Frame, e effect) {
	if f.Type != raftpb.EntryNormal || l.first != nil && g.machine.partition() == nil {
		return // after a violation the copy may be out of date
	}
	var err error
	about := About().In(g.id).At(f.Index)
	switch before := g.machine.restored.(type) {
	case metaReference:
		about, err = about.With(Replicas), g.metaRules.Check(before.State, g.machine.meta(), f.Data, e.response)
		if q, _ := before.RequestOf(f.Data); e.response.GetError() == nil {
			l.commands.applied[commandText(q)] = true
		}
		if err == nil && f.Index >= firstRehearsal && f.Index&(f.Index-1) == 0 {
			err = g.metaRules.Rehearse(g.machine.meta(), prng.New(prng.HashString(string(f.Data))))
		}
	case shardReference:
		if g.shardRules == nil {
			g.shardRules = effects.NewShard(witness{l, g})
		}
		about, err = about.With(Consumers), g.shardRules.Check(before.State, g.machine.groups(), f.Data, e.outcome)
		if err == nil && f.Index == firstRehearsal {
			err = effects.RehearseMigration(before.Level(), prng.New(prng.HashString(string(f.Data))))
		}
	default:
		if err = g.checkLedger(f.Base, e); err == nil && f.Index == firstRehearsal && e.count > 0 {
			err = effects.RehearseIdleProducer(g.machine.partition(), f.Data)
		}
	}
	if errors.Is(err, effects.ErrDrained) {
		l.fail(DrainIgnored, about, "entry %d of group %d: %v", f.Index, g.id, err)
	} else if err != nil {
		l.fail(WrongEffect, about, "entry %d of group %d: %v", f.Index, g.id, err)
	}
}

// claim fails the run unless something holds once the oracle has seen the entries that are applied by now.
func (l *logs) claim(holds func() bool, about Subject, format string, args ...any) {
	l.due = append(l.due, func() *Violation {
		if holds() {
			return nil
		}
		return about.Violation(WrongEffect, l.world.Now(), format, args...)
	})
}

// Claim is claim for a violation that another judge has prepared.
func (l *logs) Claim(holds func() bool, otherwise *Violation) {
	l.due = append(l.due, func() *Violation {
		if holds() {
			return nil
		}
		return otherwise
	})
}

// witness implements effects.Witness for a shard.
type witness struct {
	*logs
	shard *group
}

func (w witness) about() Subject { return About(Consumers).In(w.shard.id).At(w.shard.last()) }

func (w witness) TopicGone(id api.TopicID) {
	w.claim(func() bool { return w.Meta().TopicByID(id) == nil }, w.about(),
		"entry %d of group %d takes offsets or partitions of topic %d from a consumer group, but that topic exists", w.shard.last(), w.shard.id, id)
}

func (w witness) Completed(s transaction.Status) {
	id := transactionID{s.Marker.ID, s.Number}
	for _, group := range s.Participants {
		w.claim(func() bool { return w.hasMarker(group, id) || w.deleted(group) }, w.about().In(group),
			"entry %d of group %d completes %v, but group %d has no marker of it", w.shard.last(), w.shard.id, id, group)
	}
}

func (w witness) Interrupted(s transaction.Status) {
	if !slices.Contains(w.commands.aborts[s.Name], s.Number) {
		w.fail(WrongEffect, w.about(), "entry %d of group %d aborts transaction %d of %q before its timeout of %d ms, and no operator has asked for that",
			w.shard.last(), w.shard.id, s.Number, s.Name, s.Timeout)
	}
}

// commands ties what operators send to what the logs have, so that nothing is changed on the way.
type commands struct {
	// waiting has the requests without an answer, and applied those that meta has carried out.
	waiting map[callKey]string
	applied map[string]bool
	// aborts has the transactions that operators have asked to abort, by transactional id.
	aborts map[string][]api.TransactionNumber
}

// AbortAsked reports whether an operator has asked to abort a transaction of a transactional id.
func (l *logs) AbortAsked(name string) bool { return len(l.commands.aborts[name]) > 0 }

func (c *commands) noteRequest(from env.Endpoint, q *api.Request) {
	if a := q.GetAbortTransaction(); a != nil {
		c.aborts[a.TransactionalId] = append(c.aborts[a.TransactionalId], api.TransactionNumber(a.Number))
	}
	if text := commandText(q); text != "" {
		c.waiting[callKey{from, q.GetId()}] = text
	} else {
		delete(c.waiting, callKey{from, q.GetId()})
	}
}

// checkCommand checks that the meta group has carried out a command that a node acknowledges.
func (o *Oracle) checkCommand(from, to env.Endpoint, r *api.Response) {
	key := callKey{to, r.GetId()}
	if text, waits := o.commands.waiting[key]; waits && r.GetError() == nil && o.hosts.byName[from] != nil {
		o.claim(func() bool { return o.commands.applied[text] }, About(Replicas).On(from).In(api.MetaGroup),
			"%s acknowledges %s, but the meta group has carried out no such command", from, text)
	}
	delete(o.commands.waiting, key)
}

// commandText describes a request about replicas, leaders or nodes. It returns "" for any other.
func commandText(q *api.Request) string {
	in := func(t *api.TopicRef, p int32) string {
		return fmt.Sprintf("%s/%d (topic %d)", t.GetName(), p, t.GetId())
	}
	switch body := q.GetBody().(type) {
	case *api.Request_MoveReplica:
		r := body.MoveReplica
		return fmt.Sprintf("a move of %s from node %d to %d", in(r.GetTopic(), r.GetPartition()), r.GetFrom(), r.GetTo())
	case *api.Request_Reassign:
		r := body.Reassign
		return fmt.Sprintf("a reassignment of %s to %v (keep the factor: %t)", in(r.GetTopic(), r.GetPartition()), r.GetTarget().GetNodes(), r.GetKeepReplicationFactor())
	case *api.Request_ElectLeader:
		r := body.ElectLeader
		return fmt.Sprintf("the election of node %d in %s", r.GetNode(), in(r.GetTopic(), r.GetPartition()))
	case *api.Request_DemoteNode:
		return fmt.Sprintf("the demotion of node %d (undo: %t)", body.DemoteNode.GetNode(), body.DemoteNode.GetUndo())
	case *api.Request_DrainNode:
		return fmt.Sprintf("the drain of node %d (undo: %t)", body.DrainNode.GetNode(), body.DrainNode.GetUndo())
	case *api.Request_RemoveNode:
		return fmt.Sprintf("the removal of node %d", body.RemoveNode.GetNode())
	}
	return ""
}
