package cluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/counters"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
)

// OldDiskUsed: a node goes on with an old copy of its disk, although its other disk or a peer knows better.
const OldDiskUsed oracle.Name = "old-disk-used"

// OldDisk is a snapshot of a node's disk, for one plan.OldDisk.
type OldDisk struct {
	node    *Node
	variant int64
	files   disk.Snapshot
	// lastBatch is the highest number of a batch in the snapshot's journal.
	lastBatch uint64
	// witnesses are the nodes whose disks remember a later state, by their ids.
	witnesses []api.NodeID
	// current is the disk that the snapshot has replaced.
	current disk.Snapshot
}

// TakeSnapshot copies the node's disk.
func (n *Node) TakeSnapshot(variant int64) *OldDisk {
	old := &OldDisk{node: n, variant: variant, files: n.Host.Disk.Snapshot()}
	for _, name := range slices.Sorted(maps.Keys(old.files)) {
		for data := old.files[name]; inJournal(name); {
			b, rest, err := journal.DecodeBatch(data)
			if err != nil {
				break
			}
			old.lastBatch = max(old.lastBatch, b.Number)
			data = rest
		}
	}
	return old
}

func inJournal(name string) bool { return strings.HasPrefix(name, JournalFolder) }

// remembered returns what a node's disk would remember after a power failure.
func (n *Node) remembered() counters.Memory {
	return counters.Decode(n.Host.Disk.Platter(counters.File))
}

// IsNoticeable reports whether the guarantees promise by now that the snapshot is known for an old one. The judge of
// duties checks that this time comes.
func (o *OldDisk) IsNoticeable() bool {
	n := o.node
	switch o.variant {
	case plan.OldJournal:
		return n.remembered().Synced > o.lastBatch
	case plan.OldData:
		beside := counters.Decode(n.Host.Disk.Platter(JournalFolder + counters.File))
		return beside.Sequence > counters.Decode(o.files[counters.File]).Sequence
	}
	o.witnesses = nil
	conf, _, _ := n.run.Oracle.Conf(api.MetaGroup)
	for _, other := range n.cluster.Nodes {
		id := other.MemberID()
		switch {
		case other == n || id == 0:
		case other.remembered().Peers[n.lastID].Synced > o.lastBatch:
			o.witnesses = append(o.witnesses, id)
		case slices.Contains(conf.GetVoters(), uint64(id)):
			return false
		}
	}
	return len(o.witnesses) > 0
}

// CanStart reports whether the snapshot's node is a member that no other fault has taken for good.
func (o *OldDisk) CanStart() bool {
	n := o.node
	return n.MemberID() != 0 && !n.retired && !n.closed && !n.Decommissioning() && !n.HasLostData() && n.old == nil
}

// covers reports whether a file is on the disk that goes back.
func (o *OldDisk) covers(name string) bool {
	return o.variant != plan.OldJournal && o.variant != plan.OldData || inJournal(name) == (o.variant == plan.OldJournal)
}

// GoBack stops the node, and gives it the old disk. Boot starts it.
func (o *OldDisk) GoBack() {
	n := o.node
	n.Crash(disk.Crash{})
	n.run.Oracle.Lost(n.Host.Name)
	n.old = o
	o.current = n.Host.Disk.Snapshot()
	n.Host.Disk.GoBack(o.files, o.covers)
	n.run.LogEvent(string(n.Host.Name), "gets an old copy of its %s", oldDisks[o.variant].name)
}

// oldDisks has the name of each disk that may go back, and the error with which a node has to refuse it.
var oldDisks = map[int64]struct {
	name    string
	refusal error
}{
	plan.OldMachine: {"disk", broker.ErrOutOfDate},
	plan.OldJournal: {"journal", bootstrap.ErrOldJournal},
	plan.OldData:    {"data folder", bootstrap.ErrOldData},
}

// explains reports whether the node may stop with an error because of the old disk. o may be nil.
func (o *OldDisk) explains(err error) bool {
	return o != nil && errors.Is(err, oldDisks[o.variant].refusal)
}

// followAdvice does what the error of a node with an old disk says.
func (o *OldDisk) followAdvice() {
	n := o.node
	if o.variant == plan.OldMachine {
		n.Retire()
		n.Replace()
		return
	}
	n.Kill()
	n.Host.Disk.GoBack(o.current, o.covers)
	n.old = nil
	n.run.LogEvent(string(n.Host.Name), "has its current %s again", oldDisks[o.variant].name)
	n.Boot()
}

// traced judges an event of a node with an old disk. o may be nil.
func (o *OldDisk) traced(e trace.Event) {
	if o != nil && o.variant != plan.OldMachine && e.Name == testbed.NodeServes {
		o.fail(fmt.Sprintf("serves with an old copy of its %s, although its other disk remembers a later state", oldDisks[o.variant].name))
	}
}

// sent judges a message of a node with an old disk. o may be nil.
func (o *OldDisk) sent(m *api.Message) {
	out := m.GetPeer()
	if o != nil && o.variant == plan.OldMachine && out != nil && !out.Greets && slices.Contains(o.witnesses, api.NodeID(out.To)) {
		o.fail(fmt.Sprintf("goes on with an old copy of its disk after it has heard node %d, which remembers a later state", out.To))
	}
}

func (o *OldDisk) fail(what string) {
	name := o.node.Host.Name
	o.node.run.FailAbout(OldDiskUsed, oracle.About(oracle.Restarts).On(name), "%s %s", name, what)
}

// clone is a machine that has started from a snapshot of another node's disk. It wraps the broker and its network.
type clone struct {
	env.Process
	old     *OldDisk
	network env.Network
	// warned: the original or a witness has answered. claims: the broker has taken the node's place.
	warned, claims bool
}

// Clone starts a further machine from the snapshot. It runs until its broker ends, or takes the node's place.
func (o *OldDisk) Clone(name env.Endpoint) {
	n := o.node
	host := n.run.World.Host(name, world.Config{Disk: disk.Normal})
	host.Disk.GoBack(o.files, o.covers)
	config := n.Config()
	config.Address = host.Address
	n.run.LogEvent(string(name), "starts from a copy of the disk of %s", n.Host.Name)

	c := &clone{old: o}
	var node *broker.Node
	host.After = func() {
		if err := node.Failed(); err != nil || c.claims {
			n.run.LogEvent(string(name), "ends: %v", err)
			host.Kill()
		}
	}
	host.Start(func(p world.Place) env.Process {
		c.network = p.Network
		node = broker.New(config, broker.World{
			Clock: p.Clock, Disk: p.Disk, Network: c, Random: p.Random, Paired: n.run.Plan.Config.Paired,
			Trace: func(e trace.Event) { n.run.LogTrace(name, e) },
		})
		c.Process = node
		return c
	})
}

// Receive implements env.Process.
func (c *clone) Receive(from env.Endpoint, m *api.Message) {
	if answer := m.GetResponse().GetDescribeNode(); answer != nil {
		id := api.NodeID(answer.NodeId)
		c.warned = c.warned || id == c.old.node.lastID || slices.Contains(c.old.witnesses, id)
	}
	c.Process.Receive(from, m)
}

// Send implements env.Network. A copy that reaches nobody who knows better cannot be told from a node that has
// moved, as the guarantees say. So the fault ends there, before the cluster hears of it.
func (c *clone) Send(to env.Endpoint, m *api.Message) {
	c.claims = c.claims || m.GetPeer() != nil || m.GetRequest().GetUpdateNode() != nil
	switch {
	case !c.claims:
		c.network.Send(to, m)
	case c.warned:
		c.old.fail("loses its place to a copy of its disk, although that has had an answer of a node that knows better")
	}
}
