package broker

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/fetch"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/internal/cleaner"
	"github.com/reprise-mq/reprise/broker/internal/detour"
	"github.com/reprise-mq/reprise/broker/internal/dispatch"
	"github.com/reprise-mq/reprise/broker/internal/jobs"
	"github.com/reprise-mq/reprise/broker/internal/quota"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/liveness"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/notices"
	"github.com/reprise-mq/reprise/broker/peerbatch"
	"github.com/reprise-mq/reprise/broker/replica"
	"github.com/reprise-mq/reprise/broker/timers"
	"github.com/reprise-mq/reprise/broker/trace"
)

// This file has Node, which assembles the parts of a broker, opens its data, and passes each event to its part.
// It also has what all parts share: self and the node's clock.

// Node is one broker. It implements env.Process. Its parts are in files of their own, and the
// fields of each part show which other parts it uses.
type Node struct {
	*self
	disk  *files.Files
	calls *calls
	local *localGroups
	meta  *metaGroup

	announcer       *announcer
	directory       *directory
	handlers        *handlers
	host            *groupHost
	jobs            *jobs.Pool
	manager         *replicaManager
	loopback        *loopback
	observer        *observer
	outbox          *outbox
	quiescence      *quiescence
	reader          *fetch.Reader
	reconciler      *reconciler
	replacer        *replacer
	roster          *roster
	shutdown        *shutdown
	space           *diskSpace
	speeds          *diskSpeeds
	diskReporter    *diskReporter
	slowDisk        *slowDisk
	witness         *witness
	foreignClusters *foreignClusters

	// sizesSeen is the entry of meta up to which expectLargeBatches has looked.
	sizesSeen api.Index
}

// Errors that keep a node from starting.
var (
	// ErrNoCluster: the disk is empty, and the node was not told to found or join a cluster.
	ErrNoCluster = bootstrap.ErrNoCluster
	// ErrWrongCluster: the node was told to join a cluster, but its disk belongs to another one.
	// Start the node without --join, or with another folder.
	ErrWrongCluster = errors.New("the data folder belongs to another cluster")
	// ErrIdentity: there is a journal, but the node's identity is missing or damaged. Move the
	// folder away and join again; the node gets a new identity.
	ErrIdentity = bootstrap.ErrIdentity
	// ErrAddressTaken: the disk is empty, a member has the node's address, and Config.EmptyFolder forbids
	// joining there. Mount the member's volume.
	ErrAddressTaken = bootstrap.ErrAddressTaken
	// ErrDiverged: the node has committed entries that a leader lacks, because other nodes have lost them. Keep the
	// folder, and save its records by a recovery.
	ErrDiverged = replica.ErrDiverged
	// ErrMixed: the identity and the journal do not belong together. Perhaps one of the two was
	// copied from another node, or restored from an old backup. Restore files that belong together,
	// or move the data folder away and join again.
	ErrMixed = errors.New("the data folder has the identity of one node and the journal of another:" +
		" put back what belongs together, or move the data folder away and join the cluster again")
)

// New starts a node on a disk. The node recovers its data, or founds or joins a cluster. Until that
// is done, it answers requests with NOT_READY.
func New(cfg Config, world World) *Node {
	n := assemble(&self{cfg: cfg, clock: newNodeClock(world.Clock, cfg.Tick)}, world)
	n.meta.group = n.manager.newGroup(api.MetaGroup)
	n.witness.load(world.Paired, func() { n.open(world) })
	return n
}

// Failed returns the error that prevents the node from continuing, or nil. The driver calls it
// after each Flush, and stops a node that has failed.
func (n *Node) Failed() error { return n.failed }

// AskMeta checks that the node can still reach a quorum of the meta group. It does so by a
// linearizable read. done gets an error if the node is cut off or was removed. Call it only when
// the node's replicas are open (see Serves).
func (n *Node) AskMeta(done func(error)) { n.meta.group.replica.Read(done) }

// Call sends a request to the node at an address, which may be this one. The request travels between nodes, so
// no ACL applies to it. done gets the answer or an error within seconds, and must copy what it keeps.
func (n *Node) Call(to env.Endpoint, q *api.Request, done func(*api.Response)) {
	// Answers go to the node's address, which is not its own before it serves.
	if !n.serving {
		done(&api.Response{Error: api.Errorf(api.Code_NOT_READY, "the node is still recovering or joining")})
		return
	}
	if to == n.cfg.Address {
		to = ownEndpoint
	}
	n.handlers.passOn(to, q, done)
}

// Serves reports whether the node's replicas are open.
func (n *Node) Serves() bool { return n.serving }

// HasLease reports whether the node has confirmed its metadata so lately that it may serve by it.
func (n *Node) HasLease() bool { return n.meta.lease.holds() }

// AwaitsPeers says what a node that does not serve yet needs other nodes for. It returns "" while the node
// needs only its own disk.
func (n *Node) AwaitsPeers() string {
	switch {
	case n.serving:
		return ""
	case n.identity.Node == 0:
		return "to join its cluster"
	case n.meta.group.restoring:
		return "to repair its copy of the cluster's metadata"
	case n.announcer.whenProven != nil:
		return "to confirm its new address"
	}
	return ""
}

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
func (n *Node) Loaded(t env.Ticket, data []byte, err error) {
	n.speeds.readEnded(t)
	n.disk.Loaded(t, data, err)
}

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
	n.meta.lease.renew()
	n.host.gate.Serve() // the answers so far have made room
	n.pump()
	if n.failed != nil {
		return
	}

	// The journal is written after the groups have done their work, so that all their updates share one sync.
	if n.journal != nil {
		n.freeEntries()
		// The journal can be much faster than the syncs of many segments. If only the journal held back
		// writes, entries would pile up in memory.
		n.host.gate.Disk.Hold(n.checkpointsLag())
		n.checkpoint(n.journal.NeedCheckpoint())
		n.checkpoint(n.journal.TakeOverdue())
		n.markDisk()
		n.journal.Flush()
		n.speeds.journalFlushed()
	}

	n.outbox.sendAll()
	n.outbox.pace(n.host.gate)
	n.jobs.Flush()
	n.reader.Copies.Flush()
	n.clock.setWakeTime()
}

// Backlog reports the work that the node has begun and not finished, and bytes that its budgets count
// wrongly. Each amount is 0 in a healthy cluster without requests, except during regular work such as
// a scrub. A phrase may be reported once for each replica. Backlog changes nothing.
func (n *Node) Backlog(note func(what string, amount int)) {
	// A node in --join may be gone for good, and is asked for minutes. announcer.watch always has a timer.
	note("requests to other nodes", max(0, len(n.calls.waiting)-n.foreignClusters.asking))
	note("timers", n.clock.timers.Len()-n.foreignClusters.asking-1)
	pieces := n.host.pieces
	note("requests for pieces of segments", len(pieces.sentOnce)+len(pieces.held)+len(pieces.limit.queue))
	note("groups that wait for the disk", len(n.slowDisk.frozen))
	note("claims to its address under way", countTrue(n.announcer.claiming))
	note("bytes of writes that wait for a coordinator", n.host.heldBytes)
	note("bytes of jobs", n.jobs.Bytes())
	for _, out := range n.outbox.batches {
		note("bytes of large entries for other nodes", out.entryLane.Bytes())
		note("loads for other nodes", out.link.Loads())
	}
	note("bytes of writes under way", n.host.gate.Bytes())

	n.disk.Backlog(note)
	n.reader.Backlog(note)
	n.host.dispatcher.Backlog(note)
	n.manager.cache.Backlog(note)
	if n.journal != nil {
		n.journal.Backlog(note)
	}
	for _, g := range n.local.order {
		g.backlog(note)
	}
}

// assemble creates the parts of a node, and gives each the other parts that it needs.
func assemble(me *self, world World) *Node {
	me.limits = world.Limits.OrDefault()
	router := detour.New(world.Network, me.limits, world.Trace)
	world.Network = router
	world.Lender = router.Lender(world.Lender)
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
	n.disk.SetBudget(world.Clock, files.BudgetLimits{
		Delay:      me.limits.BackgroundDelay,
		PieceBytes: me.limits.BackgroundBytes,
		LoadBytes:  me.limits.MaxLoadBytes,
		Calls:      me.limits.BackgroundCalls,
	})
	n.reader = &fetch.Reader{
		Jobs:     pool,
		Copies:   copies,
		Allocate: world.allocate,
		Recycle:  n.disk.Recycle,
		After:    me.clock.callAfter,
		Timers:   me.clock,
		MaxBytes: me.cfg.memoryShares().Fetches,
		Limits:   me.limits,
	}

	calls := n.calls
	directory := n.directory
	local := n.local
	meta := n.meta
	directory.local = local
	directory.meta = meta
	directory.router = router
	meta.calls = calls
	meta.directory = directory
	meta.lease = &lease{self: me, meta: meta}
	me.trace = directory.namingSink(world.Trace)

	n.shutdown = &shutdown{self: me, local: local}
	n.speeds = newDiskSpeeds(me, n.disk, world.OldestCall)
	n.diskReporter = &diskReporter{self: me, speeds: n.speeds}
	n.space = &diskSpace{
		self:      me,
		disk:      world.Disk,
		directory: directory,
		local:     local,
		meta:      meta,
		spares:    make(map[api.NodeID]int64),
		others:    make(map[api.NodeID]bool),
	}
	if world.JournalFree != nil {
		n.space.journalFree = world.JournalFree
		n.space.journalRoom = world.JournalFree()
		n.speeds.hangWait = n.diskReporter.hangWait
	}

	n.slowDisk = &slowDisk{
		self:      me,
		directory: directory,
		local:     local,
		space:     n.space,
		speeds:    n.speeds,
		frozen:    make(map[api.GroupID]bool),
		blocked:   make(map[api.GroupID]uint64),
		warned:    make(map[string]uint64),
	}

	n.outbox = &outbox{
		self:      me,
		network:   world.Network,
		lender:    world.Lender,
		received:  world.Received,
		calls:     calls,
		directory: directory,
		meta:      meta,
		space:     n.space,
		speeds:    n.speeds,
	}
	n.roster = &roster{
		self:        me,
		directory:   directory,
		meta:        meta,
		outbox:      n.outbox,
		extra:       make(map[api.NodeID][]string),
		unconfirmed: make(map[api.NodeID]bool),
		inSyncAt:    make(map[api.NodeID]uint64),
	}
	n.witness = &witness{self: me, files: n.disk, meta: meta, outbox: n.outbox, heard: make(map[api.NodeID]uint64)}
	n.outbox.witness = n.witness
	n.outbox.roster = n.roster
	n.outbox.nonce = n.host.nonce
	n.speeds.greetAll = n.outbox.greetAll
	calls.extraTime = n.outbox.answerTime

	n.quiescence = &quiescence{self: me, directory: directory, local: local, outbox: n.outbox, slowDisk: n.slowDisk}
	n.quiescence.sessions = liveness.New(n.host.nonce, n.quiescence.sessionEnded)
	n.outbox.sessions = n.quiescence.sessions
	n.host.quiescence = n.quiescence

	n.foreignClusters = &foreignClusters{self: me, network: network, calls: calls, directory: directory, meta: meta, disk: n.diskReporter}
	n.announcer = &announcer{
		self:            me,
		accepts:         world.accepts,
		calls:           calls,
		directory:       directory,
		files:           n.disk,
		meta:            meta,
		outbox:          n.outbox,
		roster:          n.roster,
		foreignClusters: n.foreignClusters,
	}

	n.host.probation = &probation{
		self:      me,
		directory: directory,
		meta:      meta,
		roster:    n.roster,
		outages:   make(map[api.NodeID]outage),
	}
	n.reconciler = &reconciler{
		self:      me,
		directory: directory,
		local:     local,
		meta:      meta,
		outbox:    n.outbox,
		probation: n.host.probation,
		roster:    n.roster,
		shutdown:  n.shutdown,
		space:     n.space,
		speeds:    n.speeds,
	}
	n.replacer = &replacer{self: me, calls: calls, directory: directory, meta: meta, roster: n.roster}
	n.observer = &observer{
		self:      me,
		directory: directory,
		local:     local,
		meta:      meta,
		notices:   notices.Notices{Tick: me.cfg.Tick, Tell: me.trace, Name: directory.partitionName},
	}

	h := n.host
	h.space = n.space
	h.gate = newGate(me)
	h.dispatcher = n.newDispatcher(pool)
	h.cleaner = &cleaner.Cleaner{
		Jobs:   pool,
		Limits: me.limits,
		Rate:   me.cfg.CleanRate,
		After:  me.clock.callAfter,
		Trace:  me.trace,
		Salt:   h.nonce,
	}
	h.pieces = newPieceRequests(me, calls, meta)
	h.directory = directory
	h.local = local
	h.meta = meta
	h.outbox = n.outbox
	h.reader = n.reader
	h.speeds = n.speeds
	h.slowDisk = n.slowDisk

	n.manager = &replicaManager{
		self:      me,
		files:     n.disk,
		directory: directory,
		host:      h,
		local:     local,
		meta:      meta,
		space:     n.space,
		serve:     n.serve,
	}
	meta.manager = n.manager
	n.manager.cache.MaxBytes = me.cfg.memoryShares().Tails
	n.manager.cache.Compute = pool.RunNow
	n.manager.cache.PauseCopies = h.pieces.limit.pause

	n.handlers = &handlers{
		self:            me,
		network:         network,
		lender:          world.Lender,
		announcer:       n.announcer,
		directory:       directory,
		jobs:            pool,
		local:           local,
		meta:            meta,
		reader:          n.reader,
		roster:          n.roster,
		shutdown:        n.shutdown,
		space:           n.space,
		diskReporter:    n.diskReporter,
		speeds:          n.speeds,
		slowDisk:        n.slowDisk,
		foreignClusters: n.foreignClusters,
		dispatcher:      h.dispatcher,
	}
	n.handlers.traffic = &traffic{meta: meta, topics: make(map[api.TopicID]topicTraffic)}
	n.handlers.quotas = &quotas{self: me, meta: meta, meter: quota.NewMeter()}
	n.manager.traffic = n.handlers.traffic
	return n
}

func (n *Node) newDispatcher(pool *jobs.Pool) *dispatch.Dispatcher {
	return &dispatch.Dispatcher{
		Clock:    n.clock.source,
		Timers:   n.clock,
		Jobs:     pool,
		Trace:    n.trace,
		Limits:   n.limits,
		MaxBytes: n.reader.MaxBytes,
		Config:   func(group string) meta.GroupConfig { return n.meta.state.GroupConfig(group) },
	}
}

// open loads the node's identity and journal, or founds or joins a cluster if the disk is empty.
// Then it calls openData.
func (n *Node) open(world World) {
	cfg := bootstrap.Config{
		Address:      n.cfg.Address,
		Rack:         n.cfg.Rack,
		BrokerID:     n.cfg.BrokerID,
		Init:         n.cfg.Init,
		Join:         n.cfg.Join,
		SegmentBytes: n.cfg.SegmentBytes,
		Level:        n.cfg.Level,
		Journal: journal.Options{
			FileBytes: n.cfg.JournalFileBytes,
			Files:     n.cfg.JournalFiles,
			ReadBytes: int64(min(n.cfg.memoryShares().Recovery, n.limits.RecoveryBytes)),
			Limits:    n.limits,
			HasSpace:  func(bytes int64) bool { return world.journalFits(bytes, n.cfg.ReserveBytes) },
			Compute:   n.jobs.RunNow,
			Now:       world.Clock.Now,
			After:     n.clock.callAfter,
			Salt:      world.Random.Uint64,
			Fail:      n.Fail,
			Trace:     n.trace,
		},
	}
	cfg.Journal.ShortOfCPU = world.ShortOfCPU
	cfg.Journal.Check = n.checkJournal
	cfg.Paired = world.Paired
	cfg.Former = n.cfg.Former
	cfg.Listen = n.cfg.ListenFirst
	cfg.Replace = n.cfg.EmptyFolder == EmptyFolderReplace
	cfg.Eager = n.cfg.Eager
	outside := bootstrap.World{
		Files:   n.disk,
		Clock:   world.Clock,
		Random:  world.Random,
		Trace:   n.trace,
		Accepts: world.accepts,
	}
	bootstrap.Start(cfg, bootstrapHost{n}, outside, n.openData)
}

// checkJournal refuses the journal of another node, and an old copy of this node's.
func (n *Node) checkJournal(j *journal.Journal) error {
	who := n.identity
	if image := j.Image(api.MetaGroup); image != nil && who.Node != 0 && image.Replica != who.Replica {
		return fmt.Errorf("%w: replica %d of the meta group is this node's, and the journal is of replica %d",
			ErrMixed, who.Replica, image.Replica)
	}
	return n.witness.checkJournal(j.Synced())
}

// openData opens every replica whose state is recorded in the journal.
func (n *Node) openData() {
	n.witness.begin(n.host.nonce)
	n.announcer.load(func() {
		n.clock.callAfter(announcePause, n.announcer.watch)
		n.manager.removeLeftovers(n.manager.openReplicas)
	})
}

// serve is called once all replicas are open. A node at a new address first has to prove it.
func (n *Node) serve() {
	if n.proven {
		n.beginServing()
		return
	}
	n.announcer.whenProven = n.beginServing
	n.announcer.proveAddress()
}

// beginServing begins normal operation. It also rebuilds metaGroup.tombstones, the list of deleted
// raft groups that the journal still remembers.
func (n *Node) beginServing() {
	n.serving = true
	for _, id := range n.journal.Groups() {
		if n.journal.Image(id).Replica == 0 && n.directory.isDeleted(id) {
			n.meta.addTombstone(id)
		}
	}

	who := fmt.Sprintf("node %d of cluster %s", n.identity.Node, n.identity.Cluster)
	n.trace(trace.Event{Level: trace.Info, Name: "node serves", Detail: who})
	n.meta.replicasDue = true
	n.meta.group.replica.NeedPump()
	n.announcer.announceNewRack()
	n.witness.greet()
}

// receivePeer handles a batch of messages from another node.
func (n *Node) receivePeer(from env.Endpoint, in *api.PeerBatch) {
	if n.failed != nil {
		return
	}
	if n.identity.Cluster == "" || in.GetClusterId() != n.identity.Cluster {
		n.foreignClusters.noteForeignCluster(from, in)
		return
	}
	if in.GetTo() != uint64(n.identity.Node) {
		// The batch is meant for a node that had this address before.
		n.trace(trace.Event{Level: trace.Mark, Name: "message for another node dropped", Detail: string(from)})
		return
	}
	sender := api.NodeID(in.GetFrom())
	if n.announcer.isDisplaced(sender, from) {
		// The batch comes from a process that is not known to be its sender (see claim).
		n.announcer.ask(from)
		return
	}

	n.directory.noteSighting(sender, from, api.Level(in.GetLevel()))
	n.space.heard(sender, in.GetLowSpace(), in.GetSpareBytes())
	n.speeds.heard(sender, in.GetDisk())
	n.announcer.checkSender(sender, from)
	if !n.serving || !n.witness.admits(sender, in) {
		return
	}

	n.quiescence.sessions.Heard(sender, liveness.Number(in.GetSession()))
	n.roster.heard(sender, in)
	for _, hint := range in.GetLeaders() {
		n.directory.noteHint(hint)
	}
	n.handlers.heardOfReaders(sender, in)
	n.outbox.receiveMarks(sender, in)
	n.receiveParts(sender, in)
	for id, m := range peerbatch.Messages(in) {
		n.receiveRaft(sender, id, m)
	}
	n.quiescence.follow(sender, in.GetQuiescent())
}

// receiveParts handles what a batch has for the lanes to and from its sender.
func (n *Node) receiveParts(sender api.NodeID, in *api.PeerBatch) {
	if in.GetLastPart() != 0 {
		n.outbox.find(sender).entryLane.Acknowledge(in.GetLastPart())
	}
	for _, part := range in.GetParts() {
		if part.GetNumber() == 0 { // a gap report
			n.outbox.find(sender).entryLane.Repeat()
			continue
		}
		out := n.outbox.batchFor(sender)
		a, gap := out.arriving.Add(part)
		// A worker gets the memory, because clearing it for a large entry can take longer than an election timeout.
		out.arriving.Allocate(n.jobs.RunNow, func() {
			n.outbox.batchFor(sender).batch.LastPart = out.arriving.Last()
		})
		out.batch.LastPart = out.arriving.Last()
		if gap {
			out.batch.Parts = append(out.batch.Parts, &api.EntryPart{})
		}
		if a.Message != nil {
			n.receiveRaft(sender, a.Group, a.Message)
		}
	}
}

func (n *Node) receiveRaft(sender api.NodeID, id api.GroupID, m *raftpb.Message) {
	g := n.local.groups[id]
	if g == nil || g.replica == nil || n.slowDisk.frozen[id] {
		return
	}
	if id != api.MetaGroup && !n.witness.isVouchedFor() {
		return
	}
	// Replicas that a recovery has removed could otherwise elect a leader that overwrites the recovered log.
	from := api.ReplicaID(m.GetFrom())
	if g.excludes(from) {
		return
	}

	g.noteRoute(from, sender)
	n.quiescence.received(g, m)
	if api.ReplicaID(m.GetTo()) == g.replica.ID() { // candidates also ask a replica that is set aside
		g.renewal.silence = 0
	}
	if !n.space.rejects(id, m) && !offersTooLittle(m, n.journal, id) {
		n.host.gate.Disk.Add(peerbatch.AppendBytes(m.Entries))
		g.replica.Step(m)
	}
}

// pump lets the groups do their work.
func (n *Node) pump() {
	n.handOut()
	// The list may grow during the loop, because one group's work can give work to another.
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

// handOut delivers the node's messages to itself, and records to share groups.
func (n *Node) handOut() {
	// Each kind of delivery may cause the other.
	for {
		n.loopback.deliver(n)
		n.host.dispatcher.Flush()
		if len(n.loopback.queue) == 0 {
			return
		}
	}
}

// freeEntries starts checkpoints if the entries in memory exceed their share.
func (n *Node) freeEntries() {
	if groups := n.journal.OverLimit(n.entriesLimit()); groups != nil {
		n.local.overLimit = groups
		n.checkpoint(groups)
	}
}

// entriesLimit returns how many bytes of entries the groups may have above their checkpoints.
func (n *Node) entriesLimit() int {
	share := n.cfg.memoryShares().Entries
	if n.space.journalFree == nil {
		return share
	}
	// Direct writes take no room in the journal until a start copies them there. A disk that is only for the
	// journal may then be too small for all that fits into memory, and the node could not start.
	whole := n.cfg.JournalFileBytes * int64(n.cfg.JournalFiles)
	// The copy gets one file, which it lengthens if the disk has room. It can be somewhat more than twice the
	// limit, because checkpoints take time.
	room := max(n.cfg.JournalFileBytes, n.space.journalRoom)
	return int(min(int64(share), whole/2, room/3))
}

// checkpointsLag reports whether the unfinished checkpoints of freeEntries hold more than twice entriesLimit.
// The disk's window then has to wait for them. They need only the node's own disk, so the wait ends.
func (n *Node) checkpointsLag() bool {
	held := 0
	n.local.overLimit = slices.DeleteFunc(n.local.overLimit, func(id api.GroupID) bool {
		g := n.local.groups[id]
		if g == nil || g.replica == nil || !g.replica.Checkpointing() {
			return true
		}
		held += n.journal.Image(id).Bytes()
		return false
	})
	return held > 2*n.entriesLimit()
}

// checkpoint makes checkpoints of groups, so that the journal can release files or memory.
func (n *Node) checkpoint(groups []api.GroupID) {
	for _, id := range groups {
		if g := n.local.groups[id]; g != nil && g.replica != nil {
			g.replica.Checkpoint()
		}
	}
}

// markDisk lets the next sync acknowledge the entries so far.
func (n *Node) markDisk() {
	disk := n.host.gate.Disk
	if mark := disk.Mark(n.clock.source); mark != 0 {
		n.journal.Append(journal.Update{}, func() { disk.Acknowledge(mark, n.clock.source.Now()) })
	}
}

// tick advances the groups' clocks and does the regular work.
func (n *Node) tick() {
	n.disk.Tick()
	n.host.pieces.tick()
	n.diskReporter.watch()
	if !n.serving || n.failed != nil {
		return
	}

	n.outbox.tickLinks()
	n.host.gate.Tick()
	n.speeds.watch()
	n.slowDisk.watch()
	n.space.watch()
	n.directory.watchLinks()
	n.roster.watch()
	n.witness.tick()
	n.host.probation.watch()
	n.quiescence.watch()

	for _, g := range n.local.order {
		hasTurn := (n.clock.ticks+uint64(g.id))%tickEvery == 0
		if !hasTurn || n.slowDisk.frozen[g.id] {
			continue
		}
		if g.replica != nil {
			n.quiescence.tick(g)
			n.reconciler.reconcile(g)
		}
		n.manager.renew(g)
	}

	n.host.cleaner.Tick()
	n.tickShares()
	n.manager.tick()
	n.maintain()
	n.observer.report()
	if n.cfg.ScrubBytes > 0 {
		n.reconciler.scrub()
	}
}

// measureSharesEvery is the number of ticks between two measurements of the node's shares.
const measureSharesEvery = 10

func (n *Node) tickShares() {
	d := n.host.dispatcher
	d.Tick()
	if n.clock.ticks%measureSharesEvery != 0 {
		return
	}

	d.Shares = 0
	d.StateBytes = 0
	for _, g := range n.local.order {
		if g.hasRecords() {
			table := g.partition().state.Shares()
			d.Shares += len(table.All())
			d.StateBytes += table.Bytes()
			g.partition().resumeLetters()
		}
	}
}

// maintain does the regular work that concerns the node as a whole.
func (n *Node) maintain() {
	n.shutdown.transferAll()
	n.handlers.quotas.tick()
	n.expectLargeBatches()
	n.reconciler.createFirstUser()
	n.replacer.tick()
	if n.clock.ticks%tombstoneEvery == 0 && n.meta.hasState() {
		n.meta.dropTombstones()
	}
}

// expectLargeBatches readies the journal for direct writes as soon as a topic allows large batches. Later,
// the first of them would pass the journal, and its conversion would copy them all again.
func (n *Node) expectLargeBatches() {
	applied := n.meta.group.replica.Applied()
	if applied == n.sizesSeen || n.journal.ExpectsExtents() {
		return
	}
	state := n.meta.state
	if n.cfg.DirectBytes == 0 || state.Level() < api.SettingsLevel {
		return
	}

	n.sizesSeen = applied
	for _, t := range state.Topics() {
		if limit, set := state.Config(t, meta.MaxMessageBytes); set && limit > int64(n.limits.LargeEntryBytes) {
			n.journal.ExpectExtents()
			return
		}
	}
}

// self has the data that all parts of a node share.
type self struct {
	cfg    Config
	limits *limits.Node
	clock  *nodeClock
	trace  trace.Sink
	// identity and journal are set once the node has found out which node of which cluster it is.
	identity bootstrap.Identity
	journal  *journal.Journal
	// proven: the node may act at its configured address (see claim). Until then it sends no raft
	// message, and does not announce the address.
	proven bool
	// serving: the node belongs to a cluster, and its replicas are open.
	serving bool
	// failed is the reason why the node cannot continue. It is nil while the node can continue.
	failed error
}

// Fail stops the node. From then on, the node sends and acknowledges nothing. Only the first error
// is kept.
func (s *self) Fail(err error) {
	if s.failed == nil {
		s.failed = cautioned(err)
		s.trace(trace.Event{Level: trace.Fatal, Name: "node failed", Detail: s.failed.Error()})
	}
}

// hurry makes an eager node repeat a step after growing pauses, until the step is done or the regular ticks come as
// often. The ticks must take the same step, because a node that is not eager relies on them alone.
func (s *self) hurry(step func() (done bool)) {
	if !s.cfg.Eager {
		return
	}
	var after func(pause env.Time)
	after = func(pause env.Time) {
		s.clock.callAfter(pause, func() {
			if s.failed == nil && !step() && pause < reconcileEvery*s.cfg.Tick {
				after(pause + pause/2)
			}
		})
	}
	after(env.Millisecond)
}

// nodeClock is time as the node sees it: ticks, timers, and how long the node has been up.
type nodeClock struct {
	source env.Clock
	// tick is the time between two ticks. nextTick is when the next one is due.
	tick, nextTick env.Time
	// ticks counts the ticks so far.
	ticks  uint64
	upFor  uptimeClock
	timers timers.Queue
}

func newNodeClock(source env.Clock, tick env.Time) *nodeClock {
	now := source.Now()
	return &nodeClock{source: source, tick: tick, nextTick: now + tick, upFor: uptimeClock{at: now, maxStep: maxStep}}
}

// wake calls onTick if a tick is due, and then runs the timers that are due.
func (c *nodeClock) wake(onTick func()) {
	now := c.source.Now()
	c.upFor.advance(now)
	if now >= c.nextTick {
		// After a pause, the node gets only one of the ticks that it missed. If it got all at once, a
		// follower might call an election before it reads the messages of its leader.
		c.nextTick = now + c.tick
		c.ticks++
		onTick()
	}

	// The count is fixed first, so that timers which add timers that are due cannot keep the loop going.
	for range c.timers.Len() {
		t := c.timers.PopDue(now)
		if t == nil {
			return
		}
		t.Do()
	}
}

// setWakeTime asks to be woken when the next tick or timer is due.
func (c *nodeClock) setWakeTime() { c.source.WakeAt(min(c.nextTick, c.timers.Next())) }

// callAfter runs a function when the given time has passed, during a Wake.
func (c *nodeClock) callAfter(wait env.Time, do func()) { c.timers.Call(c.source.Now()+wait, do) }

// Start implements fetch.Timers.
func (c *nodeClock) Start(t *timers.Timer, wait env.Time) { c.timers.Set(t, c.source.Now()+wait) }

// Stop implements fetch.Timers.
func (c *nodeClock) Stop(t *timers.Timer) { c.timers.Stop(t) }

// now is the time of the wall clock. The node writes it into log entries.
func (c *nodeClock) now() api.Milliseconds { return api.Milliseconds(c.source.Wall()) }

// uptime is how long the node has been up. A pause of the process counts as at most maxStep.
func (c *nodeClock) uptime() api.Milliseconds {
	return api.Milliseconds(c.upFor.until(c.source.Now()) / env.Millisecond)
}

// uptimeClock measures how long the node has been up. It adds up the intervals between readings of
// the monotonic clock, each capped at maxStep. Without the cap, a clock that stood still and then
// leapt ahead would make recent events seem old.
type uptimeClock struct {
	sum, at, maxStep env.Time
}

// maxStep caps the uptime that is added between two readings of the clock. The node reads the clock
// at every tick, so the cap applies only after the process was paused.
const maxStep = env.Second

func (u *uptimeClock) advance(now env.Time) {
	u.sum = u.until(now)
	u.at = now
}

func (u *uptimeClock) until(now env.Time) env.Time { return u.sum + min(now-u.at, u.maxStep) }

// bootstrapHost implements bootstrap.Host.
type bootstrapHost struct{ node *Node }

func (s bootstrapHost) Call(to env.Endpoint, q *api.Request, done func(*api.Response)) {
	s.node.calls.ask(to, q, done)
}
func (s bootstrapHost) After(wait env.Time, do func()) { s.node.clock.callAfter(wait, do) }
func (s bootstrapHost) Fail(err error)                 { s.node.Fail(err) }
func (s bootstrapHost) Opened(j *journal.Journal)      { s.node.journal = j }

func (s bootstrapHost) Knows(k bootstrap.Knowledge) { s.node.foreignClusters.knowledge = k }
func (s bootstrapHost) ExpectedBy() env.Endpoint    { return s.node.foreignClusters.expectedBy }

func (s bootstrapHost) Belongs(who bootstrap.Identity, joined bool) {
	s.node.identity = who
	s.node.reader.Node = who.Node
	if !joined {
		s.node.foreignClusters.askJoinTargets()
	}
}

func countTrue(flags ...bool) (n int) {
	for _, set := range flags {
		if set {
			n++
		}
	}
	return n
}
