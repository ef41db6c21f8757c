package segment

import (
	"fmt"
	"sort"

	"github.com/reprise-mq/reprise/broker/api"
)

// Locate returns the first offset of the segment that has an offset, which must not be below Start,
// and the number of later segments.
func (s *Store) Locate(offset api.Offset) (base api.Offset, later int) {
	n := s.firstAbove(offset)
	return s.segments[n-1].base, len(s.segments) - n
}

// ReadState reads the state frame of one of the later segments that Locate counts; n is 0 for the
// next one. The error is ErrGone or ErrDamaged.
func (s *Store) ReadState(offset api.Offset, n int, done func(State, error)) {
	g := s.segments[s.firstAbove(offset)+n]
	s.f.Load(g.name, 0, int(g.state), func(data []byte, err error) {
		if _, held := s.find(g.index); !held {
			done(State{}, ErrGone)
			return
		}
		fr, _, badFrame := DecodeFrame(s.group, data)
		st, _, badState := decodeState(&fr, termStart{})
		if err != nil || badFrame != nil || badState != nil || fr.Kind != KindState || fr.Index != g.index {
			s.reportDamage(g)
			done(State{}, fmt.Errorf("%w: state frame of %s", ErrDamaged, g.name))
			return
		}
		done(st, nil)
	})
}

// firstAbove returns the position in s.segments of the first segment that begins above an offset.
func (s *Store) firstAbove(offset api.Offset) int {
	return sort.Search(len(s.segments), func(i int) bool { return s.segments[i].base > offset })
}
