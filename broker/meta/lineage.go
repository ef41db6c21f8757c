package meta

import (
	"fmt"
	"strconv"

	"github.com/reprise-mq/reprise/broker/prng"
)

// A cluster id has ClusterDigits hex digits of its own. A recovery may append the lineage.
const (
	ClusterDigits = 32
	lineageDigits = 16
)

// Lineage returns the number that a cluster shares with those recovered from it. It is part of Kafka's
// topic ids: a consumer checks for a truncation only if the topic's id stays the same.
func Lineage(cluster string) uint64 {
	if len(cluster) == ClusterDigits+lineageDigits {
		if inherited, err := strconv.ParseUint(cluster[ClusterDigits:], 16, 64); err == nil {
			return inherited
		}
	}
	return prng.HashString(cluster)
}

// SuccessorID returns the id of a cluster that is recovered from this one, given its own digits.
func (s *State) SuccessorID(own string) string {
	return fmt.Sprintf("%s%0*x", own, lineageDigits, Lineage(s.cluster))
}
