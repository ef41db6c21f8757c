package budget

import (
	"errors"

	"github.com/reprise-mq/reprise/broker/internal/memory"
)

const (
	// LargeBytes is the size above which produces and answers have budgets of their own, because one such
	// lease would use up another budget.
	LargeBytes = 10 << 20
	// ProvenBytes is more than the buffers of a connection usually hold. So a client that has taken so much
	// does read.
	ProvenBytes = 8 << 20
)

// ErrStalled is the reason for which a connection is evicted.
var ErrStalled = errors.New("it holds memory that other clients wait for, and neither finishes its request nor reads its answers; " +
	"if the client is only slow, give the node more --memory-bytes")

// Set has the budgets of a node; see memory.Shares.
type Set struct {
	OtherRequests, AdminRequests, LargeListings, ReadAhead, Sessions *Budget

	produces, firstProduces, largeProduces *Budget
	answers, firstAnswers, largeAnswers    *Budget
	listings                               *Budget
}

// NewSet returns the budgets for a value of --memory-bytes.
func NewSet(memoryBytes int) *Set {
	s := memory.Divide(memoryBytes)
	return &Set{
		OtherRequests: newBudget(s.OtherRequests), ReadAhead: newBudget(s.ReadAhead), Sessions: newBudget(s.Sessions),
		produces: newBudget(s.Produces), firstProduces: newBudget(s.FirstProduces), largeProduces: newBudget(s.LargeProduces),
		answers: newBudget(s.Answers), firstAnswers: newBudget(s.FirstAnswers), largeAnswers: newBudget(s.LargeAnswers),
		AdminRequests: newBudget(s.AdminRequests), listings: newBudget(s.Listings), LargeListings: newBudget(s.LargeListings),
	}
}

// ForProduce returns the budget for a request, given the size of the largest that its client has completed.
func (s *Set) ForProduce(bytes, largest int) *Budget {
	switch {
	case bytes > LargeBytes:
		return s.largeProduces
	case IsUnproven(bytes, largest):
		return s.firstProduces
	}
	return s.produces
}

// IsUnproven reports whether a request is far larger than the largest that its client has completed.
func IsUnproven(bytes, largest int) bool { return bytes > max(2*largest, FreeBytes) }

// HeldBytes returns how much is lent for requests and answers.
func (s *Set) HeldBytes() (bytes int) {
	for _, b := range []*Budget{
		s.OtherRequests, s.AdminRequests, s.produces, s.firstProduces, s.largeProduces,
		s.answers, s.firstAnswers, s.largeAnswers, s.listings, s.LargeListings,
	} {
		bytes += b.inUse()
	}
	return bytes
}
