package broker

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/entrylane"
	"github.com/reprise-mq/reprise/broker/internal/flow"
	"github.com/reprise-mq/reprise/broker/liveness"
	"github.com/reprise-mq/reprise/broker/peerbatch"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/timers"
)

// This file holds what a node sends to other nodes: the outbox with its batches, its windows (package flow) and
// its lanes for large entries (package entrylane), and the calls that wait for an answer.

// outbox collects the messages to other nodes until the end of a flush. Then it sends each node one
// frame, with the messages of all groups.
type outbox struct {
	*self
	network    env.Network
	lender     env.Lender                // may be nil
	received   func(env.Endpoint) uint64 // see World.Received
	calls      *calls
	directory  *directory
	meta       *metaGroup
	roster     *roster
	space      *diskSpace
	speeds     *diskSpeeds
	sessions   *liveness.Sessions
	witness    *witness
	saturation saturation
	// batches holds one batch per destination node, sorted by node id.
	batches []*outgoingBatch
	// packer encodes the raft messages of all batches, and owns their buffer.
	packer peerbatch.Packer
	// nonce differs from one start of the node to the next.
	nonce uint64
}

// outgoingBatch is the batch for one node. Its memory is reused.
type outgoingBatch struct {
	to    api.NodeID
	batch api.PeerBatch
	// loan has the raft messages that follow those of batch.
	loan peerbatch.Loan
	// message has batch as its body.
	message api.Message
	// begun is set once the batch's header is filled in. sendAll sends only such batches.
	begun bool
	// bytes is the approximate size of the batch's raft messages.
	bytes int
	// lane has the large entries for the node, and arriving the one from it.
	entryLane *entrylane.Sender
	arriving  entrylane.Receiver
	// link has the window to the node. toEcho is the node's last mark, until it is returned.
	link   *flow.Link
	toEcho uint64
	// heardAt is the tick of the node's last batch. onlyAsks: the node asks for pieces, but sends no batches and so
	// no echoes. It does so while it repairs the log of meta at its start.
	heardAt  uint64
	onlyAsks bool
	// received is World.Received at the last tick. crawledAt is the last tick in which data came, but no batch ended.
	received, crawledAt uint64
	// diskToldAt is the tick of the last batch that had the speed of the disk.
	diskToldAt uint64
	// pieceBytes is the size of the pieces of segments that wait for a turn at link.
	pieceBytes int
}

const (
	// A link's window has at most 1/fewestPeers of the memory for peers.
	fewestPeers = 4
	// linkQueue is the target of a link's window. It does not grow with the node's tick, because the peer's echoes
	// wait in this queue: the end that allowed the longer one would starve the other.
	linkQueue = 50 * env.Millisecond
	// The disk's window has at least diskWindows times the least window of a link. It allows a queue of
	// diskQueueTicks, because long syncs are efficient, and no heartbeat waits for one.
	diskWindows    = 16
	diskQueueTicks = 3
	// A node that takes appends sends a batch at least every heardTicks, because it answers heartbeats.
	heardTicks = 6
	// Fewer bytes in a tick than crawlBytes may be the transport's own probes.
	crawlBytes = 512
)

// To implements replica.Links.
func (o *outbox) To(group api.GroupID, r api.ReplicaID) *flow.Link {
	if node, ok := o.directory.nodeOf(group, r); ok {
		return o.find(node).link
	}
	return nil
}

// Congested implements replica.Links.
func (o *outbox) Congested(group api.GroupID, to api.ReplicaID) bool {
	node, ok := o.directory.nodeOf(group, to)
	return ok && o.find(node).entryLane.Bytes() >= o.limits.LaneBytes
}

// Strained implements replica.Links.
func (o *outbox) Strained() bool { return o.saturation.lasts() }

// Contact implements replica.Links.
func (o *outbox) Contact(group api.GroupID, r api.ReplicaID) (anything, slowMessage int) {
	node, _ := o.directory.nodeOf(group, r)
	at, there := o.search(node)
	if !there {
		return math.MaxInt, math.MaxInt
	}
	out := o.batches[at]
	return int(o.clock.ticks - max(out.heardAt, out.crawledAt)), int(o.clock.ticks - out.crawledAt)
}

// watchArrival is called once a tick. It notices a message that takes longer than that to arrive.
func (o *outbox) watchArrival(out *outgoingBatch) {
	address, ok := o.directory.addressOf(out.to)
	if !ok || o.received == nil {
		return
	}
	received := o.received(address)
	if received >= out.received+crawlBytes && o.clock.ticks > out.heardAt+1 {
		out.crawledAt = o.clock.ticks
	}
	out.received = received
}

// find returns the batch for a node, which may not be begun.
func (o *outbox) find(to api.NodeID) *outgoingBatch {
	at, there := o.search(to)
	if !there {
		o.batches = slices.Insert(o.batches, at, o.newBatch(to))
	}
	return o.batches[at]
}

func (o *outbox) search(to api.NodeID) (at int, there bool) {
	return slices.BinarySearchFunc(o.batches, to, func(out *outgoingBatch, to api.NodeID) int {
		return cmp.Compare(out.to, to)
	})
}

func (o *outbox) newBatch(to api.NodeID) *outgoingBatch {
	out := &outgoingBatch{to: to, entryLane: entrylane.NewSender(o.limits, o.nonce)}
	window := flow.NewWindow(o.limits.WindowBytes, o.mostWindowBytes(), min(o.cfg.Tick, linkQueue), o.nonce)
	out.link = flow.NewLink(window, largeEntrySender{Sender: out.entryLane, outbox: o, out: out})
	out.message.Body = &api.Message_Peer{Peer: &out.batch}
	return out
}

// batchFor returns the batch that is being collected for a node.
func (o *outbox) batchFor(to api.NodeID) *outgoingBatch {
	out := o.find(to)
	if !out.begun {
		out.begun = true
		out.batch.ClusterId = o.identity.Cluster
		out.batch.From = uint64(o.identity.Node)
		out.batch.To = uint64(to)
		out.batch.LowSpace = o.space.low
		out.batch.Level = uint64(o.cfg.Level)
		out.batch.SpareBytes = o.space.spareBytes()
		o.tellDiskSpeed(out)
		o.roster.tell(&out.batch)
		o.saturation.tell(&out.batch)
	}
	return out
}

// tellDiskSpeed adds the speed of the disk to the first batch of each tick. It changes no more often.
func (o *outbox) tellDiskSpeed(out *outgoingBatch) {
	out.batch.Disk = nil
	if out.diskToldAt != o.clock.ticks {
		out.diskToldAt = o.clock.ticks
		out.batch.Disk = &o.speeds.told
	}
}

// queue passes a raft message to its lane if it belongs there, and otherwise to add.
func (o *outbox) queue(out *outgoingBatch, group api.GroupID, m *raftpb.Message) {
	if o.meta.state.Level() >= api.SettingsLevel {
		tooLarge := !out.link.Carries(peerbatch.AppendBytes(m.Entries))
		if out.entryLane.Take(group, m, tooLarge) {
			return
		}
	}
	o.add(out, group, m)
}

// add puts a raft message into a batch that is begun, and sends the batch if it is full.
func (o *outbox) add(out *outgoingBatch, group api.GroupID, m *raftpb.Message) {
	if o.lender != nil && out.loan.Takes(m) {
		out.bytes += out.loan.Add(group, m)
	} else {
		out.bytes += o.packer.Add(&out.batch, group, m)
	}
	out.link.Add(peerbatch.AppendBytes(m.Entries))

	// A batch leaves when it has half of the window, so that the other half is on its way when the
	// acknowledgement comes.
	if out.bytes >= o.limits.PeerBatchBytes || out.link.Unmarked() >= out.link.Size()/2 {
		o.send(out)
	}
}

// greetAll makes sure that every other node gets a batch, if only an empty one.
func (o *outbox) greetAll() {
	for _, node := range o.meta.state.Nodes() {
		if node.ID != o.identity.Node {
			o.batchFor(node.ID)
		}
	}
}

// sendAll sends all batches.
func (o *outbox) sendAll() {
	for _, out := range o.batches {
		out.link.Serve()
		o.send(out)
	}
	// The batches for all nodes point into the packer's buffer, so it is freed only after the last one.
	o.packer.Reset()
}

// send sends a batch if it is begun, and a mark if one is due.
func (o *outbox) send(out *outgoingBatch) { o.sendMarked(out, out.link.Mark(o.clock.source)) }

// transmit hands a batch to the network, and empties it for reuse. It drops the batch if the receiver's
// address is unknown, or if this node has not proven its own.
func (o *outbox) transmit(out *outgoingBatch) {
	if address, ok := o.directory.addressOf(out.to); ok && o.proven {
		out.batch.Session = uint64(o.sessions.NumberFor(out.to))
		// The counter is taken last, so that it covers every promise in the batch.
		o.witness.tell(&out.batch)
		if out.loan.IsEmpty() {
			o.network.Send(address, &out.message)
		} else {
			pieces, sum := out.loan.End(&out.batch)
			o.lender.SendPieces(address, pieces, sum)
		}
	} else {
		out.loan = peerbatch.Loan{}
	}

	b := &out.batch
	clear(b.Raft)
	clear(b.Leaders)
	b.Raft = b.Raft[:0]
	b.Leaders = b.Leaders[:0]
	b.Heartbeats = b.Heartbeats[:0]
	b.HeartbeatAnswers = b.HeartbeatAnswers[:0]
	b.Quiescent = b.Quiescent[:0]
	b.Unreadable = b.Unreadable[:0]
	b.Parts = nil
	b.LastPart = 0
	b.Mark = 0
	b.Echo = 0
	b.LowestRoundTrip = 0
	out.begun = false
	out.bytes = 0
}

// announceLeader tells every node that this node leads a raft group, and which replicas are behind.
func (o *outbox) announceLeader(g *group) {
	hint := &api.LeaderHint{
		Group:  uint64(g.id),
		Term:   uint64(g.replica.Role().Term),
		Node:   uint64(o.identity.Node),
		Behind: g.behind(),
	}
	o.directory.noteHint(hint)
	for _, node := range o.meta.state.Nodes() {
		if node.ID != o.identity.Node {
			out := o.batchFor(node.ID)
			out.batch.Leaders = append(out.batch.Leaders, hint)
		}
	}
}

func (o *outbox) mostWindowBytes() int {
	return o.cfg.memoryShares().Peers / max(fewestPeers, len(o.meta.state.Nodes())-1)
}

// echoes reports whether marks travel in the batches to a node.
func (o *outbox) echoes(out *outgoingBatch) bool {
	// A node that only asks for pieces sends no batches, so the window would wait in vain for its echoes.
	return !out.onlyAsks && min(o.cfg.Level, o.directory.sightings[out.to].level) >= api.FlowLevel
}

// asker returns the batch for a node that asks for a piece, or nil if the address is no node's.
func (o *outbox) asker(peer env.Endpoint) *outgoingBatch {
	for _, out := range o.batches {
		if at, _ := o.directory.addressOf(out.to); at == peer {
			out.onlyAsks = o.clock.ticks > out.heardAt+heardTicks
			return out
		}
	}
	return nil
}

// callSyncs is for how many calls of a disk the answer to a request may wait.
const callSyncs = 4

// answerTime returns how long disks may delay the answer of the node at an address. A call that hangs there
// does not count, because another node may be able to answer.
func (o *outbox) answerTime(peer env.Endpoint) env.Time {
	if !o.speeds.anySlow() {
		return 0
	}
	for _, node := range o.meta.state.Nodes() {
		at, _ := o.directory.addressOf(node.ID)
		isPeer := at == peer || peer == ownEndpoint && node.ID == o.identity.Node
		if speed, known := o.speeds.present(node.ID); isPeer && known {
			// The node may wait for its followers. The voters of meta stand for them, because the group is unknown here.
			ticks := max(o.speeds.ticksOf(max(speed.Sync, speed.Read)), o.meta.group.syncTicks())
			return callSyncs * env.Time(ticks) * o.cfg.Tick
		}
	}
	return 0
}

// sendMarked sends a batch if it is begun, and a mark unless that is 0.
func (o *outbox) sendMarked(out *outgoingBatch, mark flow.Mark) {
	if mark != 0 && o.echoes(out) {
		o.batchFor(out.to).batch.Mark = uint64(mark)
		mark = 0
	}
	if out.begun {
		o.transmit(out)
	}
	if mark == 0 {
		return
	}

	// The mark cannot travel in a batch. But every node answers an empty request, which takes the same link.
	if address, ok := o.directory.addressOf(out.to); ok && o.proven {
		o.calls.send(address, &api.Request{}, func(*api.Response) {
			out.link.Acknowledge(mark, o.clock.source.Now())
		})
	}
}

// receiveMarks handles what a batch has for the windows to and from its sender.
func (o *outbox) receiveMarks(sender api.NodeID, in *api.PeerBatch) {
	out := o.find(sender)
	out.heardAt = o.clock.ticks
	out.onlyAsks = false
	o.saturation.hear(in)

	if in.GetEcho() != 0 {
		out.link.Acknowledge(flow.Mark(in.GetEcho()), o.clock.source.Now())
		out.link.Agree(env.Time(in.GetLowestRoundTrip()))
	}
	if in.GetMark() != 0 {
		out.toEcho = in.GetMark()
	}
}

// echoMarks lets other nodes send more, unless the disk has yet to take what they have sent.
func (o *outbox) echoMarks(disk *flow.Window) {
	for _, out := range o.batches {
		if out.toEcho != 0 && disk.HasRoom() {
			o.batchFor(out.to).batch.Echo = out.toEcho
			out.toEcho = 0
			out.batch.LowestRoundTrip = int64(out.link.Lowest())
		}
	}
}

// pace slows the gate down if a link is the bottleneck of new entries.
func (o *outbox) pace(gate *flow.Gate) {
	windows := 0
	busy := false
	for _, out := range o.batches {
		windows += out.link.Size()
		busy = busy || out.link.IsBusy()
	}
	if busy {
		gate.Pace(windows)
	}
}

func (o *outbox) tickLinks() {
	most := o.mostWindowBytes()
	full := false
	for _, out := range o.batches {
		out.entryLane.Tick()
		out.arriving.Tick()
		o.watchArrival(out)
		full = full || out.link.WasFull()
		out.link.Most = most
		heard := o.clock.ticks < out.heardAt+o.cfg.stretch(silentTicks)
		if mark := out.link.Tick(heard); mark != 0 {
			o.sendMarked(out, mark)
		}
	}
	o.saturation.tick(full)
}

// linkLost forgets what was on its way to a node.
func (o *outbox) linkLost(peer env.Endpoint) {
	for _, out := range o.batches {
		if at, _ := o.directory.addressOf(out.to); at == peer {
			out.entryLane.Drop()
			out.link.Reset()
		}
	}
}

func newGate(me *self) *flow.Gate {
	most := me.cfg.memoryShares().Uncommitted
	disk := flow.NewWindow(diskWindows*me.limits.WindowBytes, most, diskQueueTicks*me.cfg.Tick, 0)
	return &flow.Gate{MaxBytes: most, Disk: disk, Limits: me.limits}
}

// largeEntrySender implements flow.Lane. It sends the large entries that wait in the lane to one node.
type largeEntrySender struct {
	*entrylane.Sender
	outbox *outbox
	out    *outgoingBatch
}

// Send adds the lane's next part or append to the batch.
func (l largeEntrySender) Send() int {
	o := l.outbox
	out := l.out
	part, a := l.Next(out.link.Share())
	if part == nil {
		o.add(o.batchFor(out.to), a.Group, a.Message)
		return peerbatch.AppendBytes(a.Message.Entries)
	}

	// Each part begins a message of its own, so that no append overtakes another.
	o.send(out)
	b := &o.batchFor(out.to).batch
	b.Parts = append(b.Parts, part)
	if a.Message != nil {
		part.Append = o.packer.Pack(a.Group, a.Message)
	}
	out.link.Add(len(part.Data))
	return len(part.Data)
}

// saturationTicks is how long the links count as saturated after one of them was full.
const saturationTicks = 100

// saturation records whether a link of this node or of a peer has lately been full. A full link drops packets, and
// TCP then pauses for 200 ms or more, whatever the window. So replicas wait longer for each other meanwhile.
type saturation struct {
	// own and heard are the ticks of saturation that remain, for this node's links and for those of its peers.
	own, heard int
}

func (s *saturation) lasts() bool { return s.own > 0 || s.heard > 0 }

func (s *saturation) tick(full bool) {
	s.own = max(s.own-1, 0)
	s.heard = max(s.heard-1, 0)
	if full {
		s.own = saturationTicks
	}
}

func (s *saturation) tell(out *api.PeerBatch) { out.Strained = s.own > 0 }

func (s *saturation) hear(in *api.PeerBatch) {
	if in.GetStrained() {
		s.heard = saturationTicks
	}
}

// calls tracks this node's unanswered requests to other nodes.
type calls struct {
	*self
	network env.Network
	last    uint64
	waiting map[uint64]call
	// extraTime returns how much longer than callPatience the node at an address may need, because disks are slow.
	extraTime func(env.Endpoint) env.Time
}

type call struct {
	to   env.Endpoint
	done func(*api.Response)
	// timeout ends the call if no answer comes.
	timeout *timers.Timer
}

const (
	// callPatience is how long a node waits for the answer of another.
	callPatience = 2 * env.Second
	// A produce gets one more second for each produceRate bytes. At that rate its batch can cross a busy link of
	// 2 Mbit/s to the leader, and then the links to the followers.
	produceRate = 64 << 10
)

// patienceFor returns how long a request may take. A produce that times out is still stored, so its sender would
// repeat it without end if each attempt took too long.
func patienceFor(request *api.Request) env.Time {
	return callPatience + env.Time(len(request.GetProduce().GetBatch())/produceRate)*env.Second
}

func newCalls(me *self, network env.Network, random *prng.Stream) *calls {
	// The ids begin at a random number. So a late response to a request from before a restart
	// matches no call.
	return &calls{self: me, network: network, last: random.Uint64() >> 16, waiting: make(map[uint64]call)}
}

// send sends a request to another node of the cluster. It calls done() exactly once, with the
// answer or with an error of the link. A node of another cluster answers WRONG_CLUSTER.
func (c *calls) send(to env.Endpoint, request *api.Request, done func(*api.Response)) {
	request.ClusterId = c.identity.Cluster
	c.ask(to, request, done)
}

// ask is like send, but the other node may belong to any cluster.
func (c *calls) ask(to env.Endpoint, request *api.Request, done func(*api.Response)) {
	c.last++
	id := c.last
	request.Id = id
	due := c.clock.source.Now() + patienceFor(request)
	timeout := &timers.Timer{}
	timeout.Do = func() {
		// The extra time is looked up again and again, because it ends if the node fails or its disk recovers.
		if now := c.clock.source.Now(); now < due+c.extraTime(to) {
			c.clock.timers.Set(timeout, now+compareEvery*c.cfg.Tick)
			return
		}
		c.finish(id, &api.Response{Error: api.Errorf(api.Code_TIMED_OUT, "no answer from %s", to)})
	}
	c.waiting[id] = call{to: to, done: done, timeout: timeout}
	c.clock.timers.Set(timeout, due)
	c.network.Send(to, &api.Message{Body: &api.Message_Request{Request: request}})
}

// answered passes a response to the call that waits for it, or drops it if no call waits. Only the
// id identifies the call, because a node may answer from another address.
func (c *calls) answered(response *api.Response) { c.finish(response.GetId(), response) }

// lost fails all calls to an endpoint.
func (c *calls) lost(peer env.Endpoint) {
	for _, id := range slices.Sorted(maps.Keys(c.waiting)) {
		if c.waiting[id].to == peer {
			c.finish(id, &api.Response{Error: api.Errorf(api.Code_DISCONNECTED, "link to %s broke", peer)})
		}
	}
}

func (c *calls) finish(id uint64, response *api.Response) {
	if waiting, ok := c.waiting[id]; ok {
		delete(c.waiting, id)
		c.clock.timers.Stop(waiting.timeout)
		waiting.done(response)
	}
}
