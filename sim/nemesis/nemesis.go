// Package nemesis injects the faults of a plan into a run: it waits for each fault's time or
// triggering event, picks the target, and later ends the fault.
//
// It damages disks, partitions the network, and starts unrelated clusters at the addresses of lost
// nodes. A majority keeps intact copies of all data, unless Plan.Unrestricted is set. The package
// never checks whether the cluster has recovered.
//
// This package is not a stable API.
package nemesis

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/adversary"
	"github.com/reprise-mq/reprise/sim/clients"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/internal/backups"
	"github.com/reprise-mq/reprise/sim/internal/disaster"
	"github.com/reprise-mq/reprise/sim/internal/faultkind"
	"github.com/reprise-mq/reprise/sim/internal/kafkaclient"
	"github.com/reprise-mq/reprise/sim/internal/operator"
	"github.com/reprise-mq/reprise/sim/internal/quotas"
	"github.com/reprise-mq/reprise/sim/internal/racks"
	"github.com/reprise-mq/reprise/sim/internal/windows"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// Nemesis injects the faults of one run.
type Nemesis struct {
	// Disaster is nil until a plan.LostMajority has struck.
	Disaster *disaster.Disaster

	run       *testbed.Run
	cluster   *cluster.Cluster
	clients   *clients.Clients
	adversary *adversary.Adversary

	targets     targets
	moments     moments
	aims        aims
	ambush      ambush
	bouncer     bouncer
	damage      damage
	network     network
	admin       administration
	operator    *operator.Operator
	quotas      *quotas.Quotas
	racks       *racks.Judge
	seconds     secondClusters
	kafkaAdmins []*kafkaclient.Admin
	// unplanned counts the calls of Inject.
	unplanned int
	// latest has the latest attempt at each fault, by its index in the plan.
	latest map[int]*injection
	// begun has the indexes of the faults whose time has come.
	begun map[int]bool
}

// New makes a nemesis that has not injected anything yet.
func New(run *testbed.Run, c *cluster.Cluster, all *clients.Clients, a *adversary.Adversary) *Nemesis {
	n := &Nemesis{run: run, cluster: c, clients: all, adversary: a, latest: make(map[int]*injection), begun: make(map[int]bool)}
	n.targets = targets{run: run, cluster: c}
	n.moments = moments{run: run, cluster: c, inject: n.inject}
	n.aims = aims{run: run, cluster: c, clients: all, inject: n.inject, waiting: make(map[event][]*injection)}
	n.ambush = ambush{Nemesis: n, queues: make(map[string][]*injection)}
	if slices.ContainsFunc(run.Plan.Faults, func(f plan.Fault) bool { return f.Moment == plan.Waiting }) {
		n.ambush.watch = windows.New(run, c)
	}
	n.bouncer = bouncer{run: run, cluster: c}
	if slices.ContainsFunc(run.Plan.Faults, func(f plan.Fault) bool { return f.Kind == plan.BounceLeader }) {
		n.bouncer.headers = make(map[[2]env.Endpoint]*api.PeerBatch)
	}
	n.damage = damage{run: run, cluster: c}
	n.network = network{run: run, cluster: c, clients: all}
	n.admin = administration{run: run, cluster: c, admin: all.Admin}
	n.operator = operator.New(run, c, all.Admin)
	n.quotas = quotas.New(run, c, all.Admin)
	n.racks = racks.New(run, c, all.Admin)
	n.seconds = secondClusters{run: run, cluster: c, clients: all}
	all.Homes.OnStart = n.seconds.onClientStart
	return n
}

// Schedule injects every fault of the plan at its time.
func (n *Nemesis) Schedule() {
	for i := range n.run.Plan.Faults {
		if f := &n.run.Plan.Faults[i]; !n.begun[i] && f.Moment != plan.Recovering {
			n.run.World.Agenda.At(n.run.At(f.At), func() { n.begin(&injection{run: n.run, index: i, fault: f}) })
		}
	}
}

// Inject injects a fault that is not in the plan, now.
func (n *Nemesis) Inject(f *plan.Fault) {
	n.begin(&injection{run: n.run, index: len(n.run.Plan.Faults) + n.unplanned, fault: f})
	n.unplanned++
}

// Heal ends the faults of the network, and drops the faults that still wait for their triggering
// event.
func (n *Nemesis) Heal() {
	n.moments.waiting, n.aims.waiting, n.aims.raftWaiters = nil, nil, 0
	n.ambush.watch, n.bouncer.headers = nil, nil
	for i := range len(n.run.Plan.Faults) + n.unplanned {
		n.run.World.HealFault(i)
	}
}

// begin is called at the planned time of a fault.
func (n *Nemesis) begin(i *injection) {
	n.begun[i.index] = true
	switch {
	case n.run.Healed():
	case i.fault.Moment == plan.AtOnce:
		n.inject(i)
	case i.fault.Moment == plan.Waiting:
		n.ambush.await(i)
	case i.fault.Moment.Aimed():
		i.group = n.targets.group(i.fault.Target)
		n.aims.await(i)
	default:
		i.node, i.group = n.targets.choose(i.fault)
		n.moments.await(i)
	}
}

// inject tries to inject a fault. If this is not possible, for example because no node is up, the
// fault is not counted.
func (n *Nemesis) inject(i *injection) {
	if until := i.fault.Until; until > 0 && n.run.World.Agenda.Now() > n.run.At(until) {
		return
	}
	if i.node == nil {
		i.node, i.group = n.targets.choose(i.fault)
	}
	n.latest[i.index] = i
	i.fired = false
	if n.injectKind(i) {
		n.noteFired(i)
	}
}

func (n *Nemesis) noteFired(i *injection) {
	i.fired = true
	n.run.Counts.Faults[string(i.fault.Kind)]++
	n.racks.Fired(i.fault)
}

// injectKind carries a fault out, and reports whether that was possible.
func (n *Nemesis) injectKind(i *injection) bool {
	if n.run.Plan.Strict && i.fault.Client > 0 && i.fault.Client >= len(n.clients.All) {
		return false // the clients of a pipeline are gone after a lost majority
	}
	if faultkind.Of(i.fault.Kind).Hits == faultkind.Topic {
		return n.admin.changeTopic(i.fault)
	}
	switch f := i.fault; f.Kind {
	case plan.Join:
		return n.admin.join(i)
	case plan.Demote:
		return n.admin.demote(i)
	case plan.Elect:
		return n.admin.elect(f)
	case plan.BounceLeader:
		return n.bouncer.bounce(i)
	case plan.Move, plan.AddReplica, plan.DropReplica, plan.RenewReplica, plan.CancelMove:
		return n.admin.changeReplicas(f)
	case plan.ClusterConfig:
		return n.admin.changeSettings(f)
	case plan.Reassign:
		return n.admin.reassign(f)
	case plan.Quota:
		return n.quotas.Set(f)
	case plan.KafkaAdmin, plan.Restore, plan.PauseCommits, plan.DropTopic, plan.Permit, plan.SetOffsets:
		return n.startTool(f)
	case plan.AbortTransactions, plan.DeleteGroup:
		return n.clients.Pipeline.Interfere(f)
	case plan.LateRequests:
		return n.adversary.RepeatRequests(f)
	case plan.Rebalance:
		return n.racks.Rebalance(f)
	case plan.RackLoss:
		return n.loseRack(i)
	case plan.SlowSyncs, plan.SlowReads:
		return n.delayDisks(i)
	case plan.CrashAll:
		return n.crashAll(i)
	case plan.RollingRestart:
		return n.rollingRestart(i)
	case plan.Upgrade:
		return n.upgrade(i)
	case plan.CrashClient, plan.PauseClient, plan.ClientClock:
		return n.injectIntoClient(i)
	case plan.BitFlip, plan.BadSector:
		return n.damage.damageSegments(i)
	case plan.LostSegment:
		return n.damage.loseSegments(i)
	case plan.Malformed:
		return n.sendMalformed(i)
	case plan.RogueProducer:
		return n.adversary.StartProducer(f)
	case plan.RogueMember:
		return n.adversary.StartMember(f)
	case plan.LostDisk, plan.LostVolume, plan.SecondCluster, plan.JournalRot, plan.LostJournal, plan.Leave:
		return n.removeNode(i)
	case plan.OldDisk:
		n.takeSnapshot(i)
		return false
	case plan.Readdress:
		return n.readdress(i)
	case plan.OldImage:
		return n.Disaster.Revive(f) || n.reviveNode(f)
	case plan.LostMajority:
		return n.loseMajority(i)
	case plan.Weather, plan.Isolate, plan.CutOff, plan.OneWay, plan.CutPair, plan.Flap, plan.CutClients, plan.CutClient,
		plan.Bridge, plan.Ring:
		return n.network.disturb(i)
	default:
		return n.injectIntoNode(i)
	}
}

func (n *Nemesis) startTool(f *plan.Fault) bool {
	switch f.Kind {
	case plan.Permit:
		return n.operator.Permit(f)
	case plan.SetOffsets:
		return n.operator.SetOffsets(f)
	case plan.DropTopic:
		return n.admin.dropTopic(f)
	case plan.Restore:
		return backups.Restore(n.run, n.clients.Admin, f)
	case plan.PauseCommits:
		return backups.PauseCommits(n.run, n.clients.Admin, f)
	}
	a := kafkaclient.StartAdmin(n.run, n.cluster, f)
	if a != nil {
		n.kafkaAdmins = append(n.kafkaAdmins, a)
	}
	return a != nil
}

func (n *Nemesis) sendMalformed(i *injection) bool {
	if i.node == nil || !i.node.Host.Up() {
		return false
	}
	n.adversary.SendMalformed(i.node.Host.Name, i.fault)
	return true
}

// AccessLost: a user or an ACL differs from the acknowledged state.
const AccessLost = operator.AccessLost

// CheckPermissions fails the run if users, ACLs, or the offsets that an operator has set differ from
// the acknowledged changes.
func (n *Nemesis) CheckPermissions() {
	n.operator.CheckEnd()
	for _, a := range n.kafkaAdmins {
		a.CheckEnd()
	}
}

// Traced is called with each trace event of a node.
func (n *Nemesis) Traced(node *cluster.Node, e trace.Event) {
	n.aims.traced(node.Host.Name, e)
	if w := n.ambush.watch; w != nil {
		w.Traced(node, e)
	}
	switch e.Name {
	case testbed.CopyBegun:
		n.moments.copyBegun(node)
	case testbed.DamageFound:
		n.moments.damageFound()
	}
}

// Assigned is called when a member of the consumer group begins to read a partition.
func (n *Nemesis) Assigned(c *clients.Client) { n.moments.assigned(c, slices.Index(n.clients.All, c)) }

// Started is called when a host starts a process.
func (n *Nemesis) Started(host env.Endpoint) { n.aims.started(host) }

// Called is called with each operation that a host requests from its disk.
func (n *Nemesis) Called(host env.Endpoint, op disk.Operation) {
	n.aims.called(host, op)
	if op.Kind == disk.Sync {
		n.moments.synced(host)
	}
}

// Sent is called with each message.
func (n *Nemesis) Sent(from, to env.Endpoint, m *api.Message) {
	n.quotas.Sent(from, to, m)
	n.seconds.onSent(from, to, m)
	n.aims.sent(from, to, m)
	if p := m.GetPeer(); p != nil {
		n.moments.peerSent(from, p)
		n.bouncer.peerSent(from, to, p)
	}
}

// Delivered is called with each frame that reaches a host.
func (n *Nemesis) Delivered(from, to env.Endpoint, frame []byte) {
	n.seconds.onDelivered(from, to, frame)
}

// LiftQuotas removes the quotas of faults that are over. Call it regularly.
func (n *Nemesis) LiftQuotas() { n.quotas.Lift() }

// RunCrowd carries out Plan.Crowd.
func (n *Nemesis) RunCrowd() { n.quotas.RunCrowd() }

// CutOff is called when a cut in the network drops a message or breaks a connection.
func (n *Nemesis) CutOff() { n.network.countCuts() }

// injection is a fault whose planned time has come, with the chosen target.
type injection struct {
	run *testbed.Run
	// index is the fault's index in the plan. The simulated network knows the fault by this number.
	index int
	fault *plan.Fault
	// node is the target, nil if none is chosen yet.
	node *cluster.Node
	// client is the client that the fault hits; nil stands for the one that the plan names.
	client *clients.Client
	group  api.GroupID
	// term is the group's raft term when the fault began to wait for its triggering event. A higher
	// term shows that a new leader was elected.
	term      api.Term
	triggered bool
	// fired: the fault was carried out.
	fired bool
	// refusal is why the cluster could not have recovered from the fault, or nil.
	refusal error
	// seen counts the occurrences of the event at which the fault is aimed.
	seen int
}

// endLater ends a fault when its length has passed, unless the run's fault phase is over by then.
func (i *injection) endLater(end func()) {
	f, target := i.fault, ""
	if i.node != nil {
		target = string(i.node.Host.Name)
	}
	i.run.After(f, 1, 1, func() {
		i.run.LogFault(f, target, histories.End)
		end()
	})
}
