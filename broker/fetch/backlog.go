package fetch

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
)

// Backlog reports what running fetches and searches hold.
func (r *Reader) Backlog(note func(what string, amount int)) {
	note("bytes reserved for fetches", r.taken)
	note("fetches that wait for memory", len(r.queue))
	note("searches by time", r.seeks)
	note("reads for terms", r.probes+len(r.queuedProbes))
}

// VisitReads calls visit with the client of each fetch that waits for memory or for the disk.
func (r *Reader) VisitReads(visit func(client env.Endpoint)) {
	for _, f := range slices.Concat(r.queue, r.reading) {
		if !f.done {
			visit(f.client)
		}
	}
}

// VisitSessions calls visit with each client that has a session.
func (r *Reader) VisitSessions(visit func(client env.Endpoint)) {
	for _, client := range slices.Sorted(maps.Keys(r.sessions)) {
		visit(client)
	}
}

// VisitWaiting calls visit with the client of each request that waits for records.
func (p *Partition) VisitWaiting(visit func(client env.Endpoint)) {
	for _, f := range p.waiting {
		visit(f.client)
	}
	p.watchList.VisitWaiting(visit)
}

// VisitWaiting calls visit with the client of each watched position. It leaves out those that a session keeps
// between two requests.
func (l *watchList) VisitWaiting(visit func(client env.Endpoint)) {
	for _, p := range l.positions {
		w := p.watch
		isKept := w.reader.sessions[w.client] == w && w.kept[p.at.GetKey()] == p
		if w.waits() || !isKept {
			visit(w.client)
		}
	}
}
