package segment

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/files"
)

// scrub is the progress of the search for damage in files that nobody reads. At the end of the log,
// the search begins again.
type scrub struct {
	// segment is the raft index that names the next file to check. If retention has dropped that
	// file, Scrub checks the one after it.
	segment api.Index
	// at is the place in the file at which the check resumes.
	at   place
	term api.Term
	// left is how many bytes the present call of Scrub still has to check. It is above 0 only
	// during a call.
	left int64
	// ahead is how much a large frame has added to earlier calls. The next ones check that much less.
	ahead int64
}

// OnDamage sets the function that starts the repair of a damaged file; see Repair. The function
// gets the raft index by which the segment file is named.
func (s *Store) OnDamage(found func(api.Index)) { s.onDamage = found }

// Scrub checks the next part of the log, about as many bytes as given. It reports a damaged file to
// the function that OnDamage has set, and continues with the next file. If the previous call is
// unfinished, Scrub does nothing.
func (s *Store) Scrub(bytes int) {
	// A large frame is read whole. The calls after it pause, so that the scrub keeps its rate.
	if s.scrub.ahead >= int64(bytes) {
		s.scrub.ahead -= int64(bytes)
		return
	}
	if s.scrub.left <= 0 {
		s.scrub.left = int64(bytes)
		s.scrubNext()
	}
}

func (s *Store) scrubNext() {
	i, held := s.find(s.scrub.segment)
	if !held {
		s.scrub.at = place{}
	}
	if i == len(s.segments) {
		i = 0
	}
	g := s.segments[i]
	s.scrub.segment = g.index

	work := files.Work{Class: files.Scrub}
	if s.scrub.at.position == 0 {
		readStateFor(work, s.log(), File{g.index, g.length}, func(fr *Frame, err error) {
			if err != nil {
				s.scrubbedTo(g, s.scrub.at, 0, err)
				return
			}
			at := place{int64(fr.bytes()), fr.Index + 1, fr.Base}
			s.scrubbedTo(g, at, fr.Term, s.checkEnd(g, at))
		})
		return
	}

	w := &walk{
		f:     s.f,
		group: s.group,
		name:  g.name,
		work:  work,
		at:    s.scrub.at,
		end:   g.length,
		term:  s.scrub.term,
		load:  int(min(s.scrub.left, int64(s.limits.MaxLoadBytes))),
		store: s,
	}
	w.done = func(err error) {
		if err == nil {
			err = s.checkEnd(g, w.at)
		}
		s.scrubbedTo(g, w.at, w.term, err)
	}
	w.loadNext(0)
}

// checkEnd checks that the next file continues where the file g ends. It does nothing if the given
// place is not the end of g.
func (s *Store) checkEnd(g *segment, at place) error {
	i, held := s.find(g.index)
	hasNext := held && i < len(s.segments)-1
	if !hasNext || at.position < g.length {
		return nil
	}

	// A file that was cut between two frames has only valid frames. Only the next state frame shows the loss.
	next := s.segments[i+1]
	if at.index != next.index+1 || at.offset != next.base {
		return ErrFrame
	}
	return nil
}

// scrubbedTo records that segment g has been checked up to the given position, and continues from
// there. If g is damaged or ends there, it continues with the next segment.
func (s *Store) scrubbedTo(g *segment, at place, term api.Term, err error) {
	if err != nil {
		s.reportDamage(g)
	}

	s.scrub.left -= max(at.position-s.scrub.at.position, headerBytes)
	s.scrub.ahead = -s.scrub.left - int64(s.limits.MinLoadBytes) // less costs the disk next to nothing
	s.scrub.at = at
	s.scrub.term = term

	// The scrub goes on after a damaged file, because that file's repair may take long, and others may be damaged.
	if err != nil || at.position >= g.length {
		// This index need not name a file. scrubNext takes the first segment from there on.
		s.scrub.segment = g.index + 1
		s.scrub.at = place{}
		if g == s.active() {
			s.scrub.left = 0
		}
	}
	if s.scrub.left > 0 {
		s.scrubNext()
	}
}

// reportDamage calls onDamage for a damaged file, if the log still has it.
func (s *Store) reportDamage(g *segment) {
	if _, held := s.find(g.index); held && s.onDamage != nil {
		s.onDamage(g.index)
	}
}
