// Package availability judges time while faults last. While a majority of a raft group's voters is
// healthy and connected, the group must get a leader within a bound. If that holds for the meta group,
// too, a client that reaches these nodes must get its answer within a bound. docs/reference/guarantees.md gives
// the bounds and their reasons. Slow disks let the bounds grow, and have rules of their own for who leads.
//
// The judge reads the state of the world's machines, disks and links, and knows no kind of fault. It
// judges the workload's own operations and sends nothing, so it changes no run and wakes no group.
// Of Kafka's clients it judges the console's probes. The others' requests also wait for other partitions.
// In a plan with few troubles beside dead links, it judges all clients. In any plan it judges the nodes' detours.
package availability

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/clients"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/internal/kafkaclient"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
)

// Names of the failures that the judge finds.
const (
	// Leaderless: a group with a healthy majority did not replace its leader within the bound.
	Leaderless oracle.Name = "leaderless"
	// Unavailable: a client that reached a healthy majority got no answer within the bound.
	Unavailable oracle.Name = "unavailable"
)

const (
	// lookEvery is the time between two looks at the world.
	lookEvery = 50 * env.Millisecond
	// searchTime is how long a client may take to find a leader that is there.
	searchTime = env.Second
	// detourTime is what a Kafka client may lose at a node that cannot serve it: two request timeouts.
	detourTime = 2 * kafkaclient.ConsoleTimeout
	// clientSyncs is what a client may need beside a failover: it gets a producer id, and learns to wait longer.
	clientSyncs = 10
	// turnSyncs is what a request may lose each time that others are served before it.
	turnSyncs = 4
	// shortestTick is the least that a tick counts for, because shorter ones make no message faster.
	shortestTick = 50 * env.Millisecond
)

// Judge holds the waits of groups and clients against their bounds.
type Judge struct {
	run     *testbed.Run
	cluster *cluster.Cluster
	clients *clients.Clients
	health  health
	wire    wire
	link    linkJudge
	disks   diskJudge
	routes  routeJudge
	// calmFrom is the time of the first look of the present calm, or 0.
	calmFrom env.Time
	// tick is the longest tick of a node. It is stretched as much as the election timeout is.
	tick env.Time
	// fetchWait is the longest time for which a fetch of the plan asks to wait for records.
	fetchWait env.Time
	// vacancies has the groups whose last leader cannot lead any more.
	vacancies map[api.GroupID]*vacancy
	voters    map[replica]*voter
	copies    copies
	witnesses witnesses
	// told has, by client, the nodes that answers with metadata have named.
	told map[string]nodeSet
	// throttled has, by client, the end of the pauses that quotas have asked for. Package quotas judges these.
	throttled map[string]env.Time
	// requests are the operations under way, oldest first. read is the number of events of the history
	// that the judge has seen.
	requests []*request
	read     int
}

// wait is a time in which the world has not changed, and has given no excuse.
type wait struct {
	since env.Time
	// bound is the highest bound in that time. It does not fall when a stalled leader is replaced.
	bound env.Time
	// clique has the nodes that could serve.
	clique nodeSet
}

// vacancy is the wait of a group whose leader cannot lead any more.
type vacancy struct {
	wait
	// term and committed are the group's when the wait began.
	term      api.Term
	committed api.Index
}

// request is a client's operation on a partition, or on the coordinator of a consumer group.
type request struct {
	wait
	host    *world.Host
	kafka   bool
	client  machine
	process histories.Process
	event   histories.Index
	call    *histories.Call
	began   env.Time
	// committed is the sum of the commit indexes of its group and of meta, at the last look.
	committed api.Index
	// queued is the time that it may have lost behind others, because disks are slow.
	queued env.Time
}

// New returns a judge that has not begun to look.
func New(run *testbed.Run, c *cluster.Cluster, all *clients.Clients) *Judge {
	j := &Judge{
		run: run, cluster: c, clients: all, wire: newWire(), copies: newCopies(), tick: shortestTick,
		vacancies: make(map[api.GroupID]*vacancy), voters: make(map[replica]*voter), told: make(map[string]nodeSet),
		throttled: make(map[string]env.Time),
	}
	j.link = linkJudge{Judge: j, applies: run.Plan.HasOnlyDeadLinksAndOutages(), inVain: make(map[effort]env.Time)}
	j.disks = diskJudge{Judge: j, seats: make(map[api.GroupID]*seat), troubled: run.Plan.Overload.Used()}
	j.routes = newRouteJudge(j)
	j.witnesses.contacts = make(map[env.Endpoint]contact)
	for i := range run.Plan.Operations {
		j.fetchWait = max(j.fetchWait, env.Time(run.Plan.Operations[i].Wait)*env.Millisecond)
	}
	return j
}

// Watch looks at the world now, and regularly from now on.
func (j *Judge) Watch() {
	nodes := j.cluster.Nodes
	if j.run.Plan.Unrestricted || len(nodes) > maxNodes {
		return
	}
	for _, n := range nodes[len(j.health.nodes):] {
		j.tick = max(j.tick, stretchedTick(n.Config()))
	}
	if j.health.update(j.run.World, nodes); j.health.changed == j.now() {
		clear(j.copies.asks)
	}
	j.lookForWitnesses()
	if !slices.Contains(j.health.cliques, j.health.up()) {
		j.run.Oracle.Disturbed()
		j.calmFrom = 0
	} else if j.calmFrom == 0 {
		j.calmFrom = j.now()
	}
	if j.run.Allow(0, 1) > 0 {
		j.run.Oracle.Disturbed() // entries wait in queues of any length, and know nothing of what expires meanwhile
	}
	groups := []api.GroupID{api.MetaGroup}
	for _, t := range j.run.Oracle.Meta().Topics() {
		for _, p := range t.Partitions {
			groups = append(groups, p.Group)
		}
	}
	for _, id := range groups {
		j.judgeGroup(id)
	}
	if j.run.Plan.DiskDelay() > 0 {
		j.disks.look(groups)
	}
	for _, r := range j.requests {
		j.judgeRequest(r)
	}
	j.link.look()
	j.routes.look()
	j.run.World.Agenda.After(lookEvery, j.Watch)
}

// stretchedTick returns what a tick of a bound counts for at a node. Its longest election timeout is twice ElectionTicks.
func stretchedTick(c broker.Config) env.Time {
	return max(c.Tick, shortestTick) * env.Time(max(2*c.ElectionTicks, roundTicks)) / roundTicks
}

// Sent is called with each message. number is the one that Delivered gets.
func (j *Judge) Sent(from, to env.Endpoint, m *api.Message, number uint64) {
	j.notePiece(from, to, m)
	const longestPause = 5 * env.Second // after this time, a client that is still held back is told so again
	if pause := min(env.Time(m.GetResponse().GetThrottleMs())*env.Millisecond, longestPause); pause > 0 {
		j.throttled[recording.Name(to)] = max(j.throttled[recording.Name(to)], j.now()+pause+lookEvery)
	}
	for _, n := range m.GetResponse().GetMetadata().GetNodes() {
		if i := j.health.index(env.Endpoint(n.GetAddress())); i >= 0 {
			j.told[recording.Name(to)] |= 1 << i
		}
	}
	for _, packed := range m.GetPeer().GetRaft() {
		id, message := api.GroupID(packed.GetGroup()), decodeWatched(packed.GetMessage())
		if message == nil {
			continue
		}
		sender, receiver := j.health.index(from), j.health.index(to)
		if message.GetType() == raftpb.MsgSnap {
			if j.run.Oracle.HasHost(to) {
				j.noteOffer(replica{id, to}, api.Index(message.GetSnapshot().GetMetadata().GetIndex()))
			}
		} else if sender >= 0 && (j.health.nodes[sender].good & j.health.running()).has(receiver) {
			j.wire.noteBallot(id, message, ballot{at: j.now(), batch: number})
		}
	}
}

// Delivered is called with each message that reaches a host.
func (j *Judge) Delivered(number uint64) {
	delete(j.wire.undelivered, number)
	j.routes.delivered(number)
}

// Returned is called when a process has handled an event. The operations that the history has got
// meanwhile are those of this process.
func (j *Judge) Returned(host env.Endpoint) {
	for events := j.run.Recorded.Events; j.read < len(events); j.read++ {
		j.link.note(host, &events[j.read])
		switch e := &events[j.read]; e.Kind {
		case histories.Noted:
		case histories.Invoke:
			if at := slices.IndexFunc(j.clients.All, func(c *clients.Client) bool { return c.Host.Name == host && c.IsTimed(e.Process) }); at >= 0 {
				j.requests = append(j.requests, &request{host: j.clients.All[at].Host, kafka: j.clients.All[at].SpeaksKafka(), process: e.Process, event: e.Index, call: e.Call, began: j.now()})
			}
		default:
			j.requests = slices.DeleteFunc(j.requests, func(r *request) bool { return r.process == e.Process })
		}
	}
}

func (j *Judge) now() env.Time { return j.run.World.Agenda.Now() }

// judgeGroup checks that a group replaces a leader that is down, paused or cut off. On slow disks, where
// requests may rightly wait for long, the successor must also commit an entry within the bound.
func (j *Judge) judgeGroup(id api.GroupID) {
	host, term, _ := j.run.Oracle.Leader(id)
	w, committed := j.vacancies[id], j.run.Oracle.LastCommitted(id)
	takesOver := w != nil && term > w.term && committed == w.committed && j.run.Allow(0, 1) > 0
	leader, running := j.health.index(host), j.health.running()
	inTouch := running.has(leader) && j.health.nodes[leader].open&running == running
	if leader < 0 || inTouch && !takesOver {
		delete(j.vacancies, id)
		return
	}
	if s := j.standingOf(id); w == nil || s.keepsLeader(&j.health) && !takesOver {
		j.vacancies[id] = &vacancy{wait{since: j.now()}, term, committed}
		return
	}
	if waited, bound := j.measure(&w.wait, ^nodeSet(0), id); waited > bound {
		lacks := "no leader in place of"
		if takesOver {
			lacks = "no committed entry of its new leader"
		}
		j.run.FailAbout(Leaderless, oracle.About(oracle.Votes).On(host).In(id),
			"group %d has had a healthy majority for %d ms, but %s %s; the bound is %d ms. %s",
			id, waited/env.Millisecond, lacks, host, bound/env.Millisecond, j.health.describe(w.clique))
	}
}

// judgeRequest checks that a client's operation has not waited too long.
func (j *Judge) judgeRequest(r *request) {
	id, known := j.groupOf(r.call)
	before := r.client
	r.client = inspect(j.run.World, r.host, j.cluster.Nodes)
	if !known || r.client != before || r.client.condition != healthy || !j.knowsLiveNode(r) || j.now() < j.throttled[recording.Name(r.host.Name)] {
		r.wait = wait{since: j.now()}
		return
	}
	// A recovery waits for every shard, and so for its operator. Package takeover demands that it ends.
	if j.loadsSlowly(r.call) || j.run.Excuses().Use(excuse.InRecovery, j.run.Oracle.IsInRecovery(id)) {
		r.wait = wait{since: j.now()}
		return
	}
	// Slow disks let little through, so a request may wait for many turns of others.
	committed := j.run.Oracle.LastCommitted(id) + j.run.Oracle.LastCommitted(api.MetaGroup)
	if r.committed > 0 && committed > r.committed {
		r.queued += j.run.Allow(0, turnSyncs)
	}
	r.committed = committed

	waited, bound := j.measure(&r.wait, r.client.good, id, api.MetaGroup)
	bound += searchTime
	bound += j.run.Allow(0, clientSyncs) + r.queued
	if r.kafka {
		detours, bounded := j.health.detours(&r.client, r.clique)
		if !bounded {
			return
		}
		waited -= env.Time(detours) * j.run.Allow(detourTime, 2*kafkaclient.PatienceSyncs)
	}
	if r.call.Op == histories.Fetch {
		waited -= j.fetchWait
	}
	j.run.Counts.GapMillis = max(j.run.Counts.GapMillis, int64(waited/env.Millisecond))
	if waited > bound {
		j.run.FailAbout(Unavailable, oracle.About(oracle.Clients, oracle.Votes).On(r.host.Name).In(id).ShownBy(r.event),
			"%s began a %s in group %d %d ms ago, and has no answer. It has reached a healthy majority of that group and of meta for %d ms; the bound is %d ms. %s",
			r.host.Name, r.call.Op, id, (j.now()-r.began)/env.Millisecond, waited/env.Millisecond, bound/env.Millisecond, j.health.describe(r.clique))
	}
}

// loadsSlowly reports whether a call may have to read a log from a slow disk. The number of these loads depends on
// the log's size, so it has no bound.
func (j *Judge) loadsSlowly(call *histories.Call) bool {
	return (call.Op == histories.Fetch || call.Op == histories.ListOffsets) && j.run.ReadsAreSlow()
}

// knowsLiveNode reports whether a client has the address of a running node that it reaches. It begins
// with the first nodes, and learns of others only from metadata.
func (j *Judge) knowsLiveNode(r *request) bool {
	first := nodeSet(1)<<j.run.Plan.Nodes - 1
	return (first|j.told[recording.Name(r.host.Name)])&r.client.good&j.health.running() != 0
}

// measure returns how long some groups could have served through the given nodes, and their bound.
func (j *Judge) measure(w *wait, reached nodeSet, groups ...api.GroupID) (waited, bound env.Time) {
	if w.since < j.health.changed {
		*w = wait{since: j.health.changed}
	}
	standings := make([]standing, len(groups))
	for i, id := range groups {
		standings[i] = j.standingOf(id)
		j.countExcuses(standings[i], reached)
	}
	at := slices.IndexFunc(j.health.cliques, func(clique nodeSet) bool {
		return !slices.ContainsFunc(standings, func(s standing) bool { return !s.hasMajority(clique & reached) })
	})
	for i, id := range groups {
		ticks, bounded := 0, false
		setbacks := j.wire.setbacks(id, w.since-lookEvery)
		if at >= 0 {
			w.clique = j.health.cliques[at]
			ticks, bounded = standings[i].ticks(&j.health, w.clique, reached, setbacks)
		}
		if !bounded {
			*w = wait{since: j.now()}
			return 0, 0
		}
		w.bound = max(w.bound, j.run.Allow(env.Time(ticks)*j.tick, standings[i].syncs(&j.health, setbacks)))
	}
	return j.now() - w.since, w.bound
}

// groupOf returns the raft group that has to answer a call. It returns false for a call that is not
// judged, and for a partition that does not exist.
func (j *Judge) groupOf(call *histories.Call) (api.GroupID, bool) {
	m := j.run.Oracle.Meta()
	switch call.Op {
	case histories.Commit, histories.FetchOffset:
		if t := m.TopicByName(api.GroupsTopic); t != nil {
			return t.Partitions[api.GroupShard(call.Group, len(t.Partitions))].Group, true
		}
	case histories.Produce, histories.Fetch, histories.ListOffsets:
		for _, t := range j.run.Oracle.Topics() {
			if j.run.RecordedTopic(t.Name, t.Nth) == call.Topic && call.Partition >= 0 && int(call.Partition) < len(t.Groups) {
				return t.Groups[call.Partition], m.PartitionOf(t.Groups[call.Partition]) != nil
			}
		}
	}
	return 0, false
}
