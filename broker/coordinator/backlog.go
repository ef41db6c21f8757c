package coordinator

// Backlog reports the leader's unfinished work, and the sessions that it keeps of former members.
func (s *Shard) Backlog(note func(what string, amount int)) {
	if !s.leads {
		return
	}
	members := 0
	for _, g := range s.state.Groups() {
		members += g.Members
	}
	note("sessions of former members", max(0, len(s.sessions)-members))
	note("consumer groups whose topics are being updated", len(s.topics.proposed))
	note("transactions whose markers are being delivered", len(s.deliveries))
	note("changes of shares that are being delivered", len(s.changing))
	note("transactions for which requests wait", len(s.ending)+len(s.fetching))
}
