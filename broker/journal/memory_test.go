package journal

import (
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
)

func TestLargestImagesAreOverTheLimit(t *testing.T) {
	for limit, want := range map[int][]api.GroupID{1000: nil, 999: {2}, 600: {2}, 599: {0, 2}, 99: {1, 3, 0, 2}} {
		fx := newFixture(t, 4096, 4)
		fx.mustOpen()
		for g, bytes := range []int{300, 100, 400, 200} {
			fx.sync(Update{Group: api.GroupID(g), Entries: []*raftpb.Entry{entry(1, 1, strings.Repeat("x", bytes-entryOverhead))}})
		}
		if got := fx.j.OverLimit(limit); !slices.Equal(got, want) {
			t.Errorf("over %d bytes: %v, want %v", limit, got, want)
		}
		if again := fx.j.OverLimit(limit); again != nil {
			t.Errorf("%v are listed again, although nothing was appended", again)
		}
	}
}
