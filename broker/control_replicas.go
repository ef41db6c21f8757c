package broker

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/bootstrap"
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
	"github.com/reprise-mq/reprise/broker/trace"
)

// This file holds the life of a node's replicas: how they are opened, created and removed.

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

const groupsFolder = bootstrap.GroupsFolder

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
			if len(k.journal.Logs(id)) == 0 {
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
	state.SetFirstSize(k.cfg.ClusterSize)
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

	for _, log := range k.journal.AllAside() {
		if release, ok := k.releaseOf(log.Group, log.Replica); ok {
			k.removeReplica(release)
		}
	}

	for _, g := range k.local.order {
		release, ok := k.releaseOf(g.id, k.replicaID(g))
		if !ok {
			g.renewal.begun = g.renewal.begun || k.isRenewed(g)
			continue
		}
		// A replica that a recovery has removed must not wait for its turn, because it may lead a majority of
		// the old voters. It would acknowledge writes that are then lost, and give its log to the partition's
		// new replicas.
		if k.removals >= k.limits.Removals && release.Reason != meta.ExcludedByPlan {
			k.meta.replicasDue = true // remove the remaining replicas in the next tick
			continue
		}
		k.removals++
		k.removeReplica(release)
	}

	for _, p := range k.meta.state.ReplicasOn(k.identity.Node) {
		if k.local.groups[p.Group] != nil {
			continue
		}
		// A log that is set aside comes back only if its group runs here, so a full disk must not prevent that.
		if k.space.critical && len(k.journal.Aside(p.Group)) == 0 {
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

// releaseOf returns the evidence that this node may remove a replica, if its metadata has any.
func (k *replicaManager) releaseOf(id api.GroupID, mine api.ReplicaID) (meta.Release, bool) {
	if mine == 0 {
		return meta.Release{}, false
	}
	image := k.journal.Image(id)
	isEmpty := image != nil && image.Replica == mine && image.Folder == 0
	return k.meta.state.ReleaseOf(k.identity.Node, id, mine, !isEmpty)
}

// removeReplica deletes a replica for good, whether it is open, under repair or set aside. No other function
// does that, so a log goes only when the meta group has committed that nobody needs it.
func (k *replicaManager) removeReplica(release meta.Release) {
	k.assertRemovable(release)
	id := release.Group
	if g := k.local.groups[id]; g != nil && k.replicaID(g) == release.Replica {
		if release.Reason == meta.TopicDeleted && g.hasRecords() {
			k.host.dispatcher.ReportDeleted(id, g.partition().state.Shares())
		}
		k.closeGroup(g)
	} else {
		k.traceLog(trace.Info, "set-aside log removed", id, release.Replica, string(release.Reason))
	}

	isLast := release.Reason == meta.TopicDeleted && k.local.groups[id] == nil && len(k.journal.Logs(id)) <= 1
	cfg := replica.Config{
		Group:   id,
		ID:      release.Replica,
		Folder:  GroupFolder(id),
		Host:    k.host,
		Files:   k.files,
		Journal: k.journal,
	}
	replica.Discard(cfg, func() {
		if isLast {
			k.removeGroupFolder(id, GroupFolder(id), k.checkRemoval)
		}
	})
	if isLast {
		// The journal must remember the group until the topic's deletion is in the meta group's synced
		// segments. Until then, a restart could bring the topic back.
		k.meta.addTombstone(id)
	}
}

// closeGroup stops a group's replica on this node. Its files and its part of the journal stay.
func (k *replicaManager) closeGroup(g *group) {
	k.local.remove(g)
	if g.replica != nil {
		g.replica.Close()
	}
	g.stepDown()
	// The meta group may already want a new replica of this group on this node.
	k.meta.replicasDue = true
}

func (k *replicaManager) traceLog(level trace.Level, name string, id api.GroupID, r api.ReplicaID, detail string) {
	k.trace(trace.Event{Level: level, Name: name, Group: id, Replica: r, Detail: detail})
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

// assertRemovable checks that the journal has the replica to be deleted, and that the metadata needs neither
// that replica nor, for an incomplete successor, its log.
func (k *replicaManager) assertRemovable(release meta.Release) {
	id := release.Group
	mine := release.Replica
	if id == api.MetaGroup {
		invariant.Broken("replica %d of the meta group is about to be deleted", mine)
	}

	hasLog := k.journal.Log(id, mine) != nil
	var recorded api.ReplicaID
	if image := k.journal.Image(id); image != nil {
		recorded = image.Replica
	}
	if recorded != mine && !hasLog {
		invariant.Broken("group %d: replica %d is about to be deleted, but the journal has replica %d",
			id, mine, recorded)
	}

	p := k.meta.state.PartitionOf(id)
	if p == nil {
		return
	}
	listed, _ := p.ReplicaOn(k.identity.Node)
	if listed.ID == mine {
		invariant.Broken("group %d: replica %d is about to be deleted, but the metadata lists it for node %d",
			id, mine, k.identity.Node)
	}
	if hasLog && listed.Adding && listed.ID > mine && !p.Recovery.Excludes(mine) {
		invariant.Broken("group %d: the log of replica %d is about to be deleted, but its successor %d is incomplete",
			id, mine, listed.ID)
	}
}

// assertFolderUnused checks that neither an open replica nor the journal needs a log in a group's folder.
func (k *replicaManager) assertFolderUnused(id api.GroupID) {
	if g := k.local.groups[id]; g != nil && g.replica != nil {
		invariant.Broken("group %d: its folder is about to be deleted, but replica %d is open", id, g.replica.ID())
	}
	if logs := k.journal.Logs(id); len(logs) > 0 {
		invariant.Broken("group %d: its folder is about to be deleted, but the journal names log %d of replica %d",
			id, logs[0].Folder, logs[0].Replica)
	}
}

// createReplica creates this node's replica of a partition. The first replicas of a partition, its
// founders, all begin with the same state. A later replica waits for a snapshot.
func (k *replicaManager) createReplica(p *meta.Partition) {
	mine, _ := p.ReplicaOn(k.identity.Node)
	if log := k.journal.Log(p.Group, mine.ID); log != nil {
		k.bringBack(log) // a recovery has chosen it, or the metadata is from before the renewal
		return
	}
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
		k.host.hurryElection(g)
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
		Copier:          groupCopier{k.host, g},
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
		cfg.Offsets = g.offsets
		cfg.WritesHeaders = g.writesHeaders
		cfg.Rolls = g.rolls
		cfg.OldestEntry = g.oldestPiece
		cfg.Sum = g.sum
		cfg.Leaps = g.leaps
		cfg.Summarizes = g.summarizes
	}
	return cfg
}
