package statediff

import (
	"container/list"
	"testing"
)

type item struct {
	count int
	owner *state
}

type state struct {
	items  []*item
	byName map[string]*item
	byUse  *list.List
	empty  []int
}

func newState() *state {
	s := &state{byUse: list.New()}
	s.items = []*item{{1, s}}
	s.byName = map[string]*item{"a": s.items[0]}
	s.byUse.PushBack("x")
	s.byUse.PushBack("y")
	return s
}

func TestCompare(t *testing.T) {
	for _, c := range []struct {
		change func(*state)
		want   string
	}{
		{func(s *state) { s.empty = []int{} }, ""},
		{func(s *state) { s.empty = []int{7} }, "empty[0] is missing here, and 7 there"},
		{func(s *state) { s.items[0].count++ }, "items[0].count is 1 here, and 2 there"},
		{func(s *state) { s.items[0].owner = nil }, "items[0].owner is present here, and missing there"},
		{func(s *state) { s.byName = nil }, `byName["a"] is present here, and missing there`},
		{func(s *state) { s.byName["b"] = nil }, `byName["b"] is missing here, and present there`},
		{func(s *state) { s.byName["a"] = &item{1, s} }, `byName["a"] is shared with an earlier field here, and another object there`},
		{func(s *state) { s.byUse.MoveToBack(s.byUse.Front()) }, `byUse[0] is "x" here, and "y" there`},
		{func(s *state) { s.byUse.PushBack("z") }, "byUse.Len() is 2 here, and 3 there"},
	} {
		a, b := newState(), newState()
		c.change(b)
		if got := Compare(a, b).Describe("here", "there"); got != c.want || len(Compare(b, a)) != len(Compare(a, b)) {
			t.Errorf("got %q, want %q; the other way %v", got, c.want, Compare(b, a))
		}
	}
}
