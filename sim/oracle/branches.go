package oracle

import (
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/segment"
)

// NotFenced: a recovery lets a removed replica or node take part again, reuses an id or a term, or lets a
// partition take records too early.
const NotFenced Name = "not-fenced"

// branch is one of the logs of a partition that was recovered in a running cluster. The survivor goes on
// from what it has. The removed replicas may return and go on too, until they hear of the recovery. So the
// oracle holds each replica to the log of its own branch.
type branch struct {
	// Recovery is zero for the partition's first log.
	meta.Recovery
	// log is nil until the survivor has taken over.
	log *group
	// unsettled has the shards that have yet to abort their transactions with the partition.
	unsettled []api.GroupID
	// leaps: the recovery has begun at a cluster level at which no offset is given out twice.
	leaps bool
	// endedAt is when the recovery ceased to be pending.
	endedAt env.Time
}

// noteRecoveries is called after each entry of the meta group.
func (l *logs) noteRecoveries() {
	for _, t := range l.Meta().Topics() {
		for _, p := range t.Partitions {
			if r := p.Recovery; r.Term > l.lastRecovery(p.Group) {
				l.addBranch(l.group(p.Group), &branch{Recovery: r, unsettled: l.shardGroups(), leaps: l.Meta().Level() >= api.SafetyLevel})
			}
		}
	}
}

func (l *logs) addBranch(g *group, b *branch) {
	if l.branches[g.id] == nil {
		l.branches[g.id] = []*branch{{log: g}}
	}
	if l.branches[g.id] = append(l.branches[g.id], b); b.Refounds(b.Survivor) {
		b.log = newGroup(g.id)
		b.log.hasLost = true
		b.log.homes, b.log.takenOverIn, l.groups[g.id] = g.homes, b.Term, b.log
	}
}

// lastRecovery returns the term of a partition's latest recovery, or 0.
func (l *logs) lastRecovery(id api.GroupID) api.Term {
	if all := l.branches[id]; all != nil {
		return all[len(all)-1].Term
	}
	return 0
}

// followTakeovers begins the branches whose survivor is on a host, once its journal has synced their term.
// Until then a power failure may undo the takeover. It also checks that no removed replica has that term,
// in which it could depose the survivor.
func (o *Oracle) followTakeovers(h *host) {
	for _, id := range slices.Sorted(maps.Keys(o.branches)) {
		for _, b := range o.branches[id][1:] {
			switch im := h.durable.image(id); {
			case im == nil || im.hard.Term < b.Term:
			case b.Excludes(im.replica):
				o.fail(NotFenced, h.about(id, Votes), "%s: the recovery of group %d in term %d has removed replica %d, which is now in term %d",
					h.name, id, b.Term, im.replica, im.hard.Term)
			case b.log == nil && im.replica == b.Survivor:
				o.begin(b, h, o.logOf(id, im.replica))
			}
		}
	}
}

// logFor returns the log that a frame of a segment file belongs to. A survivor applies its uncommitted
// entries before it has synced the takeover. So its branch also begins with an entry that the old log lacks.
func (l *logs) logFor(h *host, file string, f *segment.Frame) *group {
	id, _ := segmentOf(file)
	if l.branches[id] == nil {
		return l.group(id)
	}
	replica := replicaOf(file)
	g := l.logOf(id, replica)
	at := slices.IndexFunc(l.branches[id], func(b *branch) bool { return b.log == nil && b.Survivor == replica })
	if at < 0 || f.Index <= g.last() && f.Term == g.term(f.Index) {
		return g
	}
	return l.begin(l.branches[id][at], h, g)
}

// replicaOf returns the replica that a segment file belongs to.
func replicaOf(file string) (replica api.ReplicaID) {
	_, _ = fmt.Sscanf(file, groupsFolder+"%d/%d-", new(api.GroupID), &replica) // as in folderName
	return replica
}

// begin gives a branch the entries that its survivor's host shares with the old log.
func (l *logs) begin(b *branch, h *host, old *group) *group {
	b.log = l.rewound(h, old, h.remnantOf(old, h.written.image(old.id)).shared)
	b.log.hasLost = old.hasLost || old != l.groups[old.id] || b.log.last() < old.last()
	if b.log.homes, b.log.takenOverIn = old.homes, b.Term; b.Term > l.groups[old.id].takenOverIn {
		l.groups[old.id] = b.log
	}
	return b.log
}

// logOf returns the log that a replica follows.
func (l *logs) logOf(id api.GroupID, replica api.ReplicaID) *group {
	for _, b := range slices.Backward(l.branches[id]) {
		if b.log != nil && !b.Excludes(replica) {
			return b.log
		}
	}
	return l.group(id)
}

// IsSuperseded reports whether a replica follows a log that a recovery has replaced. The oracle's other
// answers about its group are about the new log.
func (o *Oracle) IsSuperseded(id api.GroupID, replica api.ReplicaID) bool {
	return o.branches[id] != nil && o.logOf(id, replica) != o.groups[id]
}

// goesOn reports whether a log is the current one of its group, and has every entry that the group has committed.
// A recovery replaces the current log, and the new log may lack entries.
func (l *logs) goesOn(g *group) bool {
	return l.branches[g.id] == nil || g == l.groups[g.id] && !g.hasLost
}

// logOn is logOf for a host's replica.
func (l *logs) logOn(h *host, id api.GroupID) *group {
	if l.branches[id] != nil && h.written.image(id) != nil {
		return l.logOf(id, h.written.image(id).replica)
	}
	return l.group(id)
}

// followsMeta reports whether a change of members in a term is one that meta has asked for. A recovery
// removes voters by force, and the removed ones go by old metadata.
func (l *logs) followsMeta(g *group, term api.Term) bool {
	return term > max(l.recoveredIn, l.lastRecovery(g.id))
}

// checkClosed checks that a partition takes no records before its recovery has ended. The removed replicas
// may serve until then.
func (l *logs) checkClosed(g *group, f *segment.Frame, e effect) {
	if g.takenOverIn == 0 || f.Term <= g.takenOverIn || e.count == 0 || e.marker || g.machine.partition() == nil {
		return
	}
	if p := l.Meta().PartitionOf(g.id); p != nil && p.Recovery.Pending && p.Recovery.Term == g.takenOverIn {
		l.fail(NotFenced, About(Consumers).In(g.id).At(f.Index), "entry %d of group %d appends records at offset %d, although its recovery has not ended", f.Index, g.id, f.Base)
	}
}

// hasMarker reports whether a participant has applied a transaction's marker. A recovery may have lost it since.
func (l *logs) hasMarker(id api.GroupID, t transactionID) bool {
	has := func(g *group) bool { return g != nil && g.markers[t] > 0 }
	return has(l.groups[id]) || slices.ContainsFunc(l.branches[id], func(b *branch) bool { return has(b.log) })
}

// noteSpanning is called with each entry. It notes the transactions that are open at a takeover, and those
// that the removed replicas end.
func (l *logs) noteSpanning(g *group, term api.Term, e effect) {
	switch {
	case l.branches[g.id] == nil:
	case e.marker && g != l.groups[g.id]:
		l.spanning[participation{e.transaction, g.id}] = true
	case term == g.takenOverIn:
		for _, t := range g.openTransactions() {
			l.spanning[participation{t, g.id}] = true
		}
	}
}

// isOrphan reports whether a recovery lets a participant abort a transaction by itself. No shard may know
// the transaction any more, and it must have begun before a recovery of the participant or the coordinator.
func (l *logs) isOrphan(p participation) bool {
	d, decided := l.decisions[p.transactionID] // only a decision tells which shard is the coordinator
	recovered := l.spanning[p]
	for _, id := range l.Groups() {
		shard := l.groups[id].machine.groups()
		if shard != nil && slices.ContainsFunc(shard.Transactions().All(), p.isIn) {
			return false
		}
		recovered = recovered || shard != nil && l.branches[id] != nil && (!decided || d.shard == id && d.log != l.groups[id])
	}
	return recovered
}
