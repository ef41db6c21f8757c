package journal

// Backlog reports the callers that wait for a sync, and by how much the journal's accounts of its
// images are wrong.
func (j *Journal) Backlog(note func(what string, amount int)) {
	note("callers that wait for the journal", len(j.waiting)+len(j.inFlightWaiters)+len(j.holders))
	images, bytes := 0, 0
	for _, f := range j.live {
		images, bytes = images+f.images, bytes+f.bytes
	}
	for _, group := range j.Groups() {
		i := j.images[group]
		note("miscounted bytes of entries", i.bytes-totalBytes(i.entries))
		if i.firstFile != nil {
			images, bytes = images-1, bytes-i.bytes
		}
	}
	note("miscounted images in journal files", images)
	note("miscounted bytes in journal files", bytes)
}
