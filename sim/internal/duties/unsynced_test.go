package duties

import "testing"

// The node has no peers, so only the disk's window and its largest entry count.
func TestBoundOnUnsyncedEntries(t *testing.T) {
	const window, quiet, entry = 4 << 20, 1 << 20, 1_000
	const bound = window + quiet + entry
	s := newScene(t)
	s.config.MemoryBytes = 2 * window
	s.unsynced.largest = entry
	s.judgeUnsynced(bound, false)
	s.judgeUnsynced(bound+1, true)
	s.judgeUnsynced(2*bound+1, false)
	s.expect("with one more window after a broken link", "")
	s.judgeUnsynced(0, false)
	s.judgeUnsynced(bound+1, false)
	s.expect("one byte beyond the bound, after the disk has caught up", TooMuchUnsynced)
}
