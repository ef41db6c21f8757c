package fetch

// Backlog reports what running fetches and searches hold.
func (r *Reader) Backlog(note func(what string, amount int)) {
	note("bytes reserved for fetches", r.taken)
	note("fetches that wait for memory", len(r.queue))
	note("searches by time", r.seeks)
	note("reads for terms", r.probes+len(r.queuedProbes))
}
