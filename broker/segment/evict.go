package segment

// EvictUnread drops the part of the log between two checkpoints from the disk's cache. It does nothing
// if records were read since its last call, because their reader will need that part, too.
func (s *Store) EvictUnread(from, to Position) {
	if s.hasReader {
		s.hasReader = false
		return
	}
	for i, _ := s.find(from.Segment); i < len(s.segments) && s.segments[i].index <= to.Segment; i++ {
		g := s.segments[i]
		start, end := int64(0), g.length
		if g.index == from.Segment {
			start = from.Length
		}
		if g.index == to.Segment {
			end = to.Length
		}
		s.f.Evict(g.name, start, end)
	}
}
