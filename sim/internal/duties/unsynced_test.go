package duties

import "testing"

// The node has no peers, so it may hold the disk's window and one entry of any size.
func TestBoundOnUnsyncedEntries(t *testing.T) {
	const window, quiet, huge = 4 << 20, 1 << 20, 100 << 20
	s := newScene(t)
	s.config.MemoryBytes = 2 * window
	s.judgeUnsynced([]int{window, huge, quiet}, false)
	s.expect("at the bound", "")
	s.judgeUnsynced([]int{window, huge, quiet, 1}, true)
	s.judgeUnsynced([]int{window, huge, quiet, 1, window}, false)
	s.expect("with one more window after a broken link", "")
	s.judgeUnsynced(nil, false)
	s.judgeUnsynced([]int{window, huge, quiet, 1}, false)
	s.expect("one byte beyond the bound, after the disk has caught up", TooMuchUnsynced)
}
