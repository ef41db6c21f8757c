package segment

// target compares a place with the raft index or the offset that a read wants. The result is
// negative if the place lies before it, and positive if the place lies beyond it.
type target func(place) int

// seek finds the place in g from which to read for a target. Beyond the indexed part of the file, it
// goes from header to header, and extends the index. It does not read the data of large frames.
//
// seek stops at anything that it cannot read. The read that follows then finds the damage.
func (s *Store) seek(g *segment, to target, done func(place)) {
	if at := g.nearest(to); at != g.edge || to(at) == 0 {
		done(at)
		return
	}
	s.skipFrames(g, g.edge, s.limits.MinLoadBytes, to, done)
}

// skipFrames loads the given number of bytes at a place, and skips the frames whose headers are in
// them. The search continues with further loads, up to the frame that holds the target.
func (s *Store) skipFrames(g *segment, at place, load int, to target, done func(place)) {
	start := at.position
	s.f.Load(g.name, start, int(min(int64(load), g.length-start)), func(data []byte, err error) {
		if err != nil || len(data) < headerBytes {
			done(at)
			return
		}
		var h header
		for at.position-start+headerBytes <= int64(len(data)) {
			h, err = decodeHeader(s.group, data[at.position-start:])
			next := place{at.position + int64(h.bytes()), at.index + 1, h.frame.nextOffset()}
			if err != nil || !at.fits(&h.frame) || next.position >= g.length || to(next) > 0 {
				done(at)
				return
			}
			g.noteFrame(at, next)
			at = next
		}
		// The next frames are probably about as large as the last one.
		if h.bytes() >= s.limits.SkippedBytes {
			s.skipFrames(g, at, headerBytes, to, done)
		} else {
			s.skipFrames(g, at, min(4*max(load, s.limits.MinLoadBytes), s.limits.MaxLoadBytes), to, done)
		}
	})
}
