package broker

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
)

// Parked is what a node keeps for one connection of a client, and drops when that connection is lost.
type Parked struct {
	// Polls counts the places in partitions at which requests wait for records.
	Polls int
	// Reads counts the fetches that wait for memory or for the disk, and Writes the writes that wait at the gate.
	Reads, Writes int
	// Sessions counts what outlasts a request: a fetch session, a quota's pause, and the coordinators' note that
	// the connection is open.
	Sessions int
}

// Parked returns what the node keeps for each connection, for checks by other packages. It changes nothing.
func (n *Node) Parked() map[env.Endpoint]Parked {
	all := make(map[env.Endpoint]Parked)
	count := func(more Parked) func(env.Endpoint) {
		return func(client env.Endpoint) {
			p := all[client]
			all[client] = Parked{p.Polls + more.Polls, p.Reads + more.Reads, p.Writes + more.Writes, p.Sessions + more.Sessions}
		}
	}
	poll, session := count(Parked{Polls: 1}), count(Parked{Sessions: 1})

	for _, g := range n.local.order {
		if g.hasRecords() {
			g.partition().readers.VisitWaiting(poll)
		} else if m, ok := g.machine.(*shardMachine); ok {
			m.commits.VisitWaiting(poll)
		}
	}
	n.host.dispatcher.VisitWaiting(poll)
	n.reader.VisitReads(count(Parked{Reads: 1}))
	n.host.gate.VisitWaiting(count(Parked{Writes: 1}))
	n.reader.VisitSessions(session)
	n.handlers.quotas.meter.VisitMuted(session)
	for _, client := range slices.Sorted(maps.Keys(n.host.shardClients)) {
		session(client)
	}
	return all
}
