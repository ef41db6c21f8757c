// Package duties judges that nodes do the work whose absence breaks no invariant: they wake long polls, enforce
// timeouts, release waiters, bound what is unsynced, send readers to followers, let idle groups quiesce, come to
// rest, hand over at a shutdown, keep background work to its budget, and report trouble. docs/design/judges.md
// lists the promises.
//
// The judge stands beside each broker process, sees what it receives and sends, and counts time in its ticks.
// So pauses and wrong clocks need no exception. It sends nothing, and changes no run.
package duties

import (
	"fmt"
	"strings"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// Judge watches the brokers of a run.
type Judge struct {
	run       *testbed.Run
	limits    *limits.Node
	calmSince func(env.Time) bool
	// processes has the latest process of each node that has served.
	processes map[api.NodeID]*process
	ids       map[env.Endpoint]api.NodeID
	// refusals has the readers that any follower has turned away. A leader then keeps the partition's
	// readers for a while, so one spell rarely sees enough refusals.
	refusals streak
	// brokenAt is when a node has last started, or has lost its link to another. askedAt is when a client has last
	// asked for a change of the cluster.
	brokenAt, askedAt env.Time
	unrest            map[api.GroupID]*unrest
	// slowDiskUntil is how long nodes may still take a disk for slow.
	slowDiskUntil env.Time
	// longestRebalance is the longest timeout in any classic join.
	longestRebalance env.Time
}

// New returns a judge. calmSince reports whether all running nodes have been healthy and well connected since some time.
func New(run *testbed.Run, calmSince func(env.Time) bool) *Judge {
	return &Judge{
		run: run, limits: run.NodeLimits(), calmSince: calmSince,
		processes: make(map[api.NodeID]*process), ids: make(map[env.Endpoint]api.NodeID), unrest: make(map[api.GroupID]*unrest),
	}
}

// ticks is a time, or a duration, by the clock of one process.
type ticks int

// lookEvery is the time between two looks at a process.
const lookEvery ticks = 2

// process implements cluster.Watcher.
type process struct {
	*Judge
	node   *cluster.Node
	broker *broker.Node
	config broker.Config
	id     api.NodeID

	now, looked ticks
	nextTick    env.Time
	// lastLook and lookBefore are by the world's clock.
	lastLook, lookBefore env.Time
	// replicas are as of the last look.
	replicas map[api.GroupID]replica
	spells
	peers
	polls
	contacts
	background
	waiters
	news
	lease     lease
	witnessed witnessed
	// shunnedUntil is the end of the time in which readers may be kept off its slow disk.
	shunnedUntil ticks
	// hungUntil is the end of the time in which it may turn readers away, because a read of its disk has hung.
	hungUntil ticks
	// forgivenBytes is the least that the process has held unsynced since a link last broke. A leader forgets what
	// was under way on such a link, and may then send another window.
	forgivenBytes int
	// alarmed has the alarms that the process has raised.
	alarmed map[string]bool
}

// Watch returns the watcher of a node's broker, which has just been created.
func (j *Judge) Watch(n *cluster.Node, config broker.Config) cluster.Watcher {
	j.brokenAt = j.run.World.Agenda.Now()
	p := &process{
		Judge: j, node: n, broker: n.Broker(), config: config, nextTick: n.Host.Now() + config.Tick,
		replicas: make(map[api.GroupID]replica), alarmed: make(map[string]bool),
		spells: newSpells(), peers: newPeers(), polls: newPolls(), contacts: newContacts(), waiters: newWaiters(), news: newNews(),
		witnessed: newWitnessed(),
	}
	n.Host.Disk.WatchPieces(p.pieceBegins)
	return p
}

// Received implements cluster.Watcher.
func (p *process) Received(from env.Endpoint, m *api.Message) {
	p.fetching = m.GetRequest().GetFetch() != nil
	p.plainLoads = p.node.Host.Disk.PlainLoads()
	if !isClient(from) {
		p.heardAt[from] = p.node.Host.Now()
	}
	if q := m.GetRequest(); q != nil {
		key := testbed.RequestKey{Client: from, ID: q.Id}
		p.beginPoll(key, q)
		p.beginContact(key, q)
		p.beginWait(key, q)
		p.noteCause(from, q)
		p.beginRead(key, q)
	} else if in := batchOf(m); in != nil && m.GetDetour().GetTo() == "" {
		p.receivedBatch(in)
		p.noteLeaseAnswers(in)
		p.noteAnswer(in, m.GetDetour() == nil)
	}
}

// Sent implements cluster.Watcher.
func (p *process) Sent(to env.Endpoint, m *api.Message) {
	if d := m.GetDetour(); d.GetTo() != "" && d.GetMessage().GetResponse() != nil {
		to, m = env.Endpoint(d.GetTo()), d.GetMessage()
	}
	if r := m.GetResponse(); r != nil {
		key := testbed.RequestKey{Client: to, ID: r.Id}
		p.endWait(key)
		p.endPoll(key, r)
		p.endContact(key, r)
		p.endRead(key, r)
		p.checkDown(r.GetMetadata())
		p.checkLease(r)
	} else if out := batchOf(m); out != nil && m.GetDetour().GetFrom() == "" {
		p.sentBatch(out)
		p.noteLeaseQuestions(out)
		p.checkCounters(out)
	}
}

// Lost implements cluster.Watcher.
func (p *process) Lost(peer env.Endpoint) {
	if isClient(peer) {
		p.noteGone(peer)
	} else {
		p.brokenAt = p.run.World.Agenda.Now()
	}
}

// isClient tells the connection of a client, such as c1#7, from the address of a node.
func isClient(peer env.Endpoint) bool { return strings.Contains(string(peer), "#") }

// Woke implements cluster.Watcher. A node does not make up for the ticks that it has missed.
func (p *process) Woke() {
	if now := p.node.Host.Now(); now >= p.nextTick {
		p.now, p.nextTick = p.now+1, now+p.config.Tick
	}
	p.noteHungRead()
}

// Flushed implements cluster.Watcher.
func (p *process) Flushed() {
	if p.node.Stopping() && p.broker.Done() && p.isJudged() {
		p.checkShutdown()
	}
	if p.now < p.looked+lookEvery {
		return
	}
	p.looked, p.lastLook, p.lookBefore = p.now, p.run.World.Agenda.Now(), p.lastLook
	p.spells.allow(ticks(p.run.Allow(0, graceSyncs) / p.config.Tick))
	if p.spells.turn(); !p.isJudged() {
		return
	}
	_, p.id = p.broker.Identity()
	p.processes[p.id], p.ids[p.node.Host.Name] = p, p.id
	p.noteWorseDisk()
	p.noteSlowDisk()
	for _, r := range p.readReplicas() {
		p.checkAlarm(r)
		p.checkUnrest(r)
		if partition := p.run.Oracle.Meta().PartitionOf(r.Group); p.noteReign(r) && partition != nil {
			p.checkTimeouts(r, partition)
			p.checkFollowers(r, partition)
		}
	}
	p.checkPolls()
	p.checkWaiters()
	p.checkUnsynced()
	p.checkSaved()
	if p.metaLeader() != nil {
		p.holds(followsMeta)
	}
	p.noteSilence()
	p.checkLag()
}

// calm covers the time between the looks, too, because a process has none while it is paused.
func (p *process) calm() bool { return p.calmSince(p.lookBefore) }

// isJudged reports whether the process serves the cluster whose logs the oracle follows.
func (p *process) isJudged() bool {
	name, _ := p.broker.Identity()
	return p.run.Ready() && p.broker.Serves() && p.broker.Failed() == nil && name == p.run.Oracle.Meta().Cluster()
}

// running returns the process of a node, or nil if that is down or shuts down.
func (j *Judge) running(id api.NodeID) *process {
	if p := j.processes[id]; p != nil && p.node.Broker() == p.broker && !p.node.Stopping() {
		return p
	}
	return nil
}

// leaderOf is running for the node that has last led a group.
func (j *Judge) leaderOf(id api.GroupID) *process {
	host, _, _ := j.run.Oracle.Leader(id)
	return j.running(j.ids[host])
}

// lowers reports whether the plan lowers a limit of the nodes.
func (j *Judge) lowers(limit string) bool { return j.run.Plan.Thresholds["node."+limit] > 0 }

func (p *process) fail(name oracle.Name, about oracle.Subject, format string, args ...any) {
	p.run.FailAbout(name, about.On(p.node.Host.Name), "%s %s", p.node.Host.Name, fmt.Sprintf(format, args...))
}
