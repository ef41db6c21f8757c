package broker

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/flow"
	"github.com/reprise-mq/reprise/broker/journal"
)

// This file connects the node's links and its disk with package flow.

const (
	// A link's window has at most 1/fewestPeers of the memory for peers.
	fewestPeers = 4
	// linkQueue is the target of a link's window. It does not grow with the node's tick, because the peer's echoes
	// wait in this queue: the end that allowed the longer one would starve the other.
	linkQueue = 50 * env.Millisecond
	// The disk's window has at least diskWindows times the least window of a link. It allows a queue of
	// diskQueueTicks, because long syncs are efficient, and no heartbeat waits for one.
	diskWindows, diskQueueTicks = 16, 3
	// A node that takes appends sends a batch at least every heardTicks, because it answers heartbeats.
	heardTicks = 6
)

func newGate(me *self) *flow.Gate {
	most := me.cfg.memoryShares().Uncommitted
	disk := flow.NewWindow(diskWindows*me.limits.WindowBytes, most, diskQueueTicks*me.cfg.Tick, 0)
	return &flow.Gate{MaxBytes: most, Disk: disk, Limits: me.limits}
}

// markDisk lets the next sync acknowledge the entries so far.
func (n *Node) markDisk() {
	disk := n.host.gate.Disk
	if mark := disk.Mark(n.clock.source); mark != 0 {
		n.journal.Append(journal.Update{}, func() { disk.Acknowledge(mark, n.clock.source.Now()) })
	}
}

func (o *outbox) mostWindowBytes() int {
	return o.cfg.memoryShares().Peers / max(fewestPeers, len(o.meta.state.Nodes())-1)
}

// To implements replica.Links.
func (o *outbox) To(group api.GroupID, r api.ReplicaID) *flow.Link {
	if node, ok := o.directory.nodeOf(group, r); ok {
		return o.find(node).link
	}
	return nil
}

// echoes reports whether marks travel in the batches to a node.
func (o *outbox) echoes(out *outgoingBatch) bool {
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

// sendMarked sends a batch if it is begun, and a mark unless that is 0.
func (o *outbox) sendMarked(out *outgoingBatch, mark flow.Mark) {
	if mark != 0 && o.echoes(out) {
		o.batchFor(out.to).batch.Mark, mark = uint64(mark), 0
	}
	if out.begun {
		o.transmit(out)
	}
	if mark == 0 {
		return
	}
	// Every node answers an empty request, which takes the same link.
	if address, ok := o.directory.addressOf(out.to); ok && o.proven {
		o.calls.send(address, &api.Request{}, func(*api.Response) { out.link.Acknowledge(mark, o.clock.source.Now()) })
	}
}

// receiveMarks handles what a batch has for the windows to and from its sender.
func (o *outbox) receiveMarks(sender api.NodeID, in *api.PeerBatch) {
	out := o.find(sender)
	out.heardAt, out.onlyAsks = o.clock.ticks, false
	o.strain.hear(in)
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
			o.batchFor(out.to).batch.Echo, out.toEcho = out.toEcho, 0
			out.batch.LowestRoundTrip = int64(out.link.Lowest())
		}
	}
}

// pace slows the gate down if a link is the bottleneck of new entries.
func (o *outbox) pace(gate *flow.Gate) {
	windows, busy := 0, false
	for _, out := range o.batches {
		windows, busy = windows+out.link.Size(), busy || out.link.IsBusy()
	}
	if busy {
		gate.Pace(windows)
	}
}

func (o *outbox) tickLinks() {
	most, full := o.mostWindowBytes(), false
	for _, out := range o.batches {
		out.lane.Tick()
		out.arriving.Tick()
		out.link.Most, full = most, full || out.link.WasFull()
		if mark := out.link.Tick(); mark != 0 {
			o.sendMarked(out, mark)
		}
	}
	o.strain.tick(full)
}

// linkLost forgets what was on its way to a node.
func (o *outbox) linkLost(peer env.Endpoint) {
	for _, out := range o.batches {
		if at, _ := o.directory.addressOf(out.to); at == peer {
			out.lane.Drop()
			out.link.Reset()
		}
	}
}
