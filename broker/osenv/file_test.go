package osenv

import "testing"

func TestWriteBackGoesInWholeSteps(t *testing.T) {
	const step = writeBackBytes
	var unsent unsentRange
	for _, write := range []struct {
		about                      string
		position, length, from, to int64
	}{
		{"less than a step", 0, step - 1, 0, 0},
		{"the step is full", step - 1, 2, 0, step},
		{"the rest of the last write comes along", step + 1, 2 * step, step, 3 * step},
		{"a write elsewhere begins a new run", 9*step - 5, 10, 9*step - 5, 9 * step},
		{"a small write far back", 7, 10, 7, 7},
	} {
		if from, to := unsent.add(write.position, write.length); from != write.from || to != write.to {
			t.Errorf("%s: sent %d to %d, want %d to %d", write.about, from, to, write.from, write.to)
		}
	}
}
