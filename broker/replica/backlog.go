package replica

// Backlog reports the replica's unfinished work.
func (r *Replica) Backlog(note func(what string, amount int)) {
	noteIf := func(what string, underWay bool) {
		if underWay {
			note(what, 1)
		}
	}
	note("reads that count against the limit", r.reads.waiting)
	note("reads that wait for a quorum", len(r.reads.unsent)+len(r.reads.unconfirmed)+len(r.reads.confirmed))
	for _, s := range r.snapshots.sent {
		noteIf("snapshots that wait for an answer", r.awaitsSnapshot(s.to))
	}
	note("responses that wait for a cut of a segment", r.direct.cuts+len(r.direct.held))
	noteIf("copies of logs", r.snapshots.copying != nil || r.snapshots.copied != nil)
	noteIf("checkpoints under way", r.checkpointing)
	if r.store != nil {
		r.store.Backlog(note)
	}
}
