package segment

// The disk may lose the oldest file of a log. The other files do not show that, because retention
// removes the oldest files, too. So the caller has to say what the log must still have.

// Missing reports whether the log's oldest file has been lost, that is, whether the remaining files
// lack something that must be kept. If so, it returns the file that belongs just before them.
func (s *Store) Missing(keep Keep) (DamagedFile, bool) {
	first := s.segments[0]
	if !keep.reachesBefore(first) || first.previous == 0 {
		return DamagedFile{}, false
	}
	return DamagedFile{File: File{Segment: first.previous}, Last: first.index}, true
}

// Prepend adds a repaired file at the beginning of the log. done gets false if this fails: a file
// may be unreadable, or retention may meanwhile have dropped the file that follows.
func (s *Store) Prepend(file DamagedFile, done func(bool)) {
	first := s.segments[0]
	readState(s.log(), file.File, func(older *Frame, err error) {
		if err != nil {
			done(false)
			return
		}
		readState(s.log(), File{first.index, first.length}, func(newer *Frame, err error) {
			if err != nil {
				s.reportDamage(first)
			}
			done(err == nil && first == s.segments[0] && s.prepend(file, older, newer))
		})
	})
}

// prepend adds a file at the beginning of the log. It takes two state frames: older is that of the
// added file, and newer is that of the next file. The newer frame lists the raft terms that began
// in the added file. prepend returns false if the two frames are inconsistent.
func (s *Store) prepend(file DamagedFile, older, newer *Frame) bool {
	begin := termStart{older.Index, older.Term}
	_, starts, err := decodeState(newer, begin)
	if err != nil || previousSegment(newer) != older.Index || older.Base > newer.Base || older.Term > newer.Term {
		return false
	}
	g := s.newSegment(older, int64(older.bytes()))
	g.length, g.synced = file.Length, file.Length
	s.segments = append([]*segment{g}, s.segments...)
	s.terms = append(append([]termStart{begin}, starts...), s.terms[1:]...)
	s.touch(g)
	return true
}
