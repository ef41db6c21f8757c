package broker

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// This file connects the outbox with package lane.

// drainLane adds to a batch what its lane lets through. Each part leaves in a message of its own. So
// no append overtakes another, and the buffers of links stay small.
func (o *outbox) drainLane(out *outgoingBatch) {
	for part, a := out.lane.Next(); part != nil || a.Message != nil; part, a = out.lane.Next() {
		if out.begun && (part != nil || out.bytes >= o.limits.PeerBatchBytes) {
			o.send(out)
		}
		b := &o.batchFor(out.to).batch
		if part == nil {
			o.add(out, a.Group, a.Message)
			continue
		}
		if b.Parts = append(b.Parts, part); a.Message != nil {
			part.Append = o.packer.Pack(a.Group, a.Message)
		}
	}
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

func (o *outbox) tickLanes() {
	for _, out := range o.batches {
		out.lane.Tick()
		out.arriving.Tick()
	}
}

func (o *outbox) dropLane(peer env.Endpoint) {
	for _, out := range o.batches {
		if at, _ := o.directory.addressOf(out.to); at == peer {
			out.lane.Drop()
		}
	}
}

// isCongested reports whether the lane to a replica is half full. The other half is for new entries.
func (o *outbox) isCongested(group api.GroupID, to api.ReplicaID) bool {
	node, _ := o.directory.nodeOf(group, to)
	return slices.ContainsFunc(o.batches, func(out *outgoingBatch) bool {
		return out.to == node && out.lane.Bytes() >= o.limits.LaneBytes/2
	})
}
