package cluster

import (
	"cmp"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
)

// DamageIgnored: a node serves although its journal has damage that the node should have noticed.
const DamageIgnored oracle.Name = "damage-ignored"

// Node is a machine of the cluster. It runs a broker while it is up.
type Node struct {
	Host *world.Host
	// Number identifies the node in the run, from 1 on.
	Number int
	// Rack is the rack of the node's next start, "" for none.
	Rack string
	// JournalDamaged: the journal is damaged, so the node must refuse to start.
	JournalDamaged bool
	// Joined: the node has stored its id, in this or an earlier start. The meta group lists a
	// joining node before that.
	Joined bool
	// HungUp, if not nil, is called when the node closes the connection of a Kafka client.
	HungUp func(connection env.Endpoint, reason error)

	cluster *Cluster
	run     *testbed.Run
	// broker is the running broker, or nil while the node is down.
	broker *broker.Node
	// level is the highest cluster level that the node's release supports.
	level api.Level
	// id is the node id that the broker reports. A broker that has just started reports 0.
	// lastID keeps the node id across restarts.
	id, lastID api.NodeID
	// firstAddress is the address at the first start. moves counts how often the address has
	// changed.
	firstAddress env.Endpoint
	moves        int
	// formerAddress is the address before the last change, "" if there was none.
	formerAddress env.Endpoint
	// joinAt is Config.Join of the last start.
	joinAt []env.Endpoint
	// emptyFolder is Config.EmptyFolder. mayFound: the node has both Config.Init and Config.Join.
	emptyFolder broker.EmptyFolder
	mayFound    bool
	// standIn is nil unless the node is a member that runs without its volume.
	standIn *standIn
	// stopping: the node was asked to shut down.
	stopping bool
	// lowSpace is set if, at any time since the node last started, the free disk space was below
	// n.neededSpace(). It is then not a bug if the node stops with ErrNoSpace.
	lowSpace bool
	// retired: the node does not start again, because its disk is lost or other nodes have taken
	// over its data.
	retired bool
	// lastDisk holds the disk's contents from just before Retire wiped it.
	lastDisk disk.Image
	// decommission is the removal of the node from the cluster, nil if it has not begun.
	decommission *decommission
	// removed: the cluster has removed the node while its process still runs. The process is
	// expected to notice that and exit.
	removed bool
	// survived: the node has outlived a majority. closed: it must not start, because it is being recovered.
	survived, closed bool
	// old is the snapshot from which the node's disk comes, or nil.
	old *OldDisk
	// served: the running process has begun to serve.
	served bool
	// heardPeer: the running process has received a peer message.
	heardPeer bool
	// failing is the percentage of inner calls that fail.
	failing int64
	reports *reports
}

// Boot starts a broker on the node, unless one is running or the node is permanently out of
// service.
func (n *Node) Boot() {
	if n.Host.Up() || n.retired || n.closed {
		return
	}
	n.stopping, n.served, n.heardPeer = false, false, false
	n.reports.restart()
	n.lowSpace = n.Host.Disk.Free() < n.neededSpace()
	n.run.Oracle.Restarting(n.Host.Name)
	if n.level >= api.KafkaLevel && (n.run.Plan.SpeaksKafka() || n.run.Plan.HasKafkaAdmin() || n.run.Plan.Crowd > 0 || n.run.Program != nil) {
		n.Host.Start(n.serveKafka)
	} else {
		n.Host.Start(n.startBroker)
	}
}

func (n *Node) startBroker(p world.Place) env.Process {
	config := n.Config()
	n.joinAt = config.Join
	f := newFlaky(n, p)
	n.broker = broker.New(config, broker.World{
		Clock: p.Clock, Disk: p.Disk, Network: f, Lender: p.Lender(f), Workers: p.Workers, Random: p.Random,
		Trace: n.traced, Limits: &f.limits, Paired: n.run.Plan.Config.Paired, Received: p.Received,
	})
	f.Process, f.tick = n.broker, config.Tick
	if n.cluster.Watch != nil {
		f.watcher = n.cluster.Watch(n, config)
	}
	return f
}

// version is the release name of simulated nodes.
const version = "simulated"

// ampleMemory is the memory of a node whose plan sets no limit.
const ampleMemory = 1 << 30

// Config returns the broker config for the node's next start.
func (n *Node) Config() broker.Config {
	c := &n.run.Plan.Config
	config := broker.DefaultConfig()
	config.Address = n.Host.Address
	config.Init = n.Number == 1 && n.moves == 0 && !n.removed
	if !config.Init {
		config.Join = n.joinAddresses()
	}
	config.Init = config.Init || n.mayFound
	config.EmptyFolder = n.emptyFolder
	if s := n.standIn; s != nil {
		config.Init = s.init
		config.Join = s.join
		config.Former = s.former
	}
	if n.level >= api.OperationsLevel {
		config.Rack = n.Rack
	}
	config.SegmentBytes = c.SegmentBytes
	config.JournalFileBytes, config.JournalFiles = c.JournalFileBytes, c.JournalFiles
	config.CheckpointBytes, config.CopyBytes = c.CheckpointBytes, c.CopyBytes
	config.DirectBytes = c.DirectBytes
	config.ProbationTicks = plan.ProbationTicks
	config.MemoryBytes = cmp.Or(c.MemoryBytes, ampleMemory)
	config.HoldCommits = c.HoldCommits && n.level > 0 // the oldest release has no such setting
	config.Eager = c.Eager
	config.ClusterSize = c.ClusterSize
	config.QuiesceFrom = 0
	if c.Quiesce && n.level > 0 {
		config.QuiesceFrom = 1
	}
	if c.CopyRate > 0 {
		config.CopyRate = c.CopyRate
	}
	config.Tick = env.Time(c.TickMillis) * env.Millisecond
	if c.Mixed {
		n.vary(&config)
	}
	config.ReserveBytes, config.ScrubBytes = plan.ReserveBytes, n.run.Plan.ScrubBytes()
	config.Codecs = testbed.NewCodecs()
	config.Version, config.Level = version, n.level
	config.GroupShards, config.GroupSegmentBytes = plan.GroupShards, plan.GroupSegmentBytes
	tune(n.run.Plan.Thresholds, &config)
	if n.run.Program != nil {
		n.run.Program.Configure(&config)
	}
	return config
}

// vary randomizes c so that the node's settings differ from its peers'. The journal, checkpoint and
// copy sizes grow by a factor of up to 4, and the tick interval by a factor of up to 1.5.
func (n *Node) vary(c *broker.Config) {
	draw := func(purpose string, below int64) int64 {
		return prng.Scale(prng.Hash(n.run.Plan.Seed, prng.HashString(purpose), uint64(n.Number)), below)
	}
	c.JournalFileBytes *= 1 + draw("journal file", 2)
	c.JournalFiles += int(draw("journal files", 3))
	c.CheckpointBytes *= 1 + int(draw("checkpoint", 3))
	c.CopyBytes *= 1 + int(draw("copy", 4))
	c.Tick += c.Tick * env.Time(draw("tick", 51)) / 100
}

// joinAddresses returns the addresses for broker.Config.Join: those of all other nodes, or just the
// first of them if this node's own address has ever changed. A survivor of a lost majority keeps the
// addresses of the destroyed nodes, as in a settings file that nobody has edited.
func (n *Node) joinAddresses() (addresses []env.Endpoint) {
	if n.survived && !n.cluster.canChangeAddresses() {
		return n.joinAt
	}
	for _, other := range n.cluster.presentNodes() {
		if other != n && (n.moves == 0 || len(addresses) == 0) {
			addresses = append(addresses, other.Host.Address)
		}
	}
	if len(addresses) == 0 && n.Number > 1 && n.run.Plan.Unrestricted { // all others are lost, but a new node needs an address
		return []env.Endpoint{n.cluster.Nodes[0].Host.Address}
	}
	return addresses
}

// Broker returns the running broker, or nil while the node is down.
func (n *Node) Broker() *broker.Node { return n.broker }

// Shutdown asks the node to shut down, if it is up.
func (n *Node) Shutdown() {
	if n.Host.Up() {
		n.stopping = true
		n.Host.Do(func(env.Process) { n.broker.Shutdown() })
	}
}

// BootAfterShutdown starts the node again. A node that is still shutting down is killed first.
func (n *Node) BootAfterShutdown() {
	if n.stopping {
		n.Kill()
	}
	n.Boot()
}

// Kill ends the process, with the disk calls that it has queued.
func (n *Node) Kill() {
	n.Inspect()
	n.Host.Kill()
	n.broker = nil
}

// Crash cuts the node's power, and reports what unsynced data the disk lost.
func (n *Node) Crash(c disk.Crash) disk.Loss {
	n.Inspect()
	n.broker = nil
	return n.Host.Crash(c)
}

// Inspect has the oracle verify the node's in-memory state. It also checks the progress and lag
// that the node reports.
func (n *Node) Inspect() {
	if n.Host.Up() && n.broker != nil {
		views := n.broker.Inspect()
		n.run.Oracle.CompareState(n.Host.Name, views)
		n.reports.checkProgress(views)
		n.reports.checkLag(n.broker)
	}
}

// inspectAfter is the set of trace events that trigger an immediate Node.Inspect, in which the
// oracle compares each replica's in-memory state with its log.
var inspectAfter = map[string]bool{testbed.BecameLeader: true, testbed.NodeServes: true, testbed.Installed: true}

// traced handles a trace event of the node.
func (n *Node) traced(e trace.Event) {
	n.run.Mark(e)
	n.run.Oracle.Traced(n.Host.Name, e)
	n.run.LogTrace(n.Host.Name, e)
	n.reports.traced(e)
	n.old.traced(e)
	n.served = n.served || e.Name == testbed.NodeServes
	if e.Name == testbed.NodeServes && n.JournalDamaged {
		n.run.FailAbout(DamageIgnored, oracle.About().On(n.Host.Name),
			"%s serves, but must refuse to start, because a synced part of its journal is damaged or missing", n.Host.Name)
	}
	if e.Name == testbed.Installed {
		n.run.Oracle.Installed(n.Host.Name, e.Group)
	}
	n.cluster.observe(n, e)
	if inspectAfter[e.Name] {
		// Inspect the node later, because it is still handling what caused the trace event.
		n.run.World.Agenda.After(0, n.Inspect)
	}
}

// Freeze stops the node's clock. The caller must call Host.Thaw when the duration length has
// passed. The clock then jumps forward, which lets the node briefly exceed its rate limit for
// copying segments. So checkCopyRate is more lenient until a second after the jump.
func (n *Node) Freeze(length env.Time) {
	n.Host.Freeze()
	n.reports.leapUntil = n.run.World.Agenda.Now() + length + env.Second
}
