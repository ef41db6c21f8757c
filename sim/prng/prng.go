// Package prng gives access to broker/prng under another import path.
//
// Deprecated: import broker/prng.
//
// This package is not a stable API.
package prng

import "github.com/reprise-mq/reprise/broker/prng"

// Stream is the type Stream of broker/prng.
type Stream = prng.Stream

// New calls New in broker/prng.
func New(seed uint64) *Stream { return prng.New(seed) }

// Hash calls Hash in broker/prng.
func Hash(seed uint64, parts ...uint64) uint64 { return prng.Hash(seed, parts...) }

// HashString calls HashString in broker/prng.
func HashString(s string) uint64 { return prng.HashString(s) }

// Scale calls Scale in broker/prng.
func Scale(draw uint64, n int64) int64 { return prng.Scale(draw, n) }
