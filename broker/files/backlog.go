package files

// Backlog reports the disk calls that have no result yet.
func (f *Files) Backlog(note func(what string, amount int)) {
	note("syncs under way", len(f.syncs))
	note("reads of the disk under way", len(f.loads)+len(f.lists))
	note("reads and writes that wait for the disk's budget", f.Waiting())
}
