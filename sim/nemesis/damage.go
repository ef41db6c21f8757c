package nemesis

import (
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// damage injects faults that corrupt or destroy synced data on the nodes' disks. It spares a
// majority of each partition's replicas, unless Plan.Unrestricted is set.
type damage struct {
	run     *testbed.Run
	cluster *cluster.Cluster
}

// mayTake reports whether the cluster can recover if a fault takes something from a node.
func (d damage) mayTake(i *injection, n *cluster.Node, loss cluster.Loss) bool {
	i.refusal = d.cluster.CanRecover(n, loss)
	return i.refusal == nil
}

// randomSource returns a source of random numbers for one step of a fault. The label names the kind
// of damage, so that different kinds get different numbers.
func (d damage) randomSource(label string, parts ...uint64) func(purpose uint64, below int64) int64 {
	parts = append([]uint64{prng.HashString(label)}, parts...)
	return func(purpose uint64, below int64) int64 {
		return prng.Scale(prng.Hash(d.run.Plan.Seed, append(slices.Clone(parts), purpose)...), below)
	}
}

// damageSegments flips bits in a node's segments or makes sectors unreadable, and reports whether
// it damaged anything. The node may be down. An edited or shrunk plan may name a node that must
// stay undamaged; then damageSegments does nothing. If the target names a partition, only its segments are hit.
func (d damage) damageSegments(i *injection) bool {
	f := i.fault
	if f.Target.Node > len(d.cluster.Nodes) || !d.mayTake(i, d.cluster.Nodes[f.Target.Node-1], cluster.Loss{Data: true}) {
		return false
	}
	n, number := d.cluster.Nodes[f.Target.Node-1], uint64(f.Number)
	if d.run.Plan.Unrestricted {
		number = uint64(f.At) // so that simultaneous faults hit the same place on each node
	}
	segments := segmentsOn(n.Host.Disk)
	if p := d.run.Partition(f.Target); p != nil {
		segments = slices.DeleteFunc(segments, func(name string) bool { return groupOf(name) != p.Group })
	}
	hit := false
	for i := range f.Strength {
		if len(segments) == 0 {
			break
		}
		draw := d.randomSource("rot", number, uint64(i))
		name := segments[draw(drawTarget, int64(len(segments)))]
		size := int64(len(n.Host.Disk.Platter(name)))
		if size == 0 {
			continue
		}
		at := draw(drawPosition, size)
		if f.Kind == plan.BitFlip && n.Host.Disk.Flip(name, at, uint(draw(drawDetail, 8))) || f.Kind == plan.BadSector && n.Host.Disk.BreakSector(name, at) {
			hit = true
			d.run.LogEvent(string(n.Host.Name), "%s at byte %d of %s", f.Kind, at, name)
		}
	}
	if hit {
		d.run.LogFault(f, string(n.Host.Name), histories.Point)
	}
	return hit
}

// segmentsOn are the segment files on a disk.
func segmentsOn(d *disk.Disk) []string {
	return slices.DeleteFunc(d.Names(), func(name string) bool { return !strings.HasSuffix(name, ".seg") })
}

// groupOf returns the raft group of a segment file.
func groupOf(name string) api.GroupID {
	number, _, _ := strings.Cut(strings.TrimPrefix(name, "groups/"), "/")
	group, _ := strconv.ParseUint(number, 10, 64) // every segment is in the folder of a group
	return api.GroupID(group)
}

// loseSegments kills a node, and removes or truncates segments while it is down. It reports whether
// any segment was affected.
func (d damage) loseSegments(i *injection) bool {
	f, n := i.fault, i.node
	if n == nil || !n.Host.Up() || n.JournalDamaged || !d.mayTake(i, n, cluster.Loss{Data: true}) {
		return false
	}
	n.Kill()
	d.run.LogFault(f, string(n.Host.Name), histories.Begin)
	i.endLater(n.Boot)
	hit := false
	for i := range f.Strength {
		segments := segmentsOn(n.Host.Disk)
		if len(segments) == 0 {
			break
		}
		draw := d.randomSource("lost segment", uint64(f.Number), uint64(i))
		name := segments[draw(drawTarget, int64(len(segments)))]
		left := draw(drawPosition, 2*int64(len(n.Host.Disk.Platter(name)))+1)
		if cuts := cutsBetweenEntries(f, n.Host.Disk); len(cuts) > 0 {
			c := cuts[draw(drawDetail, int64(len(cuts)))]
			name, left = c.segment, c.size
		}
		if left < int64(len(n.Host.Disk.Platter(name))) {
			hit = n.Host.Disk.Cut(name, left) || hit
			d.run.LogEvent(string(n.Host.Name), "%s is cut short to %d bytes", name, left)
		} else {
			hit = n.Host.Disk.LoseFile(name) || hit
			d.run.LogEvent(string(n.Host.Name), "%s is not there any more", name)
		}
	}
	return hit
}

// truncation is a size to which a segment can be cut.
type truncation struct {
	segment string
	size    int64
}

// cutsBetweenEntries lists every way to truncate one of the disk's segments exactly between two
// frames. It returns nil unless f.BetweenEntries is set.
func cutsBetweenEntries(f *plan.Fault, d *disk.Disk) (cuts []truncation) {
	if !f.BetweenEntries {
		return nil
	}
	for _, name := range segmentsOn(d) {
		var err error
		data := d.Platter(name)
		for rest := data; err == nil; {
			if _, rest, err = segment.DecodeFrame(groupOf(name), rest); err == nil && len(rest) > 0 {
				cuts = append(cuts, truncation{name, int64(len(data) - len(rest))})
			}
		}
	}
	return cuts
}
