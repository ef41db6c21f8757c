package replica_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/internal/flow"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/replica"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/eventqueue"
)

// Timing of the simulated cluster, the id of its only raft group, and each node's folders.
const (
	latency  = env.Millisecond
	patience = 100 * env.Millisecond // timeout of a request for a segment
	pause    = 200 * env.Millisecond
	longRest = 10 * env.Second // workUntilIdle stops after this, to end endless retries

	group         api.GroupID = 7
	journalFolder             = "journal/"
	groupFolder               = "group/"
)

var steadyDisk = disk.Speed{
	SyncMin: 5 * env.Millisecond, SyncMax: 5 * env.Millisecond, LoadMin: env.Millisecond, LoadMax: env.Millisecond,
}

// cluster simulates a few nodes, each with one replica of the same raft group. Disks and network
// are simulated, too. Time passes only in workUntilIdle and tickLeaders.
type cluster struct {
	t      testing.TB
	agenda *eventqueue.Agenda
	nodes  []*node // node n1 has replica 1, and so on
	story  story
	// traps schedules power failures. It maps a line of the test's output to the name of the node
	// that loses power when the line is written.
	traps map[string]string
	// loss is what a power failure does to data that is not synced.
	loss disk.Crash
	// journalBytes is the size of a journal's file.
	journalBytes int64
	// holdCommits is the replicas' Config.HoldCommits.
	holdCommits bool
	// messages counts the raft messages sent, and entries the entries in them.
	messages, entries int
	// strained: the links count as full.
	strained bool
	// heard: other groups' messages keep arriving from each node.
	heard bool
	// direct is true if records are written directly to segments.
	direct bool
	// directBytes is the replicas' Config.DirectBytes then, or 0 for all records.
	directBytes int
	// segmentBytes is the size at which segments roll.
	segmentBytes uint64
	// acknowledged are the records whose clients have got an answer, by offset.
	acknowledged map[api.Offset]string
	// leaders maps each term to its only leader.
	leaders map[api.Term]api.ReplicaID
	// members is the last configuration that a leader has applied, or "" if that is a joint one.
	members string
}

// node is one machine. Its disk stays when its process ends, and a new process can start.
type node struct {
	*cluster
	id   api.ReplicaID
	disk *disk.Disk
	// backup is a copy of all files.
	backup map[string][]byte
	// cut: no message reaches the node or leaves it.
	cut bool
	// The request of a repair with the number heldRepairRequest waits for a call of sendHeld.
	repairRequests, heldRepairRequest int
	sendHeld                          func()
	// stalled: the disk hangs. Meanwhile, its syncs are queued in the slice below.
	stalled bool
	held    []func()
	// evicted has, for each file, the length of the prefix that has left the cache.
	evicted map[string]int64
	// dying: the node handles no more events, and loses power once the current event is over.
	dying bool
	// durable has the term of each entry that the journal has synced.
	durable map[api.Index]api.Term
	// hard is the node's own term and vote, as the journal has synced them.
	hard journal.HardState

	*life // nil while the node is down
}

// life is a node's process, from a start to the next power failure.
type life struct {
	files   *files.Files
	journal *journal.Journal
	replica *replica.Replica
	machine *machine
	link    *flow.Link // to all other nodes
	dirty   bool
	leads   bool
	// waiting are the records whose clients wait for an answer.
	waiting []string
	// confirmed is the index of the last entry that the replica has acknowledged to a leader, with
	// that leader's term.
	confirmed position
	conf      api.Index // log index of the last raft configuration that the test has noted
}

type position struct {
	term  api.Term
	index api.Index
}

func newCluster(t testing.TB) *cluster {
	return &cluster{
		t: t, agenda: eventqueue.New(), traps: make(map[string]string),
		loss: disk.Crash{Lose: 100}, journalBytes: 64 << 10, segmentBytes: 1,
		acknowledged: make(map[api.Offset]string), leaders: make(map[api.Term]api.ReplicaID),
	}
}

// add makes a node with an empty disk.
func (c *cluster) add() *node {
	n := &node{cluster: c, id: api.ReplicaID(len(c.nodes) + 1), durable: make(map[api.Index]api.Term)}
	n.disk = disk.New(c.agenda, uint64(n.id), steadyDisk, watcher{n})
	c.nodes = append(c.nodes, n)
	return n
}

func (n *node) String() string { return fmt.Sprintf("n%d", n.id) }

// start starts the node's process and opens its journal. Then it calls begin, which creates or
// recovers the replica.
func (n *node) start(begin func(replica.Config)) {
	l := &life{link: flow.NewLink(flow.NewWindow(64<<10, 0, 0, 0), noLane{})}
	l.machine = &machine{node: n}
	l.files = files.New(stallingDisk{n.disk.Open(n.answer), n})
	n.life = l
	journal.Open(l.files, journal.Options{
		Folder: journalFolder, FileBytes: n.journalBytes, Files: 4,
		HasSpace: func(int64) bool { return true },
		Salt:     func() uint64 { return 1 },
		Fail:     n.Fail, Trace: trace.Discard,
	}, func(j *journal.Journal, err error) {
		if err != nil {
			n.Fail(err)
			return
		}
		l.journal = j
		cfg := replica.Config{
			Limits: limits.DefaultNode(),
			Group:  group, ID: n.id, Folder: groupFolder, Machine: l.machine, Host: n, Copier: n,
			Files: l.files, Journal: j, Trace: n.note, Nonce: uint64(n.agenda.Now()),
			CheckpointBytes: 1 << 20, CopyBytes: func() int { return 100 }, Links: n, HoldCommits: n.holdCommits,
			NewScratch: func() replica.Scratch { return &machine{node: &node{life: &life{}}} },
		}
		if n.direct {
			cfg.DirectBytes = max(n.directBytes, 1)
			cfg.OnlyAppends = func(data []byte) bool { return !bytes.HasPrefix(data, []byte(keepFrom)) }
			cfg.Offsets = func([]byte) int32 { return 1 }
			cfg.WritesHeaders = func() bool { return true }
		}
		begin(cfg)
	})
}

func (n *node) begun(r *replica.Replica) {
	n.replica = r
	_, n.conf = r.Conf()
	r.DropBefore(n.machine.start)
}

// restart starts the process again, with what is on the disk.
func (n *node) restart() {
	n.start(func(cfg replica.Config) {
		image := cfg.Journal.Image(group)
		if image == nil || image.Replica == 0 {
			n.say("has no replica")
			return
		}
		n.say("starts in " + termAndVote(image.Hard))
		replica.Recover(cfg, func() { n.say("repairs its log before it takes part") }, func(r *replica.Replica, err error) {
			if err != nil {
				n.Fail(err)
				return
			}
			n.begun(r)
		})
	})
}

// losePower ends the process. Unsynced data is lost, completely or in part.
func (n *node) losePower() {
	n.disk.PowerOff(n.loss)
	n.life, n.dying, n.stalled, n.held = nil, false, false, nil
}

// event calls do() to handle one event, such as a message or a disk result. Then, like a real node,
// it processes raft's pending work and flushes the journal. The event is dropped if its target
// process l has crashed or is about to.
func (n *node) event(l *life, do func()) {
	if n.life != l || l == nil || n.dying {
		return
	}
	do()
	for l.dirty && !n.dying {
		l.dirty = false
		l.replica.Pump()
	}
	if l.journal != nil && !n.dying {
		l.journal.Flush()
		l.link.Serve()
	}
	n.tellMembers()
}

// answer delivers the result of a disk call to the node's process.
func (n *node) answer(give func(env.Process)) {
	l := n.life
	n.event(l, func() { give(process{files: l.files}) })
}

// workUntilIdle runs the simulation until no events are left. Between events, it cuts the power of
// nodes that are marked to crash.
func (c *cluster) workUntilIdle() {
	for end, more := c.agenda.Now()+longRest, true; more; more = c.agenda.Next(end) {
		for _, n := range c.nodes {
			if n.dying {
				n.losePower()
			}
		}
	}
}

// tickLeaders lets time pass for leaders, so that they send heartbeats. For followers no time
// passes, so they call no elections.
func (c *cluster) tickLeaders(ticks int) {
	for range ticks {
		for _, n := range c.nodes {
			if n.hasOpenReplica() && n.replica.Leads() {
				n.do(func(r *replica.Replica) { r.Tick(1) })
			}
		}
		c.workUntilIdle()
	}
}

// hasOpenReplica reports whether the node has an open replica.
func (n *node) hasOpenReplica() bool { return n.life != nil && n.replica != nil }

// do calls the replica, if the node has an open one.
func (n *node) do(call func(*replica.Replica)) {
	if n.hasOpenReplica() {
		n.event(n.life, func() { call(n.replica) })
	}
}

// leader is the node that leads in the newest term, nil if none does.
func (c *cluster) leader() (leader *node) {
	for _, n := range c.nodes {
		if n.life != nil && n.leads && (leader == nil || n.replica.Role().Term > leader.replica.Role().Term) {
			leader = n
		}
	}
	return leader
}

// elect makes a node campaign. The other nodes first forget their leader, because they would refuse
// to vote otherwise.
func (c *cluster) elect(candidate *node) {
	for _, n := range c.nodes {
		if n != candidate {
			n.do((*replica.Replica).ForgetLeader)
		}
	}
	candidate.do((*replica.Replica).Campaign)
	c.workUntilIdle()
}

// send delivers a raft message to its receiver, unless the sender or the receiver is cut off.
func (n *node) send(m *raftpb.Message) {
	n.messages++
	to := n.nodes[m.GetTo()-1]
	m = proto.Clone(m).(*raftpb.Message)
	n.agenda.After(latency, func() {
		if l := to.life; l != nil && l.replica != nil && !n.cut && !to.cut {
			to.event(l, func() { l.replica.Step(m) })
		}
	})
}

// isOnMajority reports whether an entry is on the disks of a majority of the voters.
func (n *node) isOnMajority(index api.Index, term api.Term) bool {
	conf, _ := n.replica.Conf()
	have := 0
	for _, voter := range conf.GetVoters() {
		if n.nodes[voter-1].durable[index] == term {
			have++
		}
	}
	return have > len(conf.GetVoters())/2
}

// revive starts the nodes that are down, and elects a leader if there is none.
func (c *cluster) revive() {
	for _, n := range c.nodes {
		if n.life == nil {
			n.restart()
			c.workUntilIdle()
		}
	}
	c.tickLeaders(heartbeat) // so that a stale leader learns of the newer term and steps down
	for _, n := range c.nodes {
		if c.leader() == nil && n.hasOpenReplica() {
			c.elect(n)
			c.tickLeaders(heartbeat)
		}
	}
}

// checkAfterPowerLoss checks what must hold after every test. All nodes lose power and start again.
// Then they must have every acknowledged record, and the same bytes in their segments.
func (c *cluster) checkAfterPowerLoss() {
	for _, n := range c.nodes {
		n.cut = false
		n.losePower()
	}
	c.revive()
	leader := c.leader()
	if leader == nil {
		c.t.Error("after a power failure no node can lead")
		return
	}
	has := leader.records()
	for offset, record := range c.acknowledged {
		if offset >= leader.machine.start && has[offset] != record {
			c.t.Errorf("after a power failure record %d is %q, and %q was acknowledged", offset, has[offset], record)
		}
	}
	if conf, _ := leader.replica.Conf(); c.members != "" && c.members != members(conf) {
		c.t.Errorf("after a power failure the leader %s; before, it %s", members(conf), c.members)
	}
	for _, n := range c.nodes {
		if n.hasOpenReplica() {
			n.do(func(r *replica.Replica) { r.Scrub(1 << 20) })
			c.workUntilIdle()
			n.compare(leader)
		}
	}
}

// compare checks that two nodes have the same state, and the same bytes in the segments that both
// have. It checks nothing if one node has applied more entries than the other.
func (n *node) compare(other *node) {
	if n.replica.Applied() != other.replica.Applied() {
		return
	}
	if mine, theirs := n.machine.Save(), other.machine.Save(); !bytes.Equal(mine, theirs) {
		n.t.Errorf("%v has the state %s, and %v has %s", n, mine, other, theirs)
	}
	// Retention may have removed more segments of one log than of the other. So the files are
	// compared from the newest one backwards.
	mine, theirs := n.segments(), other.segments()
	slices.Reverse(mine)
	slices.Reverse(theirs)
	for i := range min(len(mine), len(theirs)) {
		if segmentName(mine[i]) != segmentName(theirs[i]) || !bytes.Equal(n.disk.Contents(mine[i]), other.disk.Contents(theirs[i])) {
			n.t.Errorf("%s of %v is not the same as %s of %v", segmentName(mine[i]), n, segmentName(theirs[i]), other)
		}
	}
}

// records reads a replica's committed log, by offset.
func (n *node) records() map[api.Offset]string {
	found := make(map[api.Offset]string)
	store := n.replica.Store()
	if store == nil {
		return found
	}
	for at := max(store.Start(), n.machine.start); at < store.Next(); {
		next := at
		n.event(n.life, func() { n.read(at, found, &next) })
		n.workUntilIdle()
		if next == at {
			n.t.Errorf("%v cannot read its log at %d", n, at)
			break
		}
		at = next
	}
	return found
}

// lead is raft's name for a leader.
const lead = raft.StateLeader

func (c *cluster) node(name string) *node {
	i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.String() == name })
	if i < 0 {
		c.t.Fatalf("there is no node %q", name)
	}
	return c.nodes[i]
}
