package recording

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
)

// confReport decodes meta's ReplicaChanged command by hand. This test fails if the format changes.
func TestConfReport(t *testing.T) {
	report := &api.ReplicaChangedRequest{Group: 3, Index: 7, Voters: []uint64{1, 2}, Learners: []uint64{5}}
	data, err := meta.Encode(1, meta.Tag{}, 0, api.NewRequest(report))
	const want = " (group 3 reports: as of entry 7, replicas [1 2] are voters and [5] learners)"
	if got := confReport(&raftpb.Entry{Data: data}); err != nil || got != want {
		t.Errorf("got %q and %v, want %q", got, err, want)
	}
}
