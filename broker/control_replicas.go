package broker

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/internal/invariant"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/replica"
	"github.com/reprise-mq/reprise/broker/segment"
)

// This file holds the life of a node's replicas: how they are opened, created, renewed and deleted.

// replicaManager opens this node's replicas when the node starts. Later it creates and removes
// replicas as the meta group decides.
type replicaManager struct {
	*self
	cache     segment.Cache
	warnings  replica.Warnings
	files     *files.Files
	directory *directory
	host      *groupHost
	local     *localGroups
	meta      *metaGroup
	space     *diskSpace
	traffic   *traffic
	// serve is called when all replicas are open.
	serve func()
	// creations and removals count the replicas that were created and removed in this tick.
	creations, removals int
}

// GroupFolder returns the folder with the logs of a raft group.
func GroupFolder(id api.GroupID) string { return fmt.Sprintf("%s%d/", groupsFolder, id) }

const groupsFolder = "groups/"

// removeLeftovers removes the files of groups that the journal does not know. Such files stay
// behind if the node crashes while it removes a replica.
func (k *replicaManager) removeLeftovers(then func()) {
	k.files.List(groupsFolder, func(folders []env.FileInfo, err error) {
		if err != nil {
			k.Fail(err)
			return
		}

		// The loop counts as one removal, so that then is not called before all removals have begun.
		left := 1
		done := func(err error) {
			if err != nil {
				k.Fail(err)
			}
			left--
			if left == 0 && k.failed == nil {
				then()
			}
		}

		for _, folder := range folders {
			var id api.GroupID
			if _, err := fmt.Sscanf(folder.Name, groupsFolder+"%d/", &id); err != nil {
				continue
			}
			// A partition's folder without a meta group in the journal means that the journal was lost. The
			// folders are then no leftovers, and must stay.
			if id != api.MetaGroup && k.journal.Image(api.MetaGroup) == nil {
				k.Fail(fmt.Errorf("there is %s, of which it has nothing: %w", folder.Name, journal.ErrDamaged))
				return
			}
			if image := k.journal.Image(id); image == nil || image.Folder == 0 {
				left++
				k.removeGroupFolder(id, folder.Name, done)
			}
		}
		done(nil)
	})
}

// openReplicas opens all replicas in the journal, a few at a time, and then calls serve.
func (k *replicaManager) openReplicas() {
	var left []*group
	for _, id := range k.journal.Groups() {
		switch {
		case k.journal.Image(id).Replica == 0:
		case id == api.MetaGroup:
			left = append(left, k.meta.group)
		default:
			left = append(left, k.newGroup(id))
		}
	}

	running := 1
	var done func()
	done = func() {
		running--
		for running < k.limits.Opening && len(left) > 0 && k.failed == nil {
			g := left[0]
			left = left[1:]
			running++
			k.recover(g, k.journal.Image(g.id).Replica, done)
		}
		if running == 0 && k.failed == nil {
			k.serve()
		}
	}

	if k.journal.Image(api.MetaGroup) == nil {
		running++
		k.createMeta(done)
	}
	done()
}

// recover opens a replica and then calls ready(). If the replica's log is damaged, it calls ready()
// without waiting for the repair, which runs in the background. Only for the meta group does it
// wait, because the node can do nothing without that group.
func (k *replicaManager) recover(g *group, id api.ReplicaID, ready func()) {
	restoring := func() {
		g.restoring = true
		if g.id != api.MetaGroup {
			ready()
		}
	}
	replica.Recover(k.replicaConfig(g, id), restoring, func(r *replica.Replica, err error) {
		// If the repair ran in the background, restoring has called ready already.
		late := g.restoring && g.id != api.MetaGroup
		if err != nil {
			k.Fail(err)
			return
		}
		g.restoring = false

		// A replica that last voted for itself has probably led. If all nodes have restarted, its
		// election saves the group a timeout. If there is a new leader, the others refuse.
		if k.journal.Image(g.id).Hard.Vote == id {
			g.campaigns = lossCampaigns
		}
		k.start(g, r)
		if !late {
			ready()
		}
	})
}

// createMeta creates the node's replica of the meta group. On the node that founds the cluster, it
// begins with the cluster's first state. On any other node, it waits for a snapshot.
func (k *replicaManager) createMeta(done func()) {
	made := func(r *replica.Replica) {
		k.start(k.meta.group, r)
		done()
	}
	cfg := k.replicaConfig(k.meta.group, k.identity.Replica)
	if k.identity.Founded == "" {
		replica.Join(cfg, made)
		return
	}

	me := k.identity
	state, e := meta.Found(k.cfg.Level, me.Cluster, me.Founded, me.Token, me.SegmentBytes)
	if e != nil {
		k.Fail(fmt.Errorf("found a cluster: %w", e))
		return
	}
	state.SetFounderRack(k.cfg.Rack)
	k.meta.state = state
	k.meta.group.campaigns = maxCampaigns
	replica.Bootstrap(cfg, []api.ReplicaID{k.identity.Replica}, made)
}

// tick continues the creations and removals that the last tick had to leave.
func (k *replicaManager) tick() {
	k.creations = 0
	k.removals = 0
	k.followMeta()
}

// replicaID returns the id of the group's replica on this node, 0 if there is none. A replica
// counts even while its log is being repaired.
func (k *replicaManager) replicaID(g *group) api.ReplicaID {
	switch {
	case g.replica != nil:
		return g.replica.ID()
	case g.restoring:
		return k.journal.Image(g.id).Replica
	}
	return 0
}

// followMeta creates and removes replicas until this node has the ones that the meta group wants
// here.
func (k *replicaManager) followMeta() {
	if !k.meta.replicasDue || !k.serving {
		return
	}
	k.meta.replicasDue = false

	for _, g := range k.local.order {
		if g.id == api.MetaGroup || !k.isUnwanted(g) {
			continue
		}
		// A renewed replica still votes, and a record may owe its majority to it. retire removes the
		// replica once the others can do without it.
		if k.isRenewed(g) {
			g.renewal.begun = true
			continue
		}
		// A replica that a recovery has removed must not wait for its turn, because it may lead a majority of
		// the old voters. It would acknowledge writes that are then lost, and give its log to the partition's
		// new replicas.
		if k.removals >= k.limits.Removals && !k.isExcluded(g) {
			k.meta.replicasDue = true // remove the remaining replicas in the next tick
			continue
		}
		k.removals++
		k.removeReplica(g)
	}

	for _, p := range k.meta.state.ReplicasOn(k.identity.Node) {
		if k.local.groups[p.Group] != nil || k.space.critical {
			continue
		}
		if k.creations == k.limits.Creations {
			k.meta.replicasDue = true // create the remaining replicas in the next tick
			break
		}
		k.createReplica(p)
	}

	k.directory.dropHints()
	k.traffic.dropDeleted()
}

// isUnwanted reports whether this node must destroy its replica of a group, because the meta group
// has removed the replica or deleted the topic.
func (k *replicaManager) isUnwanted(g *group) bool {
	mine := k.replicaID(g)
	if mine == 0 {
		return false
	}
	p := k.meta.state.PartitionOf(g.id)
	if p == nil {
		return k.directory.isDeleted(g.id)
	}
	// A replica with a higher id than the last one is newer than this node's metadata, so it stays.
	return mine <= p.LastReplica() && p.NodeOf(mine) == 0
}

// isExcluded reports whether a recovery has removed this node's replica.
func (k *replicaManager) isExcluded(g *group) bool {
	p := k.meta.state.PartitionOf(g.id)
	return p != nil && p.Recovery.Excludes(k.replicaID(g))
}

// removeReplica deletes this node's replica of a group for good.
func (k *replicaManager) removeReplica(g *group) {
	k.assertRemovable(g)
	k.local.remove(g)

	gone := func() {
		// Keep the folder if the group has a newer replica here, because that one uses it, too.
		if k.directory.isDeleted(g.id) && k.local.groups[g.id] == nil {
			k.removeGroupFolder(g.id, GroupFolder(g.id), k.checkRemoval)
		}
	}
	if g.restoring {
		k.discard(g, gone)
	} else {
		g.replica.Destroy(gone)
	}
	g.stepDown()

	if k.directory.isDeleted(g.id) {
		// The journal must remember the group until the topic's deletion is in the meta group's synced
		// segments. Until then, a restart could bring the topic back.
		k.meta.addTombstone(g.id)
	}
	// The meta group may already want a new replica of this group on this node.
	k.meta.replicasDue = true
}

// discard removes a replica that is not open yet because its damaged log is still being repaired.
func (k *replicaManager) discard(g *group, done func()) {
	replica.Discard(k.replicaConfig(g, k.replicaID(g)), done)
}

// removeGroupFolder removes a raft group's folder with all logs in it. The group must have no
// replica on this node.
//
// It neither lists nor syncs the parent folder, groups/. The cost of both grows with the number of
// groups, and a deleted topic may have thousands. So a crash may bring the empty folder back; then
// removeLeftovers removes it.
func (k *replicaManager) removeGroupFolder(id api.GroupID, name string, done func(error)) {
	k.assertFolderUnused(id)
	k.files.List(name, func(logs []env.FileInfo, err error) {
		left := 1
		one := func(e error) {
			err = errors.Join(err, e)
			left--
			if left > 0 {
				return
			}
			if err != nil {
				done(err)
				return
			}
			// Remove fails if the folder is gone already, and the disk keeps that error for the
			// next Sync of this name. The Sync below collects the error and ignores it.
			k.files.Remove(name)
			k.files.Sync(name, func(error) { done(nil) })
		}

		for _, folder := range logs {
			left++
			segment.RemoveAll(k.files, folder.Name, one)
		}
		one(nil)
	})
}

// checkRemoval stops the node if files could not be removed.
func (k *replicaManager) checkRemoval(err error) {
	if err != nil {
		k.Fail(err)
	}
}

// assertRemovable checks that the replica to be deleted is the one that the journal has, and that the
// metadata does not list it for this node.
func (k *replicaManager) assertRemovable(g *group) {
	mine := k.replicaID(g)
	if g.id == api.MetaGroup {
		invariant.Broken("replica %d of the meta group is about to be deleted", mine)
	}

	var recorded api.ReplicaID
	if image := k.journal.Image(g.id); image != nil {
		recorded = image.Replica
	}
	if recorded != mine {
		invariant.Broken("group %d: replica %d is about to be deleted, but the journal has replica %d",
			g.id, mine, recorded)
	}

	p := k.meta.state.PartitionOf(g.id)
	if p == nil {
		return
	}
	if listed, ok := p.ReplicaOn(k.identity.Node); ok && listed.ID == mine {
		invariant.Broken("group %d: replica %d is about to be deleted, but the metadata lists it for node %d",
			g.id, mine, k.identity.Node)
	}
}

// assertFolderUnused checks that neither an open replica nor the journal needs a log in a group's folder.
func (k *replicaManager) assertFolderUnused(id api.GroupID) {
	if g := k.local.groups[id]; g != nil && g.replica != nil {
		invariant.Broken("group %d: its folder is about to be deleted, but replica %d is open", id, g.replica.ID())
	}
	if image := k.journal.Image(id); image != nil && image.Folder != 0 {
		invariant.Broken("group %d: its folder is about to be deleted, but the journal names log %d of replica %d",
			id, image.Folder, image.Replica)
	}
}

// createReplica creates this node's replica of a partition. The first replicas of a partition, its
// founders, all begin with the same state. A later replica waits for a snapshot.
func (k *replicaManager) createReplica(p *meta.Partition) {
	mine, _ := p.ReplicaOn(k.identity.Node)
	// A replica that was destroyed here is never created again. It would come back without the entries and
	// votes that it has promised to keep.
	if image := k.journal.Image(p.Group); image != nil && image.Destroyed >= mine.ID {
		return
	}

	k.creations++
	g := k.newGroup(p.Group)
	// All initial replicas of a partition must start with identical state. So they use the settings
	// that the topic was created with, even if these have changed since.
	if p.Topic.Name == api.GroupsTopic {
		g.machine = newShardMachine(g, consumergroup.New(p.Topic.Level, p.Topic.SegmentBytes))
	} else {
		g.machine = newPartitionMachine(g, partition.New(p.Topic.Level, p.Topic.SegmentBytes))
	}

	cfg := k.replicaConfig(g, mine.ID)
	made := func(r *replica.Replica) { k.start(g, r) }
	if founders, place := founders(p, mine.ID); place >= 0 {
		if len(founders) == 1 || k.meta.preferredLeader(p).ID == mine.ID {
			g.campaigns = maxCampaigns
		}
		replica.Bootstrap(cfg, founders, made)
		return
	}
	replica.Join(cfg, made)
}

// founders returns the ids of a partition's first replicas. place is the index of the given replica
// among them, or -1 if that replica was added later.
func founders(p *meta.Partition, mine api.ReplicaID) (ids []api.ReplicaID, place int) {
	if p.Recovery.Refounds(mine) {
		return []api.ReplicaID{mine}, 0
	}
	for i := range p.Founders {
		ids = append(ids, api.ReplicaID(i+1))
	}
	return ids, slices.Index(ids, mine)
}

func (k *replicaManager) newGroup(id api.GroupID) *group {
	g := &group{host: k.host, id: id, waiting: make(map[command.Tag]func(*api.Response))}
	if id == api.MetaGroup {
		g.machine = k.meta
	} else {
		// This empty state is a placeholder. Recovery or a snapshot replaces it.
		g.machine = newPartitionMachine(g, partition.New(0, 0))
	}
	k.local.add(g)
	return g
}

// start attaches a newly opened or created replica to its group g, and schedules its first raft
// work.
func (k *replicaManager) start(g *group, r *replica.Replica) {
	g.replica = r
	g.writes.Paused = r.Transfers
	if g.campaigns > 0 {
		r.Campaign()
	}
	r.NeedPump()
	k.meta.replicasDue = true
}

func (k *replicaManager) replicaConfig(g *group, id api.ReplicaID) replica.Config {
	cfg := replica.Config{
		Group:           g.id,
		ID:              id,
		Folder:          GroupFolder(g.id),
		NewScratch:      g.newScratch,
		Host:            k.host,
		Copier:          k.host,
		Files:           k.files,
		Journal:         k.journal,
		Cache:           &k.cache,
		Trace:           k.trace,
		Nonce:           k.host.nonce,
		CheckpointBytes: k.cfg.CheckpointBytes,
		CopyBytes:       func() int { return k.host.pieces.length(k.directory.holders(g.id)) },
		Limits:          k.limits,
		Links:           k.host.outbox,
		ElectionTicks:   k.cfg.ElectionTicks,
		SyncTicks:       g.syncTicks,
		Warnings:        &k.warnings,
		Ticks:           func() uint64 { return k.clock.ticks },
	}

	if g.id == api.MetaGroup {
		cfg.Machine = k.meta
	} else {
		cfg.Machine = groupMachine{g}
		// Only partitions may delay telling followers the commit index. Followers of the meta group
		// need it at once, because they answer clients from their own state.
		cfg.HoldCommits = k.cfg.HoldCommits
		cfg.DirectBytes = k.cfg.DirectBytes
		cfg.OnlyAppends = g.onlyAppends
		cfg.Rolls = g.rolls
		cfg.OldestEntry = g.oldestPiece
		cfg.Sum = g.sum
		cfg.Leaps = g.leaps
		cfg.Summarizes = g.summarizes
	}
	return cfg
}

// isRenewed reports whether a replica has a log, and is to make way for a new one.
func (k *replicaManager) isRenewed(g *group) bool {
	p := k.meta.state.PartitionOf(g.id)
	// A log under repair counts, because read errors may pass.
	hasLog := g.replica != nil && g.replica.Store() != nil || g.restoring
	return p != nil && hasLog && k.isUnwanted(g) && p.MayHold(k.identity.Node, k.replicaID(g))
}

// retire asks the other replicas how far they are, and removes a renewed replica once they can do
// without it.
func (k *replicaManager) retire(g *group) {
	if !g.renewal.begun || k.clock.ticks < g.renewal.askAt {
		return
	}
	g.renewal.begun = k.isRenewed(g) // a recovery may have made it the survivor
	g.renewal.askAt = k.clock.ticks + renewalAskTicks

	// Earlier answers do not count, because their nodes may be gone by now.
	var answers []*api.GroupStatus
	for _, at := range k.directory.holders(g.id) {
		q := api.NewRequest(&api.DescribeNodeRequest{Group: uint64(g.id)})
		k.meta.calls.send(at, q, func(r *api.Response) {
			stillRetiring := k.failed == nil && k.local.groups[g.id] == g && k.isRenewed(g)
			if !stillRetiring {
				return
			}
			if s := listedReplica(k.meta.state.PartitionOf(g.id), r.GetDescribeNode()); s != nil {
				answers = append(answers, s)
				k.retireIfSpare(g, answers)
			}
		})
	}
}

// retireIfSpare removes a renewed replica if the other replicas are a majority for its whole log.
func (k *replicaManager) retireIfSpare(g *group, others []*api.GroupStatus) {
	last := lastNeeded(k.journal.Image(g.id), others)
	switch {
	case majorityHasApplied(others, last):
		k.removeReplica(g)
	case !g.restoring && majorityHasApplied(others, max(g.renewal.mark, 1)):
		// Under load the others never have the newest entry. They have reached an earlier end of the log, so
		// the replica stops taking entries until they have the rest.
		if g.renewal.mark > 0 {
			g.renewal.pausedUntil = k.clock.ticks + renewalPauseTicks
			if to, ok := g.successor(func(api.ReplicaID) bool { return g.leads }); ok {
				g.replica.Transfer(to)
			}
		}
		g.renewal.mark = last
	}
}

// listedReplica returns a node's replica of a partition, or nil if that one is about to be deleted, too.
func listedReplica(p *meta.Partition, node *api.DescribeNodeResponse) *api.GroupStatus {
	for _, s := range node.GetGroups() {
		if api.GroupID(s.GetGroup()) == p.Group && p.NodeOf(api.ReplicaID(s.GetReplica())) != 0 {
			return s
		}
	}
	return nil
}

// lastNeeded returns an index beyond which a log has helped to commit nothing.
func lastNeeded(log *journal.Image, others []*api.GroupStatus) api.Index {
	last := log.Last()
	term, inJournal := log.Term(last)
	if !inJournal {
		return last // a checkpoint covers only committed entries
	}

	// No leader truncates a log that is under repair or out of the group, so the others may never reach its
	// end. But a log that ends in a later term has all that was committed before.
	for _, s := range others {
		if api.Term(s.GetLastTerm()) > term {
			last = min(last, api.Index(s.GetLastIndex()))
		}
	}
	return last
}

// majorityHasApplied reports whether the replicas that have applied an entry are a majority in the
// newest configuration that they know. A replica applies an entry only after it has synced it.
func majorityHasApplied(replicas []*api.GroupStatus, index api.Index) bool {
	var newest *api.GroupStatus
	var have []uint64
	for _, s := range replicas {
		if api.Index(s.GetApplied()) >= index {
			have = append(have, s.GetReplica())
		}
		if s.GetApplied() > newest.GetApplied() {
			newest = s
		}
	}

	isMajority := func(voters []uint64) bool {
		lacking := slices.DeleteFunc(slices.Clone(voters), func(id uint64) bool { return slices.Contains(have, id) })
		return 2*len(lacking) < len(voters)
	}
	if !isMajority(newest.GetVoters()) {
		return false
	}
	// A joint configuration needs a majority in both halves.
	outgoing := newest.GetVotersOutgoing()
	return len(outgoing) == 0 || isMajority(outgoing)
}

// renewal is the state of a replica that meta has replaced by an empty one on the same node.
//
// The old replica of a move is deleted after it has left raft's configuration. That of a renewal is
// deleted while it still votes, because a node holds only one replica of a group. An entry may owe its
// majority to it. So it goes on working until the other replicas are a majority for its whole log.
type renewal struct {
	begun bool
	// askAt is the tick at which the other replicas are next asked how far they are.
	askAt uint64
	// mark is an earlier end of the log. Once the other replicas have reached mark, the replica takes
	// no entries until the tick pausedUntil.
	mark        api.Index
	pausedUntil uint64
}

const (
	// renewalAskTicks is the time between two questions to the other replicas.
	renewalAskTicks = 4
	// renewalPauseTicks is short, because the group cannot commit if another replica fails in a pause.
	renewalPauseTicks = 3 * renewalAskTicks
)

// rejects reports whether the replica must drop a message at this tick.
func (r *renewal) rejects(m *raftpb.Message, tick uint64) bool {
	return tick < r.pausedUntil && m.GetType() == raftpb.MsgApp && len(m.GetEntries()) > 0
}
