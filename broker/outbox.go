package broker

import (
	"cmp"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/flow"
	"github.com/reprise-mq/reprise/broker/internal/lane"
	"github.com/reprise-mq/reprise/broker/liveness"
	"github.com/reprise-mq/reprise/broker/peerbatch"
)

// outbox collects the messages to other nodes until the end of a flush. Then it sends each node one
// frame, with the messages of all groups.
type outbox struct {
	*self
	network   env.Network
	lender    env.Lender // may be nil
	calls     *calls
	directory *directory
	meta      *metaGroup
	roster    *roster
	space     *diskSpace
	sessions  *liveness.Sessions
	strain    strain
	// batches holds one batch per destination node, sorted by node id.
	batches []*outgoingBatch
	// packer encodes the raft messages of all batches, and owns their buffer.
	packer peerbatch.Packer
	// nonce differs from one start of the node to the next.
	nonce uint64
}

// find returns the batch for a node, which may not be begun.
func (o *outbox) find(to api.NodeID) *outgoingBatch {
	at, there := slices.BinarySearchFunc(o.batches, to, func(o *outgoingBatch, to api.NodeID) int { return cmp.Compare(o.to, to) })
	if !there {
		o.batches = slices.Insert(o.batches, at, o.newBatch(to))
	}
	return o.batches[at]
}

// batchFor returns the batch that is being collected for a node.
func (o *outbox) batchFor(to api.NodeID) *outgoingBatch {
	out := o.find(to)
	if !out.begun {
		out.begun = true
		out.batch.ClusterId, out.batch.From, out.batch.To = o.identity.Cluster, uint64(o.identity.Node), uint64(to)
		out.batch.LowSpace, out.batch.Level = o.space.low, uint64(o.cfg.Level)
		out.batch.SpareBytes = o.space.spareBytes()
		o.roster.tell(&out.batch)
		o.strain.tell(&out.batch)
	}
	return out
}

// queue passes a raft message to its lane if it belongs there, and otherwise to add.
func (o *outbox) queue(out *outgoingBatch, group api.GroupID, m *raftpb.Message) {
	if o.meta.state.Level() < api.SettingsLevel || !out.lane.Take(group, m, !out.link.Carries(peerbatch.AppendBytes(m.Entries))) {
		o.add(out, group, m)
	}
}

// add puts a raft message into a batch that is begun. It sends the batch when that has half of the window,
// so that the other half is on its way when the acknowledgement comes.
func (o *outbox) add(out *outgoingBatch, group api.GroupID, m *raftpb.Message) {
	if o.lender != nil && out.loan.Takes(m) {
		out.bytes += out.loan.Add(group, m)
	} else {
		out.bytes += o.packer.Add(&out.batch, group, m)
	}
	out.link.Add(peerbatch.AppendBytes(m.Entries))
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
	o.packer.Reset()
}

// send sends a batch if it is begun, and a mark if one is due.
func (o *outbox) send(out *outgoingBatch) { o.sendMarked(out, out.link.Mark(o.clock.source)) }

func (o *outbox) transmit(out *outgoingBatch) {
	if address, ok := o.directory.addressOf(out.to); ok && o.proven {
		out.batch.Session = uint64(o.sessions.NumberFor(out.to))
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
	b.Raft, b.Leaders, b.Heartbeats, b.HeartbeatAnswers = b.Raft[:0], b.Leaders[:0], b.Heartbeats[:0], b.HeartbeatAnswers[:0]
	b.Quiescent, b.Unreadable = b.Quiescent[:0], b.Unreadable[:0]
	b.Parts, b.LastPart, b.Mark, b.Echo, b.LowestRoundTrip = nil, 0, 0, 0, 0
	out.begun, out.bytes = false, 0
}

// announceLeader tells every node that this node leads a raft group, and which replicas are behind.
func (o *outbox) announceLeader(g *group) {
	hint := &api.LeaderHint{Group: uint64(g.id), Term: uint64(g.replica.Role().Term), Node: uint64(o.identity.Node), Behind: g.behind()}
	o.directory.noteHint(hint)
	for _, node := range o.meta.state.Nodes() {
		if node.ID != o.identity.Node {
			out := o.batchFor(node.ID)
			out.batch.Leaders = append(out.batch.Leaders, hint)
		}
	}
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
	lane     *lane.Sender
	arriving lane.Receiver
	// link has the window to the node. toEcho is the node's last mark, until it is returned.
	link   *flow.Link
	toEcho uint64
	// heardAt is the tick of the node's last batch. onlyAsks: the node asks for pieces, but sends no batches and so
	// no echoes. It does so while it repairs the log of meta at its start.
	heardAt  uint64
	onlyAsks bool
	// pieceBytes is the size of the pieces of segments that wait for a turn at link.
	pieceBytes int
}

func (o *outbox) newBatch(to api.NodeID) *outgoingBatch {
	out := &outgoingBatch{to: to, lane: lane.NewSender(o.limits, o.nonce)}
	window := flow.NewWindow(o.limits.WindowBytes, o.mostWindowBytes(), min(o.cfg.Tick, linkQueue), o.nonce)
	out.link = flow.NewLink(window, outgoingLane{out.lane, o, out})
	out.message.Body = &api.Message_Peer{Peer: &out.batch}
	return out
}
