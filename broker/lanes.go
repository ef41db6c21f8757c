package broker

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/lane"
	"github.com/reprise-mq/reprise/broker/peerbatch"
)

// This file connects the outbox with package lane.

// outgoingLane implements flow.Lane.
type outgoingLane struct {
	*lane.Sender
	outbox *outbox
	out    *outgoingBatch
}

// Send adds the lane's next part or append to the batch. Each part begins a message of its own, so no
// append overtakes another.
func (l outgoingLane) Send() int {
	o, out := l.outbox, l.out
	part, a := l.Next(out.link.Share())
	if part == nil {
		o.add(o.batchFor(out.to), a.Group, a.Message)
		return peerbatch.AppendBytes(a.Message.Entries)
	}
	o.send(out)
	b := &o.batchFor(out.to).batch
	if b.Parts = append(b.Parts, part); a.Message != nil {
		part.Append = o.packer.Pack(a.Group, a.Message)
	}
	out.link.Add(len(part.Data))
	return len(part.Data)
}

// receiveParts handles what a batch has for the lanes to and from its sender.
func (n *Node) receiveParts(sender api.NodeID, in *api.PeerBatch) {
	if in.GetLastPart() != 0 {
		n.outbox.find(sender).lane.Acknowledge(in.GetLastPart())
	}
	for _, part := range in.GetParts() {
		if part.GetNumber() == 0 { // a gap report
			n.outbox.find(sender).lane.Repeat()
			continue
		}
		out := n.outbox.batchFor(sender)
		a, gap := out.arriving.Add(part)
		out.arriving.Allocate(n.jobs.RunNow, func() { n.outbox.batchFor(sender).batch.LastPart = out.arriving.Last() })
		out.batch.LastPart = out.arriving.Last()
		if gap {
			out.batch.Parts = append(out.batch.Parts, &api.EntryPart{})
		}
		if a.Message != nil {
			n.receiveRaft(sender, a.Group, a.Message)
		}
	}
}

// Congested implements replica.Links.
func (o *outbox) Congested(group api.GroupID, to api.ReplicaID) bool {
	node, ok := o.directory.nodeOf(group, to)
	return ok && o.find(node).lane.Bytes() >= o.limits.LaneBytes
}
