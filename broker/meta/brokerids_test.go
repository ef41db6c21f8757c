package meta

import (
	"maps"
	"math"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

func TestBrokerIDs(t *testing.T) {
	s := founded(t)
	asks := func(token string, id int32) string { return string(WithBrokerID([]byte(token), id)) }
	for _, token := range []string{asks("a", 6), asks("b", 0), asks("c", 1), asks("d", 6), "e", asks("f", math.MaxInt32), asks("g", -1)} {
		do(t, s, join(token, "h:2"))
	}
	want := map[api.NodeID]int32{1: 1_000_001, 2: 1_000_002, 3: 0, 4: 1, 5: 6, 6: 1_000_006, 7: math.MaxInt32, 8: 8}
	for _, s := range []*State{s, restarted(t, s)} {
		if got := s.BrokerIDs(); !maps.Equal(got, want) {
			t.Errorf("the ids are %v, want %v", got, want)
		}
	}
}
