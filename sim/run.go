// Package sim runs a whole cluster and its clients from a plan, in one process and under virtual
// time. It gives a verdict on the run: the oracles look at the state of the nodes, and the checker
// at the clients' history.
//
// A run has two phases. In the first, faults happen. Then everything heals. Within a time limit the
// cluster must have recovered, every operation must be answered, and every acknowledged record must
// be there. The same plan gives the same run, bit for bit, in any process.
//
// Package sim owns the order of the phases and their time limits. What happens in the phases
// belongs to its subpackages. Runs share nothing, so tests may call Run in parallel.
package sim

import (
	"fmt"
	"io"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/adversary"
	"github.com/reprise-mq/reprise/sim/clients"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/convergence"
	"github.com/reprise-mq/reprise/sim/internal/availability"
	"github.com/reprise-mq/reprise/sim/internal/disaster"
	"github.com/reprise-mq/reprise/sim/internal/duties"
	"github.com/reprise-mq/reprise/sim/internal/overload"
	"github.com/reprise-mq/reprise/sim/internal/program"
	"github.com/reprise-mq/reprise/sim/internal/takeover"
	"github.com/reprise-mq/reprise/sim/nemesis"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/tracehash"
	"github.com/reprise-mq/reprise/sim/world"
)

// Options of a run. They change no event of the run, only its length and its output.
type Options struct {
	// Text receives the trace as lines; nil for none.
	Text io.Writer
	// BlackBox: the verdict depends only on the clients' history. Findings of an oracle and a late
	// recovery do not end the run. But the run still ends if a process panics, or if the cluster
	// never becomes ready.
	BlackBox bool
	// Received: the result has a digest of what nodes and clients received.
	Received bool
	// Record: Result.Recording holds every event, for tools that display the run.
	Record bool
	// Until stops the run this long after the cluster is ready; 0 lets it finish. Events within the
	// microsecond that begins at Until still happen. Result.Nodes then says what each node was
	// doing. If the cluster never becomes ready, Until counts from the start.
	Until env.Time
	// Traced is called with each trace event of a node, and with the time; nil for none.
	Traced func(at env.Time, host string, e trace.Event)
}

// run is one run under way.
type run struct {
	*testbed.Run
	asked       Options
	cluster     *cluster.Cluster
	clients     *clients.Clients
	adversary   *adversary.Adversary
	nemesis     *nemesis.Nemesis
	convergence *convergence.Check
	// availability judges how long groups and clients wait.
	availability *availability.Judge
	// duties is nil if the run does not judge them.
	duties *duties.Judge
	// overload is nil unless the plan has one.
	overload *overload.Judge
	// election is the latest trace event in which a node became a leader.
	election trace.Event
	// elected is the node that reported that event.
	elected env.Endpoint
	// leaders has the latest leader of each raft group.
	leaders map[api.GroupID]*cluster.Node
	// leaderChanges becomes Result.LeaderChanges.
	leaderChanges []histories.Index
	// program is nil unless a user's program takes the place of the workload.
	program program.Program
	// drill is nil until losePartitions or recoverUnderLoad.
	drill *takeover.Drill
	// producers and former matter only after a lost majority.
	producers disaster.Producers
	former    former
}

// Run runs a plan to its end or to the first failure. An invalid plan fails at once, as InvalidPlan.
func Run(p *plan.Plan, o Options) *Result {
	if err := p.Check(); err != nil {
		return refusal(p.Seed, err)
	}
	stopsBeforeReady := o.Until > 0 && !becomesReady(p, o.BlackBox)
	d := tracehash.New(o.Text)
	r := &run{asked: o}
	w := world.New(p.Seed, p.Config.Network, d, watcher{r})
	r.setUp(p, w, o)
	r.watchDuties()
	if stopsBeforeReady {
		r.stopAt(o.Until)
	}
	for _, phase := range []func(){
		r.foundCluster, r.injectFaults, r.recoverCluster, r.heal, r.awaitDemotions, r.awaitBalance, r.awaitAlarmsEnd, r.endRetention,
		r.blackout, r.readAll, r.readInherited, r.shareQuota, r.lastRestart, r.losePartitions,
	} {
		if phase(); r.Over() {
			break
		}
	}
	result := r.conclude()
	if o.Until > 0 {
		result.Nodes = r.nodeStates()
	}
	if err := d.Close(); err != nil {
		result.Reasons = append(result.Reasons, fmt.Sprintf("the trace could not be written: %v", err))
	}
	return result
}

// setUp makes the parts of the run. None of them has started anything yet.
func (r *run) setUp(p *plan.Plan, w *world.World, o Options) {
	r.Run = testbed.New(p, w, oracle.New(view{r}))
	r.BlackBox = o.BlackBox || p.LyingDisks
	r.Measure = r.measure
	r.leaders = make(map[api.GroupID]*cluster.Node)
	r.Oracle.FoundedWith(p.Config.SegmentBytes)
	w.Failed = func(h *world.Host, what string) {
		r.FailAbout(testbed.Panicked, oracle.About().On(h.Name), "%s: %s", h.Name, what)
	}
	if r.BlackBox || p.Unrestricted {
		r.Oracle.ContinueAfterViolation()
	}
	if o.Received {
		r.DigestReceived()
	}
	if o.Record {
		r.Recording = recording.New(w.Agenda.Now, testbed.NewCodecs(), r.topicName)
	}
	admin := clients.NewAdmin(r.Run)
	r.cluster = cluster.New(r.Run, admin, r.traced)
	r.convergence = convergence.New(r.Run, r.cluster)
	r.overload = overload.New(r.Run)
	r.setUpClients(admin)
}

// setUpClients makes the clients, and the parts of the run that know them.
func (r *run) setUpClients(admin *clients.Admin) {
	r.clients = clients.New(r.Run, r.cluster, admin)
	r.adversary = adversary.New(r.Run, r.clients.Group)
	r.nemesis = nemesis.New(r.Run, r.cluster, r.clients, r.adversary)
	r.availability = availability.New(r.Run, r.cluster, r.clients)
	r.clients.Assigned = r.nemesis.Assigned
	if r.clients.Group != nil {
		r.Observe = r.clients.Group.Observe
	}
}

// foundingLimit is the time within which a new cluster must be ready.
const foundingLimit = 30 * env.Second

// bootNodes starts the nodes, and waits until they have joined.
func (r *run) bootNodes() {
	for range r.Plan.Nodes {
		r.cluster.Add().Boot()
	}
	r.clients.StartAdmin()
	if !r.Until(foundingLimit, r.cluster.Joined) {
		r.failFounding("a new cluster of " + nodeCount(r.Plan.Nodes))
	}
}

// bootInTurn is bootNodes for nodes that start one after another. It calls first when the first node has started.
func (r *run) bootInTurn(first func()) {
	r.cluster.Add().Boot()
	r.clients.StartAdmin()
	first()
	for range r.Plan.Nodes - 1 {
		r.Until(env.Time(r.Plan.Config.StartGap)*env.Millisecond, func() bool { return false })
		r.cluster.Add().Boot()
	}
	if !r.Until(foundingLimit, r.cluster.Joined) && !r.Over() {
		r.failFounding("a new cluster of " + nodeCount(r.Plan.Nodes))
	}
	r.clients.Admin.LearnNodes()
}

// checkFirstTopics fails the run if a topic has kept fewer replicas because it was created early. The cluster must
// have converged.
func (r *run) checkFirstTopics() {
	want := r.Plan.ReplicationFactor()
	for _, name := range r.Plan.Topics() {
		p := r.Partition(plan.Target{Topic: name})
		if p != nil && len(p.Wanted()) < want {
			r.FailAbout(oracle.ConfigLost, oracle.About(oracle.Replicas).In(p.Group),
				"topic %s was created before all %d nodes had joined, and keeps %d of its %d replicas", name, r.Plan.Nodes, len(p.Wanted()), want)
			return
		}
	}
}

// foundCluster creates the cluster: the nodes, and then or meanwhile the shared topic.
func (r *run) foundCluster() {
	created := false
	create := func() { r.clients.Admin.CreateTopic(func() { created = true }) }
	if r.Plan.StartsInTurn() {
		r.bootInTurn(create)
	} else {
		r.bootNodes()
	}
	if r.Over() {
		return
	}
	// A node that has only just joined gets no replicas, and an overload's capacity counts all nodes.
	if r.Plan.Overload.Used() && !r.Until(foundingLimit, r.convergence.Converged) {
		r.failFounding("the meta group")
		return
	}
	if !r.Plan.StartsInTurn() {
		create()
	}
	if !r.Until(foundingLimit, func() bool { return created && r.convergence.Converged() }) {
		r.failFounding("topic " + r.Plan.Workload.Topic)
		return
	}
	if r.Plan.StartsInTurn() {
		r.checkFirstTopics()
	}
	if r.Over() {
		return
	}
	r.clients.Add()
	r.BeginFaults()
	r.LogEvent("", "the cluster of %s is ready", nodeCount(r.Plan.Nodes))
	if r.asked.Until > 0 {
		r.stopAt(r.ReadyAt() + r.asked.Until)
	}
}

// failFounding fails the run because something is not ready within foundingLimit.
func (r *run) failFounding(what string) {
	why := r.missing()
	why.About.Aspects = slices.Insert(why.About.Aspects, 0, oracle.Founding)
	r.FailUnmet(testbed.Stuck, why, "%s is not ready after %d s", what, foundingLimit/env.Second)
}

// stopAt ends the run after the microsecond that begins at the given time.
func (r *run) stopAt(last env.Time) {
	r.World.Agenda.At(last, Moment)
	r.StopAt = last + env.Microsecond - 1
}

// becomesReady founds the plan's cluster in a run of its own, and reports whether that succeeds.
func becomesReady(p *plan.Plan, blackBox bool) bool {
	r := &run{}
	w := world.New(p.Seed, p.Config.Network, tracehash.New(nil), watcher{r})
	r.setUp(p, w, Options{BlackBox: blackBox})
	r.foundCluster()
	return r.Ready()
}

func nodeCount(n int) string {
	if n == 1 {
		return "1 node"
	}
	return fmt.Sprint(n, " nodes")
}

// injectFaults runs the phase in which clients work and faults happen.
func (r *run) injectFaults() {
	r.noteRetention()
	r.nemesis.Schedule()
	r.overload.Start(r.cluster)
	r.clients.Start()
	r.inspectRegularly()
	r.availability.Watch()
	end := r.World.Agenda.Now() + env.Time(r.Plan.Safety)*env.Millisecond
	r.recoverUnderLoad()
	r.Until(max(0, end-r.World.Agenda.Now()), func() bool { return r.nemesis.Disaster != nil })
}

func (r *run) noteRetention() {
	for _, topic := range r.Plan.RetainingTopics() {
		r.Recorder.Note(r.Now(), histories.Note{Op: histories.Retention, Topic: topic})
	}
}

// inspectRegularly compares every node's state in memory with the oracle's logs, once per second of
// virtual time.
func (r *run) inspectRegularly() {
	r.cluster.Inspect()
	r.nemesis.LiftQuotas()
	if r.Healed() && !r.Plan.Unrestricted {
		r.convergence.Look()
	}
	r.World.Agenda.After(env.Second, r.inspectRegularly)
}

// missing describes what the run still waits for, the deepest cause first.
func (r *run) missing() testbed.Unmet {
	nodes, clients := r.convergence.Explain(), r.clients.Missing()
	if nodes.Exists() {
		return nodes.WithSymptom(clients)
	}
	return r.convergence.AtNodes(clients.Or(r.clients.Unanswered()))
}
