package format

// pairSteps is the price of a new pair, which takes memory as well as time.
const pairSteps = 50

// undecided is the code of a reason that says that the check cannot tell.
const undecided = "CANNOT_DECIDE"

// search compares two graphs of types, which may have cycles and shared parts. It visits a pair of
// types once, and assumes that a pair is compatible while it is inside that pair.
type search[T comparable] struct {
	*verdict
	compare func(reader, writer T) // calls fail, descend and try

	failed   bool // whether the pair in hand has failed
	trying   int  // how many calls of try are open; they keep reasons out of the verdict
	state    map[[2]T]pairState
	accepted [][2]T // the pairs whose state is compatible, in order
}

type pairState int

const (
	unknown pairState = iota
	compatible
	assumed      // compatible, and that has been relied on
	incompatible // found by try, so the verdict lacks the reasons
	explained    // incompatible, with reasons in the verdict
)

func newSearch[T comparable](v *verdict, compare func(reader, writer T)) search[T] {
	return search[T]{verdict: v, compare: compare, state: map[[2]T]pairState{}}
}

// run compares two whole schemas.
func (s *search[T]) run(root string, reader, writer T) {
	if !s.visit(root, reader, writer) && len(s.reasons) == 0 {
		s.reasons = []string{undecided + ": the schemas differ in a way that the check does not understand"}
	}
}

// fail records that the pair in hand is incompatible.
func (s *search[T]) fail(code, format string, args ...any) {
	s.failed = true
	if s.trying == 0 {
		s.refuse(code, format, args...)
	}
}

// failAt is fail for a part of the pair in hand.
func (s *search[T]) failAt(part, code, format string, args ...any) {
	s.enter(part)
	s.fail(code, format, args...)
	s.leave()
}

// descend compares a part of the pair in hand, which fails if that part does.
func (s *search[T]) descend(part string, reader, writer T) {
	if s.failed && s.trying > 0 {
		return
	}
	if !s.visit(part, reader, writer) {
		s.failed = true
	}
}

// try reports whether a pair is compatible, and leaves the verdict as it is.
func (s *search[T]) try(reader, writer T) bool {
	s.trying++
	defer func() { s.trying-- }()
	return s.visit("", reader, writer)
}

// visit reports whether a pair is compatible.
func (s *search[T]) visit(part string, reader, writer T) bool {
	s.enter(part)
	defer s.leave()
	if !s.spend(1) {
		return false
	}
	pair := [2]T{reader, writer}
	known := s.state[pair]
	switch {
	case known == compatible || known == assumed:
		s.state[pair] = assumed
		return true
	case known == explained || known == incompatible && s.trying > 0:
		return false
	}
	s.spend(pairSteps)
	s.state[pair] = compatible
	if known == incompatible {
		s.state[pair] = explained
	}
	mark := len(s.accepted)
	outer := s.failed
	s.failed = false
	s.compare(reader, writer)
	ok := !s.failed
	s.failed = outer
	if ok {
		s.accepted = append(s.accepted, pair)
		return true
	}
	// Pairs that were accepted on the assumption of this one must be judged again by those who try
	// them. Outside of try the verdict is lost anyway, and judging again would only cost time.
	if s.state[pair] == assumed && s.trying > 0 {
		for _, later := range s.accepted[mark:] {
			delete(s.state, later)
		}
		s.accepted = s.accepted[:mark]
	}
	s.state[pair] = incompatible
	if s.trying == 0 {
		s.state[pair] = explained
	}
	return false
}
