// Package pages allocates large buffers without stalling the rest of the process.
//
// The first write to a fresh page is a fault, and on some virtual machines the faults of 50 MiB take
// seconds. Go cannot interrupt a copy. So a copy into fresh pages keeps its core for that long, and all
// other cores too if a garbage collection begins. An ordinary loop can be interrupted.
package pages

import (
	"bytes"
	"slices"
)

const (
	pageBytes = 4 << 10
	// largeBytes is the most fresh memory that one copy may fill.
	largeBytes = 4 << 20
)

// Make is make([]byte, n), and touches each page of a large buffer.
func Make(n int) []byte {
	b := make([]byte, n)
	for i := 0; n > largeBytes && i < n; i += pageBytes {
		b[i] = 0
	}
	return b
}

// Grow is slices.Grow, and takes a large step with Make.
func Grow(b []byte, n int) []byte {
	if n <= largeBytes || n <= cap(b)-len(b) {
		return slices.Grow(b, n)
	}
	return append(Make(len(b) + n)[:0], b...)
}

// Join copies pieces into one buffer. It clears only a large one first.
func Join(pieces ...[]byte) []byte {
	n := 0
	for _, p := range pieces {
		n += len(p)
	}
	if n <= largeBytes {
		return bytes.Join(pieces, nil)
	}
	b := Make(n)[:0]
	for _, p := range pieces {
		b = append(b, p...)
	}
	return b
}
