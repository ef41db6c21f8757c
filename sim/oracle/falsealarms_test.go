package oracle

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/partition"
)

// A sole voter may have applied an entry that the oracle has not read yet.
func TestConfOfAGroupWithoutEntries(t *testing.T) {
	g := newGroup(1)
	g.machine.reference, g.machine.firstConf = partitionReference{partition.New(0, 0)}, &raftpb.ConfState{Voters: []uint64{1}}
	if got := g.conf(firstIndex + 1); got != g.machine.firstConf {
		t.Errorf("the configuration is %v, want the first one", got)
	}
}

// The log starts at offset 1, and nearly all that is left of it is dirty. Yet no pass is due while it starts
// inside a large piece.
func TestDirtyRatioCountsAPartlyDeletedPiece(t *testing.T) {
	const size = 100_000
	records, err := batch.Encode(make([]batch.Record, 3), batch.NoProducer, batch.Plain{})
	if err != nil {
		t.Fatal(err)
	}
	var tag partition.Tag
	p := partition.New(api.CompactionLevel, 0)
	p.Apply(partition.EncodeSettings(tag, 0, partition.Settings{
		Version: 1, SegmentBytes: 4096, RetentionTime: partition.NoLimit, RetentionBytes: partition.NoLimit,
		Compaction: partition.Compaction{On: true, MaxLag: 60_000, SegmentTime: 60_000, DirtyRatio: partition.RatioScale / 2},
	}))
	p.Apply(partition.EncodeProduce(tag, 0, 0, records))
	p.Apply(partition.EncodeTrim(tag, 0, 1))
	g := newGroup(1)
	g.machine.reference = partitionReference{p}
	g.locate(partition.EncodeProduce(tag, 0, 0, records), located{count: 3})
	g.kept = retained{batches: []retainedBatch{{end: 3, bytes: size}}, bytes: size}
	for _, pieceBytes := range []int64{1, size} {
		g.clean = cleanLog{point: 2, pieces: []livePiece{{end: 2, bytes: pieceBytes}}}
		if why := New(stoppedWorld{}).overdue(g); (why != "") != (pieceBytes < size) {
			t.Errorf("with a piece of %d bytes, the oracle says %q", pieceBytes, why)
		}
	}
}
