// Package prng gives streams of pseudo-random numbers that depend only on a 64-bit seed. It
// contains the algorithms itself, so a new version of Go cannot change the numbers. There are no
// floats: chances are ratios.
//
// The stream is xoshiro256** (Blackman and Vigna, 2018), seeded by splitmix64 (Steele, Lea and
// Flood, 2014). It is not cryptographic.
//
// This package is not a stable API.
package prng

import (
	"encoding/binary"
	"math/bits"
)

// Stream is one sequence of numbers. It is not safe for concurrent use.
type Stream struct {
	seed uint64
	s    [4]uint64
}

// New starts the stream of a seed.
func New(seed uint64) *Stream {
	st := &Stream{seed: seed}
	x := seed
	for i := range st.s {
		x += golden
		st.s[i] = mix(x)
	}
	return st
}

// Split starts another stream, which depends only on the seed of this one and on the name. Draws
// from one stream do not affect the other.
func (st *Stream) Split(name string) *Stream {
	return New(Hash(st.seed, HashString(name)))
}

// Uint64 draws a 64-bit number.
func (st *Stream) Uint64() uint64 {
	s := &st.s
	result := bits.RotateLeft64(s[1]*5, 7) * 9
	t := s[1] << 17
	s[2] ^= s[0]
	s[3] ^= s[1]
	s[1] ^= s[2]
	s[0] ^= s[3]
	s[2] ^= t
	s[3] = bits.RotateLeft64(s[3], 45)
	return result
}

// Below draws a number from 0 to n-1, with a bias of at most n/2^64. n must be above 0.
func (st *Stream) Below(n int64) int64 {
	if n <= 0 {
		panic("prng: Below needs a bound above 0")
	}
	return Scale(st.Uint64(), n)
}

// Between draws from low to high, both included.
func (st *Stream) Between(low, high int64) int64 { return low + st.Below(high-low+1) }

// Chance is true num times out of den.
func (st *Stream) Chance(num, den int64) bool { return st.Below(den) < num }

// Shuffle puts n elements in random order.
func (st *Stream) Shuffle(n int, swap func(i, j int)) {
	for i := n - 1; i > 0; i-- {
		swap(i, int(st.Below(int64(i+1))))
	}
}

// Read fills p; it makes a Stream an io.Reader and never fails.
func (st *Stream) Read(p []byte) (int, error) {
	n := len(p)
	var word [8]byte
	for len(p) > 0 {
		binary.LittleEndian.PutUint64(word[:], st.Uint64())
		p = p[copy(p, word[:]):]
	}
	return n, nil
}

// Hash returns a random number that depends only on the seed and the parts, in their order. A
// number drawn from a Stream would depend on earlier draws, too. The simulator draws faults with
// Hash, so that removing one fault from a run does not change the others.
func Hash(seed uint64, parts ...uint64) uint64 {
	h := mix(seed + golden)
	for _, p := range parts {
		// Add a constant to h, so that the two sides of the XOR are computed differently. Otherwise
		// Hash(a, b) would equal Hash(b, a), and Hash(a, a) would be the same for every a.
		h = mix((h + golden) ^ mix(p+golden))
	}
	return h
}

// HashString is a 64-bit hash of a string (FNV-1a, then mixed).
func HashString(s string) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(s) {
		h = (h ^ uint64(s[i])) * 1099511628211
	}
	return mix(h)
}

// Scale maps a 64-bit draw to 0..n-1. n must be above 0.
func Scale(draw uint64, n int64) int64 {
	high, _ := bits.Mul64(draw, uint64(n))
	return int64(high)
}

const golden = 0x9e3779b97f4a7c15

// mix is the finalizer of splitmix64.
func mix(z uint64) uint64 {
	z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9
	z = (z ^ (z >> 27)) * 0x94d049bb133111eb
	return z ^ (z >> 31)
}
