package main

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// diskState is a node's verdict on its disk. Scripts read its values in JSON output.
type diskState string

const (
	diskWell  diskState = "ok"
	diskSlow  diskState = "slow"
	diskHangs diskState = "hangs"
)

// diskView is what a node says of its disk. It is zero if the node's release says nothing.
type diskView struct {
	State diskState `json:"state"`
	// Trouble describes the symptoms, unless the disk is well.
	Trouble string `json:"trouble,omitempty"`
	// SyncMs and ReadMs are how long a sync of the journal and a read take now.
	SyncMs int64 `json:"sync_ms"`
	ReadMs int64 `json:"read_ms"`
	// WaitMs is the age of the oldest call that has not returned.
	WaitMs int64 `json:"wait_ms"`
	// BlocksWrites: the journal hangs, so the node acknowledges nothing.
	BlocksWrites bool `json:"blocks_writes,omitempty"`
}

func viewDisk(h *api.DiskHealth) diskView {
	if h == nil {
		return diskView{}
	}
	v := diskView{State: diskSlow, Trouble: h.Trouble, SyncMs: h.SyncMs, ReadMs: h.ReadMs, WaitMs: h.WaitMs, BlocksWrites: h.BlocksWrites}
	switch h.State {
	case api.DiskHealth_WELL:
		v.State = diskWell
	case api.DiskHealth_HANGS:
		v.State = diskHangs
	}
	return v
}

// anyDiskLags reports whether a node's disk is so slow that the node may not confirm the metadata within
// surveyTime, which takes a few syncs. It does not wait for the node's verdict, which comes seconds later.
func (w *nodeReports) anyDiskLags() bool {
	const laggingMs = 250
	for _, t := range w.nodes {
		if disk := t.node.GetDisk(); disk.GetState() != api.DiskHealth_WELL || disk.GetSyncMs() >= laggingMs {
			return true
		}
	}
	return false
}

// judgeDisks names the disks that hang or are slow.
func (v *clusterView) judgeDisks(worsen func(health, string, ...any)) {
	for _, kind := range []struct {
		state     diskState
		one, many string
	}{{diskHangs, "hangs", "hang"}, {diskSlow, "is slow", "are slow"}} {
		var list []string
		for _, n := range v.Nodes {
			if n.Disk.State == kind.state {
				list = append(list, fmt.Sprintf("node %d at %s (%s)", n.ID, n.Address, n.Disk.Trouble))
			}
		}
		var problem string
		switch len(list) {
		case 0:
			continue
		case 1:
			problem = fmt.Sprintf("the disk of 1 of %d nodes %s: %s", len(v.Nodes), kind.one, list[0])
		default:
			problem = fmt.Sprintf("the disks of %d of %d nodes %s: %s", len(list), len(v.Nodes), kind.many, firstOf(list))
		}
		worsen(degraded, "%s", problem)
		v.diskProblems = append(v.diskProblems, problem)
		if !slices.Contains(v.blocking, problem) {
			v.blocking = append(v.blocking, problem)
		}
	}
}

// judgeBlockedWrites reports the raft groups that can commit nothing because disks hang, and updates
// v.Works. Such a group may well have a leader, because heartbeats need no disk.
func (v *clusterView) judgeBlockedWrites(worsen func(health, string, ...any)) {
	disks := workingDisks{hung: make(map[uint64]bool), works: make(map[uint64]bool)}
	var metaVoters []uint64
	for _, n := range v.Nodes {
		disks.hung[n.ID] = n.Disk.BlocksWrites
		disks.works[n.ID] = n.Answers && !n.Disk.BlocksWrites
		if n.Meta != "learner" {
			metaVoters = append(metaVoters, n.ID)
		}
	}
	var blocked []string
	for _, p := range v.Partitions {
		var voters []uint64
		for _, r := range p.Replicas {
			if !r.Adding {
				voters = append(voters, r.Node)
			}
		}
		if disks.block(voters) {
			blocked = append(blocked, fmt.Sprintf("%s/%d", p.Topic, p.Partition))
		}
	}
	metaBlocked := disks.block(metaVoters)
	if metaBlocked {
		worsen(noMajority, "the meta group has no majority with working disks, so changes of topics, nodes and users wait")
	}
	if len(blocked) > 0 {
		worsen(noMajority, "no majority with working disks in %d of %d partitions: %s", len(blocked), len(v.Partitions), firstOf(blocked))
	}

	const ending = "; what was acknowledged stays on the disks, and the cluster goes on by itself when they answer"
	switch {
	case metaBlocked && len(blocked) == len(v.Partitions):
		v.Works = "no write of any kind" + ending
	case (metaBlocked || len(blocked) > 0) && v.Works == everythingWorks:
		v.Works = "everything but the writes that wait for hanging disks" + ending
	case v.Works == everythingWorks && v.leadsOnHangingDisk():
		v.Works = "everything but requests that need the hanging disk of a leader, such as fetches of old records"
	}
}

func (v *clusterView) leadsOnHangingDisk() bool {
	return slices.ContainsFunc(v.Nodes, func(n nodeView) bool { return n.Disk.State == diskHangs && n.Leads > 0 })
}

// workingDisks has the nodes whose journal hangs, and those that answer and whose journal works.
type workingDisks struct{ hung, works map[uint64]bool }

// block reports whether some voters lack a majority that can write, and would have one if no disk hung.
func (d workingDisks) block(voters []uint64) bool {
	working := 0
	hung := 0
	for _, node := range voters {
		if d.works[node] {
			working++
		}
		if d.hung[node] {
			hung++
		}
	}
	majority := len(voters)/2 + 1
	return working < majority && working+hung >= majority
}
