package journal

import (
	"fmt"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/internal/invariant"
)

func TestMistakesBreakAnInvariant(t *testing.T) {
	// Each mistake meets group 1 with a vote for replica 2 in term 3, and with the entries 1 and 2.
	tests := []struct {
		want    string
		mistake func(j *Journal, i *Image)
	}{
		{"acknowledging updates of batch 3, but the last synced batch is 2", func(j *Journal, _ *Image) {
			j.Append(Update{Group: 1, Hard: &HardState{Term: 4}}, nil)
			j.mustSync = false
			j.Append(Update{}, func() {})
		}},
		{"the vote of term 3 changes from replica 2 to 1", func(j *Journal, _ *Image) {
			j.Append(Update{Group: 1, Hard: &HardState{Term: 3, Vote: 1}}, nil)
		}},
		{"checkpoint at 3, but the log ends at 2", func(j *Journal, _ *Image) {
			j.Append(Update{Group: 1, Checkpoint: &Checkpoint{Index: 3}}, nil)
		}},
		{"the log ends at 2 after entries 1 to 1", func(_ *Journal, i *Image) {
			i.assertEndsWith(&Update{Entries: []*raftpb.Entry{entry(1, 3, "a")}})
		}},
		{"entry 2 has term 3 after it was written with term 4", func(_ *Journal, i *Image) {
			i.assertEndsWith(&Update{Entries: []*raftpb.Entry{entry(2, 4, "B")}})
		}},
		{"1 extents from entry 2 on, but the update has 0", func(_ *Journal, i *Image) {
			i.extents = []Extent{{Index: 2}}
			i.assertEndsWith(&Update{Entries: []*raftpb.Entry{entry(2, 3, "b")}})
		}},
		{"is copied as {Term:3 Vote:0", func(_ *Journal, i *Image) {
			i.assertCopiedBy([]Update{{Hard: &HardState{Term: 3}, Entries: i.entries}})
		}},
		{"the copy has 0 of 2 entries", func(_ *Journal, i *Image) {
			i.assertCopiedBy([]Update{{Hard: &i.Hard}})
		}},
		{"but 1 images need it", func(j *Journal, _ *Image) {
			j.releaseFiles(j.next)
		}},
		{"counts as free, but its batches 1 to 2 are needed", func(j *Journal, _ *Image) {
			j.free[0] = j.live[0].slot
			j.roll()
		}},
	}
	for _, test := range tests {
		t.Run(test.want, func(t *testing.T) {
			fx := newFixture(t, 4096, 4)
			fx.mustOpen()
			fx.sync(Update{
				Group:   1,
				Install: &Install{Replica: 1},
				Hard:    &HardState{Term: 3, Vote: 2},
				Entries: []*raftpb.Entry{entry(1, 3, "a"), entry(2, 3, "b")},
			})
			defer func() {
				got := fmt.Sprint(recover())
				if !strings.HasPrefix(got, invariant.Prefix) || !strings.Contains(got, test.want) {
					t.Errorf("panic %q, want a broken invariant with %q", got, test.want)
				}
			}()
			test.mistake(fx.j, fx.j.Image(1))
		})
	}
}
