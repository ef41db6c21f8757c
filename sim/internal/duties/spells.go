package duties

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// fact is something that may be true of a process at a look.
type fact struct {
	what  string
	group api.GroupID
	// name and numbers tell facts of one kind apart. A change of them begins a new spell.
	name    string
	numbers [2]uint64
}

// spell is a series of looks at which a fact was true.
type spell struct {
	// age is how long it has lasted, without the grace for slow disks.
	age, lasted ticks
	// misses counts the failures of the duty that follows from the fact, since its last success. The latest
	// one came at the age missedAt.
	misses   int
	missedAt ticks
}

// spells has the facts of the last look, and of the one before.
type spells struct {
	present, past map[fact]*spell
	// grace is the time for which a new spell does not age, because disks are slow.
	grace ticks
}

func newSpells() spells { return spells{present: make(map[fact]*spell), past: make(map[fact]*spell)} }

// graceSyncs is how many slow syncs each duty may take longer.
const graceSyncs = 10

// allow sets the grace. All spells begin again if it changes, so that no age jumps.
func (s *spells) allow(grace ticks) {
	if grace != s.grace {
		s.grace = grace
		clear(s.present)
	}
}

// turn begins a look.
func (s *spells) turn() {
	s.present, s.past = s.past, s.present
	clear(s.present)
}

// holds notes that a fact is true at this look.
func (s *spells) holds(f fact) *spell {
	switch {
	case s.present[f] != nil:
	case s.past[f] != nil:
		s.present[f] = s.past[f]
		s.present[f].lasted += lookEvery
		s.present[f].age = max(s.present[f].lasted-s.grace, 0)
	default:
		s.present[f] = &spell{}
	}
	return s.present[f]
}

// hasHeld reports whether a fact was true at the last look, and for some time before.
func (s *spells) hasHeld(f fact, least ticks) bool {
	return s.present[f] != nil && s.present[f].age >= least
}

const (
	// maxMisses is how many failures in a row, with a look between them, no race explains.
	maxMisses = 3
	// hindsight is how long a fact must outlast them, because a fault may have struck just before.
	hindsight ticks = 6
)

// note counts a success or a failure of the duty.
func (s *spell) note(done bool) {
	if done {
		s.misses = 0
	} else if s.misses < maxMisses && s.age > s.missedAt {
		s.misses, s.missedAt = s.misses+1, s.age
	}
}

func (s *spell) isNeglected() bool { return s.misses == maxMisses && s.age >= s.missedAt+hindsight }

// streak counts failures of one duty over many spells, since its last success in any of them.
type streak struct {
	misses   int
	missedAt env.Time
}

// isNeglected is called at each look of a spell. Misses less than gap apart may have one cause, and count once.
func (k *streak) isNeglected(s *spell, now, gap env.Time) bool {
	if s.misses > 0 && s.age == s.missedAt+hindsight && (k.misses == 0 || now >= k.missedAt+gap) {
		k.misses, k.missedAt = k.misses+1, now
	}
	return k.misses >= maxMisses
}

func (k *streak) note(done bool) {
	if done {
		k.misses = 0
	}
}
