package oracle

import (
	"bytes"
	"maps"
	"path"
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
)

// replicaState is what the oracle last saw of a replica's state in memory.
type replicaState struct {
	replica         api.ReplicaID
	commit, applied api.Index
}

// CompareState compares a node's state in memory with the state that the oracle gets by applying
// its own copy of the committed entries.
func (o *Oracle) CompareState(name env.Endpoint, views []broker.GroupView) {
	h := o.hosts.byName[name]
	for i := range views {
		o.compareState(h, &views[i])
	}
}

func (o *Oracle) compareState(h *host, v *broker.GroupView) {
	o.stats.States++
	g := o.logOf(v.Group, v.Replica)
	before := h.seen[v.Group]
	if before.replica == v.Replica && (v.Commit < before.commit || v.Applied < before.applied) {
		o.fail(CommitRegress, h.about(g.id),
			"%s: replica %d of group %d went back from commit %d, applied %d to commit %d, applied %d",
			h.name, v.Replica, v.Group, before.commit, before.applied, v.Commit, v.Applied)
	}
	h.seen[v.Group] = replicaState{v.Replica, v.Commit, v.Applied}
	switch {
	case v.Applied == 0:
		return // a new replica that has no snapshot yet
	case v.Applied > g.last() && o.excusesGap(h, g):
	case v.Applied > g.last():
		o.fail(LogMismatch, h.about(g.id, Segments).At(v.Applied),
			"%s: replica %d of group %d has applied entry %d, but no segment on any node goes beyond entry %d",
			h.name, v.Replica, v.Group, v.Applied, g.last())
	case fingerprint(v.State) != g.state(v.Applied):
		o.fail(LiveReplay, h.about(g.id).At(v.Applied),
			"%s: the state of replica %d of group %d after entry %d does not follow from the log: %s. %s",
			h.name, v.Replica, v.Group, v.Applied,
			stateDifference(g.id, labelled{"in memory", v.State}, labelled{"by the log", g.stateAfter(v.Applied)}),
			o.origin(h, g.id))
	case !sameConf(v.Conf, g.conf(v.Applied)):
		o.fail(ConfMismatch, h.about(g.id, Replicas).At(v.Applied),
			"%s: replica %d of group %d after entry %d has %s, but by the log it has %s. %s",
			h.name, v.Replica, v.Group, v.Applied, g.confNames(v.Conf), g.confNames(g.conf(v.Applied)), o.origin(h, g.id))
	default:
		o.checkFirstFile(h, g, v)
	}
}

// checkFirstFile checks that the files of a replica reach down to all that the log still needs.
func (o *Oracle) checkFirstFile(h *host, g *group, v *broker.GroupView) {
	if g.machine.meta() != nil {
		return
	}
	lost := slices.ContainsFunc(h.disk.Incomplete(), func(name string) bool { return strings.HasPrefix(name, v.Folder) })
	for _, name := range segmentsOn(h.disk) {
		if !strings.HasPrefix(name, v.Folder) {
			continue
		}
		f, _, err := segment.DecodeFrame(v.Group, h.disk.Contents(name))
		if what := o.lacks(g, &f); err == nil && what != "" && !o.excuses.Use(excuse.FaultyFile, lost) {
			about := h.about(g.id).File(v.Folder)
			if g.clean.point > 0 {
				about = about.With(Compaction)
			}
			o.fail(RecordsMissing, about, "%s: the files of replica %d of group %d %s", h.name, v.Replica, v.Group, what)
		}
		return // the first file is the oldest
	}
}

// Needed reports whether a host must restore a segment that its disk has lost. The host must do so
// if its log now has a gap, or lacks its oldest records. If the host has deleted the whole log,
// it need not restore anything.
func (o *Oracle) Needed(host env.Endpoint, file string) bool {
	d := o.hosts.byName[host].disk
	id, _ := segmentOf(file)
	for _, name := range segmentsOn(d) {
		if path.Dir(name) != path.Dir(file) {
			continue
		}
		f, _, err := segment.DecodeFrame(id, d.Contents(name))
		return name <= file || err != nil || o.lacks(o.group(id), &f) != "" // the first file is the oldest
	}
	return false
}

// Conf returns a group's configuration after its last committed entry, and the index of that entry.
// It returns false if the group is unknown.
func (l *logs) Conf(id api.GroupID) (*raftpb.ConfState, api.Index, bool) {
	g := l.groups[id]
	if g == nil || g.last() == 0 {
		return nil, 0, false
	}
	return g.conf(g.last()), g.last(), true
}

// VotersAt returns the voters of a group after an entry, or after the last one that the oracle knows.
func (l *logs) VotersAt(id api.GroupID, index api.Index) []uint64 {
	g := l.groups[id]
	if g == nil {
		return nil
	}
	return g.conf(index).GetVoters()
}

// Groups are all known groups, ascending.
func (l *logs) Groups() []api.GroupID { return slices.Sorted(maps.Keys(l.groups)) }

// Place is the folder of a live replica's segments.
type Place struct {
	Host   env.Endpoint
	Folder string
}

// CompareFiles compares the segment files of a group's replicas. Files with the same name must have
// the same bytes. It ignores a file that only one replica has. Call it only when every replica has
// received the whole log.
func (o *Oracle) CompareFiles(id api.GroupID, places []Place) {
	type owned struct {
		host env.Endpoint
		data []byte
	}
	first := make(map[string]owned)
	for _, p := range places {
		h := o.hosts.byName[p.Host]
		newest := ""
		for _, name := range segmentsOn(h.disk) {
			if !strings.HasPrefix(name, p.Folder) {
				continue
			}
			newest = name
			base, data := path.Base(name), h.disk.Contents(name)
			other, ok := first[base]
			if !ok {
				first[base] = owned{p.Host, data}
			} else if !bytes.Equal(other.data, data) {
				o.fail(ReplicaMismatch, h.about(id).On(other.host).File(name),
					"group %d: %s is %d bytes on %s and %d on %s, and differs at byte %d",
					id, base, len(other.data), other.host, len(data), p.Host, firstDifference(other.data, data))
			}
		}
		if newest == "" {
			o.fail(ReplicaMismatch, h.about(id, Segments).File(p.Folder),
				"group %d: %s has no segments in %q", id, p.Host, p.Folder)
		}
	}
}

// firstDifference is the position of the first byte in which two files differ.
func firstDifference(a, b []byte) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return i
		}
	}
	return n
}
