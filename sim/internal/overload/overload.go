// Package overload gives links and disks the rates of a plan.Overload, and judges that the cluster slows
// down and stays up. The judge reads the world, the oracle's logs and the clients' history. It never reads
// a node's own accounts of its memory.
package overload

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/peerbatch"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// Names of the failures that the judge finds.
const (
	// NeedlessElection: a leader was replaced although it ran and did not hand over.
	NeedlessElection oracle.Name = "needless-election"
	// LowGoodput: the acknowledged bytes stayed far below what links and disks allow.
	LowGoodput oracle.Name = "low-goodput"
	// OverBudget: a node held more bytes for its peers than its memory allows.
	OverBudget oracle.Name = "over-budget"
	// Starved: a client waited too long for an acknowledgement.
	Starved oracle.Name = "starved"
	// StillOverloaded: the cluster was not back to normal some time after the load had ended.
	StillOverloaded oracle.Name = "still-overloaded"
)

const (
	// lookEvery is the time between two looks at the world.
	lookEvery = 50 * env.Millisecond
	// failoverTime is how long a node's stop excuses elections and waits, if disks are fast.
	failoverTime = 2 * env.Second
	// electionSyncs are those of a new leader's own vote, of another vote, and of its first entry.
	electionSyncs = 3
)

// Judge judges a run from the start of its load until the heal. A nil Judge does nothing.
type Judge struct {
	run     *testbed.Run
	nodes   []*node
	clients clients
	// handedOver has the groups whose latest leader has begun to hand over.
	handedOver map[api.GroupID]bool
	// leaders has the latest leader of each group.
	leaders map[api.GroupID]process
	// worst has the highest amounts that any node has held.
	worst holdings
}

// process is a node between a start and a stop.
type process struct {
	node *cluster.Node
	life uint64
}

func (p process) runs() bool {
	return p.node != nil && p.node.Host.Up() && p.node.Host.Life() == p.life
}

// New returns the judge of a run, or nil if its plan has no overload.
func New(run *testbed.Run) *Judge {
	if !run.Plan.Overload.Used() {
		return nil
	}
	return &Judge{run: run, clients: newClients(run), handedOver: make(map[api.GroupID]bool), leaders: make(map[api.GroupID]process)}
}

// Start sets the rates, which Cluster.Heal ends, and begins to judge.
func (j *Judge) Start(c *cluster.Cluster) {
	if j == nil {
		return
	}
	o := &j.run.Plan.Overload
	for _, n := range c.Nodes {
		n.Host.LimitUplink(o.LinkRate)
		n.Host.Disk.LimitRate(o.DiskRate)
		j.nodes = append(j.nodes, &node{process: process{n, n.Host.Life()}, loaded: n.Host.Disk.LoadedBytes()})
	}
	j.run.LogEvent("", "overload: links send %d KiB/s and disks move %d KiB/s; for %d ms, %d producers offer %d times what that allows",
		o.LinkRate>>10, o.DiskRate>>10, o.Length, o.Producers, o.Factor)
	j.look()
	j.run.BeforeHeal(env.Time(o.Length)*env.Millisecond, j.clients.judgeGoodput)
	j.run.BeforeHeal(env.Time(o.Length+j.run.Plan.DrainTime())*env.Millisecond, j.judgeCalm)
}

// Sent is called with each message.
func (j *Judge) Sent(from, to env.Endpoint, m *api.Message) {
	if j == nil {
		return
	}
	if !j.run.Healed() {
		j.clients.sent(from, to, m)
	}
	for id, message := range peerbatch.Messages(&api.PeerBatch{Raft: m.GetPeer().GetRaft()}) {
		if message.GetType() == raftpb.MsgTimeoutNow {
			j.handedOver[id] = true
		}
	}
}

// Traced is called with each trace event of a node.
func (j *Judge) Traced(n *cluster.Node, e trace.Event) {
	if j == nil || j.run.Healed() {
		return
	}
	switch e.Name {
	case "journal sync stalled":
		j.run.FailAbout(NeedlessElection, oracle.About().On(n.Host.Name), "%s takes its disk for stalled, although the disk is only busy", n.Host.Name)
	case testbed.NodeServes:
		if j.run.Ready() {
			n.Host.Disk.LimitRate(j.run.Plan.Overload.DiskRate)
		}
	case testbed.BecameLeader:
		if former := j.leaders[e.Group]; j.run.Ready() && former.runs() && !j.handedOver[e.Group] && !j.run.Excuses().Use(excuse.Failover, isFailingOver(j.run)) {
			j.run.FailAbout(NeedlessElection, oracle.About(oracle.Votes).On(n.Host.Name).In(e.Group),
				"%s leads group %d after an election in term %d, although no fault has hit its leader %s, whose link has %d bytes queued for peers",
				n.Host.Name, e.Group, e.Term, former.node.Host.Name, former.node.Host.QueuedForPeers())
		}
		j.leaders[e.Group], j.handedOver[e.Group] = process{n, n.Host.Life()}, false
	}
}

// isFailingOver reports whether a node has stopped lately.
func isFailingOver(run *testbed.Run) bool {
	for _, f := range run.Plan.Faults {
		if since := run.World.Agenda.Now() - run.At(f.At); 0 <= since && since < failoverTime+electionSyncs*checkpointTime(run.Plan) {
			return true
		}
	}
	return false
}

func (j *Judge) look() {
	for _, n := range j.nodes {
		if !n.node.Host.Up() {
			n.node.Host.Disk.LimitRate(0) // until it serves, or reading the journal would outlast the load
		}
		j.judgeHoldings(n)
	}
	j.clients.judgeProgress()
	j.run.BeforeHeal(lookEvery, j.look)
}

// judgeCalm checks that the load has left nothing behind, while the rates still apply.
func (j *Judge) judgeCalm() {
	j.clients.readHistory()
	j.run.LogEvent("", "overload: goodput was %d %% of the capacity, and the slowest quiet produce took %d ms; of %d KiB, a node held up to %v",
		j.clients.goodputPercent(), j.clients.slowest/env.Millisecond, j.run.Plan.Config.MemoryBytes>>10, j.worst)
	why := j.clients.unanswered()
	for _, n := range j.nodes {
		why = why.Or(j.lagOf(n.node))
	}
	if why.Exists() {
		j.run.FailUnmet(StillOverloaded, why, "%d ms after the load has ended", j.run.Plan.DrainTime())
	}
}
