package broker

// Backlog reports the work that the node has begun and not finished, and bytes that its budgets count
// wrongly. Each amount is 0 in a healthy cluster without requests, except during regular work such as
// a scrub. A phrase may be reported once for each replica. Backlog changes nothing.
func (n *Node) Backlog(note func(what string, amount int)) {
	// A node in --join may be gone for good, and is asked for minutes. announcer.watch always has a timer.
	note("requests to other nodes", max(0, len(n.calls.waiting)-n.strangers.asking))
	note("timers", n.clock.timers.Len()-n.strangers.asking-1)
	note("requests for pieces of segments", len(n.host.pieces.sentOnce)+len(n.host.pieces.held)+len(n.host.pieces.limit.queue))
	note("groups that wait for the disk", len(n.stall.frozen))
	note("claims to its address under way", countTrue(n.announcer.claiming))
	note("bytes of writes that wait for a coordinator", n.host.heldBytes)
	note("bytes of jobs", n.jobs.Bytes())
	for _, out := range n.outbox.batches {
		note("bytes of large entries for other nodes", out.lane.Bytes())
		note("loads for other nodes", out.link.Loads())
	}
	note("bytes of writes under way", n.host.gate.Bytes())
	n.disk.Backlog(note)
	n.reader.Backlog(note)
	n.host.dispatcher.Backlog(note)
	n.keeper.cache.Backlog(note)
	if n.journal != nil {
		n.journal.Backlog(note)
	}
	for _, g := range n.local.order {
		g.backlog(note)
	}
}

func (g *group) backlog(note func(string, int)) {
	note("waiting proposals", len(g.waiting))
	note("steps of the reconciler under way", countTrue(g.levelProposed, g.retentionProposed, g.metaConfirming))
	note("replicas that are not open", countTrue(g.replica == nil, g.restoring))
	if g.replica == nil {
		return
	}
	g.replica.Backlog(note)
	g.machine.backlog(note)
}

func countTrue(flags ...bool) (n int) {
	for _, set := range flags {
		if set {
			n++
		}
	}
	return n
}
