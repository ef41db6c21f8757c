package journal

import (
	"fmt"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// Each word is a batch with one entry, as index/term, or a destroyed batch. The segments end with 4/2.
func TestSalvagedEntriesContinueTheLog(t *testing.T) {
	for _, c := range []struct{ batches, want string }{
		{"4/2 5/3 6/3 lost", "5/3 6/3"},
		{"lost 5/2 lost 6/2 7/3", "5/2 6/2 7/3"},
		{"5/2 lost 7/2", "5/2"},
		{"5/2 6/2 7/2 6/3", "5/2 6/3"},
		{"5/2 lost 6/3", "5/2"},
		{"5/2 lost 6/3 6/4", "5/2"},
		{"4/1 5/3 lost", ""},
		{"4/1 5/1 lost", ""},
	} {
		s := &salvager{found: Salvaged{}}
		for n, word := range strings.Fields(c.batches) {
			var index, term uint64
			if _, err := fmt.Sscanf(word, "%d/%d", &index, &term); err == nil {
				s.takeBatch(Batch{Number: uint64(n + 1), Updates: []Update{{Entries: []*raftpb.Entry{{Index: &index, Term: &term}}}}})
			}
		}
		var got []string
		for _, e := range s.found.After(0, Base{Index: 4, Term: 2}) {
			got = append(got, fmt.Sprintf("%d/%d", e.GetIndex(), e.GetTerm()))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: %v, want %s", c.batches, got, c.want)
		}
	}
}
