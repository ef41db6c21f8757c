package core

import (
	"maps"
	"slices"
)

// Backlog reports the work that the client has begun and not finished. Each amount returns to 0 once
// all operations have ended and all readers and consumers are closed. A phrase may be reported
// repeatedly. Backlog changes nothing.
func (c *Client) Backlog(note func(what string, amount int)) {
	note("operations", c.Pending())
	note("buffered bytes of records", c.buffered)
	note("requests in flight", len(c.network.inflight))
	// At rest, the refresh of the metadata and each idle writer have a timer.
	note("timers", max(0, c.timers.Len()-1-len(c.producer.writers)))
	for _, node := range slices.Sorted(maps.Keys(c.network.links)) {
		c.network.links[node].backlog(note)
	}
	for _, name := range slices.Sorted(maps.Keys(c.cluster.topics)) {
		t := c.cluster.topics[name]
		note("callers that wait for a look-up", len(t.waiters)+len(t.lateWaiters))
		if t.refreshing {
			note("look-ups of topics", 1)
		}
	}
	for _, key := range slices.SortedFunc(maps.Keys(c.producer.writers), compareWriterKeys) {
		c.producer.writers[key].backlog(note)
	}
}

func (l *link) backlog(note func(string, int)) {
	note("requests that wait for a link", len(l.held))
	if l.pinging {
		note("pings", 1)
	}
}

func (w *partitionWriter) backlog(note func(string, int)) {
	note("queued calls of Produce", len(w.queue)+len(w.requeue))
	note("queued bytes of records", w.queuedBytes)
	note("batches in flight", len(w.inflight))
	if w.lookingUp != nil || w.idState == idRequested {
		note("writers that wait for a topic or a producer id", 1)
	}
}

// Backlog reports by how many bytes the account of the fetched batches is wrong. It is always 0.
func (r *Reader) Backlog(note func(what string, amount int)) { r.assignment.backlog(note) }

// Backlog does what Reader.Backlog does.
func (k *Consumer) Backlog(note func(what string, amount int)) { k.assignment.backlog(note) }

func (a *assignment) backlog(note func(string, int)) {
	for _, p := range a.partitions {
		counted := p.fetched.bytes
		for _, batches := range p.fetched.answers {
			counted -= len(batches)
		}
		note("miscounted bytes of fetched batches", counted)
	}
}
