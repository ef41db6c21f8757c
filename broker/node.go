// Not a stable API:
// package broker is one node of a cluster. It passes each event, such as a message, the result of a
// disk call, or a timer, to the raft group that it concerns. After a burst of events, Flush lets
// the groups do their work. Then it writes the journal once, and sends the messages of all groups
// together.
//
// The node also answers clients, and creates and removes replicas as the meta group decides. It
// uses clock, disk and network only through broker/env. If all replicas must agree on something, it
// is decided when a log entry is applied, never by one node alone.
package broker

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/fetch"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/internal/cleaner"
	"github.com/reprise-mq/reprise/broker/internal/detour"
	"github.com/reprise-mq/reprise/broker/internal/jobs"
	"github.com/reprise-mq/reprise/broker/internal/quota"
	"github.com/reprise-mq/reprise/broker/liveness"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/notices"
)

// Node is one broker. It implements env.Process. Its parts are in files of their own, and the
// fields of each part show which other parts it uses.
type Node struct {
	*self
	disk  *files.Files
	calls *calls
	local *localGroups
	meta  *metaGroup

	announcer  *announcer
	directory  *directory
	handlers   *handlers
	host       *groupHost
	jobs       *jobs.Pool
	keeper     *replicaKeeper
	loopback   *loopback
	observer   *observer
	outbox     *outbox
	quiescence *quiescence
	reader     *fetch.Reader
	reconciler *reconciler
	roster     *roster
	shutdown   *shutdown
	space      *diskSpace
	stall      *diskStall
	strangers  *strangers

	// sizesSeen is the entry of meta up to which expectLargeBatches has looked.
	sizesSeen api.Index
}

// New starts a node on a disk. The node recovers its data, or founds or joins a cluster. Until that
// is done, it answers requests with NOT_READY.
func New(cfg Config, world World) *Node {
	n := assemble(&self{cfg: cfg, clock: newNodeClock(world.Clock, cfg.Tick)}, world)
	n.meta.group = n.keeper.newGroup(api.MetaGroup)
	n.open(world)
	return n
}

// assemble creates the parts of a node, and gives each the other parts that it needs.
func assemble(me *self, world World) *Node {
	me.limits = world.Limits.OrDefault()
	router := detour.New(world.Network, me.limits, world.Trace)
	world.Network, world.Lender = router, router.Lender(world.Lender)
	network := &loopback{Network: world.Network}
	pool, copies := world.newPools(me)
	n := &Node{
		jobs:      pool,
		loopback:  network,
		self:      me,
		disk:      files.New(world.Disk),
		local:     &localGroups{groups: make(map[api.GroupID]*group)},
		meta:      &metaGroup{self: me, state: meta.New()},
		host:      &groupHost{self: me, nonce: world.Random.Uint64(), shardClients: make(map[env.Endpoint]bool)},
		directory: newDirectory(me),
		calls:     newCalls(me, network, world.Random),
	}
	n.reader = &fetch.Reader{
		Jobs: pool, Copies: copies, Allocate: world.allocate, Recycle: n.disk.Recycle,
		After: me.clock.callAfter, Timers: me.clock, MaxBytes: me.cfg.memoryShares().Fetches, Limits: me.limits,
	}
	calls, directory, local, meta := n.calls, n.directory, n.local, n.meta
	directory.local, directory.meta, directory.router = local, meta, router
	meta.calls, meta.directory = calls, directory
	me.trace = directory.namingSink(world.Trace)
	n.shutdown = &shutdown{self: me, local: local}
	n.stall = &diskStall{self: me, local: local}
	n.space = &diskSpace{self: me, disk: world.Disk, directory: directory, local: local, meta: meta, spares: make(map[api.NodeID]int64), others: make(map[api.NodeID]bool)}
	n.outbox = &outbox{self: me, network: world.Network, lender: world.Lender, calls: calls, directory: directory, meta: meta, space: n.space}
	n.roster = &roster{self: me, directory: directory, meta: meta, outbox: n.outbox, extra: make(map[api.NodeID][]string), inSyncAt: make(map[api.NodeID]uint64)}
	n.outbox.roster, n.outbox.nonce = n.roster, n.host.nonce
	n.quiescence = &quiescence{self: me, directory: directory, local: local, outbox: n.outbox, stall: n.stall}
	n.quiescence.sessions = liveness.New(n.host.nonce, n.quiescence.sessionEnded)
	n.outbox.sessions, n.host.quiescence = n.quiescence.sessions, n.quiescence
	n.strangers = &strangers{self: me, calls: calls, directory: directory, local: local, meta: meta}
	n.announcer = &announcer{
		self: me, accepts: world.accepts, calls: calls, directory: directory, files: n.disk, meta: meta, outbox: n.outbox,
		roster: n.roster, strangers: n.strangers,
	}
	n.host.probation = &probation{self: me, directory: directory, meta: meta, roster: n.roster, outages: make(map[api.NodeID]outage)}
	n.reconciler = &reconciler{self: me, directory: directory, local: local, meta: meta, outbox: n.outbox, probation: n.host.probation, shutdown: n.shutdown, space: n.space}
	n.observer = &observer{
		self: me, directory: directory, local: local, meta: meta,
		notices: notices.Notices{Tick: me.cfg.Tick, Tell: me.trace, Name: directory.partitionName},
	}
	h := n.host
	h.space, h.gate, h.dispatcher = n.space, newGate(me), n.newDispatcher()
	h.cleaner = &cleaner.Cleaner{Jobs: pool, Limits: me.limits, Rate: me.cfg.CleanRate, After: me.clock.callAfter, Trace: me.trace, Salt: h.nonce}
	h.pieces = newPieceRequests(me, calls, meta)
	h.directory, h.local, h.meta, h.outbox, h.reader, h.stall = directory, local, meta, n.outbox, n.reader, n.stall
	n.keeper = &replicaKeeper{self: me, files: n.disk, directory: directory, host: h, local: local, meta: meta, space: n.space, serve: n.serve}
	meta.keeper = n.keeper
	n.keeper.cache.MaxBytes, n.keeper.cache.Compute = me.cfg.memoryShares().Tails, pool.RunNow
	n.keeper.cache.PauseCopies = h.pieces.limit.pause
	n.handlers = &handlers{
		self: me, network: network, lender: world.Lender, announcer: n.announcer, directory: directory, jobs: pool, local: local, meta: meta,
		reader: n.reader, roster: n.roster, shutdown: n.shutdown, space: n.space, stall: n.stall, strangers: n.strangers, dispatcher: h.dispatcher,
	}
	n.handlers.traffic = &traffic{meta: meta, topics: make(map[api.TopicID]topicTraffic)}
	n.handlers.quotas = &quotas{self: me, meta: meta, meter: quota.NewMeter()}
	n.keeper.traffic = n.handlers.traffic
	return n
}

// Failed returns the error that prevents the node from continuing, or nil. The driver calls it
// after each Flush, and stops a node that has failed.
func (n *Node) Failed() error { return n.failed }

// AskMeta checks that the node can still reach a quorum of the meta group. It does so by a
// linearizable read. done gets an error if the node is cut off or was removed. Call it only when
// the node's replicas are open (see Serves).
func (n *Node) AskMeta(done func(error)) {
	if n.strangers.aside != "" {
		done(errAside)
		return
	}
	n.meta.group.replica.Read(done)
}

// Serves reports whether the node's replicas are open.
func (n *Node) Serves() bool { return n.serving }

// Shutdown hands leadership to other nodes. The driver may stop the node once Done returns true.
func (n *Node) Shutdown() { n.shutdown.begin() }

// Done reports whether a shutdown has nothing left to wait for.
func (n *Node) Done() bool { return n.failed != nil || n.shutdown.isDone() }

// Wake implements env.Process.
func (n *Node) Wake() {
	n.clock.wake(n.tick)
}

// Synced implements env.Process.
func (n *Node) Synced(t env.Ticket, err error) { n.disk.Synced(t, err) }

// Loaded implements env.Process.
func (n *Node) Loaded(t env.Ticket, data []byte, err error) { n.disk.Loaded(t, data, err) }

// Listed implements env.Process.
func (n *Node) Listed(t env.Ticket, entries []env.FileInfo, err error) {
	n.disk.Listed(t, entries, err)
}

// Receive implements env.Process.
func (n *Node) Receive(from env.Endpoint, m *api.Message) {
	from, m = n.directory.router.Receive(from, m)
	switch body := m.GetBody().(type) {
	case *api.Message_Request:
		n.handlers.handle(callerOf(from, body.Request), body.Request)
	case *api.Message_Response:
		n.calls.answered(body.Response)
	case *api.Message_Peer:
		n.receivePeer(from, body.Peer)
	}
}

// Lost implements env.Process: messages to an endpoint may be lost.
func (n *Node) Lost(peer env.Endpoint) {
	if n.directory.router.Link(peer).Via != "" {
		return // only probes use the direct link
	}
	n.calls.lost(peer)
	n.handlers.dropReaders(peer)
	n.handlers.quotas.meter.Disconnected(peer)
	delete(n.host.shardClients, peer)
	n.host.gate.Forget(peer)
	n.host.unreachable(peer)
}

// Flush implements env.Process. It lets the groups do their work, writes the journal and sends the
// messages.
func (n *Node) Flush() {
	n.reader.Continue()
	n.outbox.echoMarks(n.host.gate.Disk)
	n.pump()
	n.host.gate.Serve() // the answers so far have made room
	n.pump()
	if n.failed != nil {
		return
	}
	if n.journal != nil {
		n.freeEntries()
		n.host.gate.Disk.Hold(n.checkpointsLag())
		n.checkpoint(n.journal.NeedCheckpoint())
		n.checkpoint(n.journal.TakeOverdue())
		n.markDisk()
		n.journal.Flush()
	}
	n.outbox.sendAll()
	n.outbox.pace(n.host.gate)
	n.jobs.Flush()
	n.reader.Copies.Flush()
	n.clock.setWakeTime()
}

// pump lets the groups do their work.
func (n *Node) pump() {
	n.handOut()
	for i := 0; i < len(n.host.dirty) && n.failed == nil; i++ {
		n.host.dirty[i].Pump()
		if g := n.local.groups[n.host.dirty[i].Group()]; g != nil {
			g.machine.applied()
		}
		n.handOut()
	}
	clear(n.host.dirty)
	n.host.dirty = n.host.dirty[:0]
}

// handOut delivers the node's messages to itself, and records to share groups. Each may cause the other.
func (n *Node) handOut() {
	for more := true; more; more = len(n.loopback.queue) > 0 {
		n.loopback.deliver(n)
		n.host.dispatcher.Flush()
	}
}

// tick advances the groups' clocks and does the regular work.
func (n *Node) tick() {
	n.host.pieces.tick()
	if !n.serving || n.failed != nil {
		return
	}
	n.outbox.tickLinks()
	n.host.gate.Tick()
	n.stall.watch()
	n.space.watch()
	n.directory.watchLinks()
	n.roster.watch()
	n.host.probation.watch()
	n.quiescence.watch()
	for _, g := range n.local.order {
		if (n.clock.ticks+uint64(g.id))%tickEvery != 0 || n.stall.frozen[g.id] {
			continue
		}
		if g.replica != nil {
			n.quiescence.tick(g)
			n.reconciler.reconcile(g)
		}
		n.keeper.retire(g)
	}
	n.host.cleaner.Tick()
	n.tickShares()
	n.keeper.tick()
	n.maintain()
	n.observer.report()
	if n.cfg.ScrubBytes > 0 {
		n.reconciler.scrub()
	}
}

// checkpoint makes checkpoints of groups, so that the journal can release files or memory.
func (n *Node) checkpoint(groups []api.GroupID) {
	for _, id := range groups {
		if g := n.local.groups[id]; g != nil && g.replica != nil {
			g.replica.Checkpoint()
		}
	}
}

// maintain does the regular work that concerns the node as a whole.
func (n *Node) maintain() {
	n.shutdown.transferAll()
	n.handlers.quotas.tick()
	n.expectLargeBatches()
	n.reconciler.createFirstUser()
	if n.clock.ticks%tombstoneEvery == 0 && n.meta.hasState() {
		n.meta.dropTombstones()
	}
}
