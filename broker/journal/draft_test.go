package journal

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/crc"
	"github.com/reprise-mq/reprise/broker/internal/raftentry"
)

// seal encodes a journal batch in its on-disk form, as whole sectors. The argument plain holds the
// entire batch: space for the header, then the records with all their data.
func seal(plain []byte, h Header) []byte { return (&draft{plain: plain}).seal(nil, h) }

// append appends the whole record of an update to b.
func (u *Update) append(b []byte) []byte {
	d := draft{plain: b}
	d.add(u)
	for _, in := range slices.Backward(d.inserts) {
		d.plain = slices.Insert(d.plain, in.at, in.data...)
	}
	return d.plain
}

// A batch under construction (a draft) references the data of entries instead of copying it.
// It must still encode to the same sectors as a batch with all data copied in, and decode to the
// original entries. The test reuses the draft and fills the output buffer with garbage, to catch
// stale bytes.
func TestDraftIsSealedLikeItsCopy(t *testing.T) {
	var d draft
	rapid.Check(t, func(t *rapid.T) {
		u, h := Update{Group: 1, Destroyed: rapid.SampledFrom([]api.ReplicaID{0, 1}).Draw(t, "last field")}, Header{Number: 1}
		sizes := rapid.OneOf(rapid.IntRange(0, 3<<10), rapid.IntRange(0, 100<<10))
		for i, size := range rapid.SliceOfN(sizes, 1, 6).Draw(t, "sizes") {
			u.Entries = append(u.Entries, entry(api.Index(i+1), 1, strings.Repeat(string(rune('a'+i)), size)))
		}
		d.reset()
		d.add(&u)
		sealed := d.seal(bytes.Repeat([]byte{0xdb}, 8<<10), h)
		b, rest, err := DecodeBatch(sealed)
		if err != nil || len(rest) > 0 || !bytes.Equal(sealed, seal(u.append(emptyBatch(nil)), h)) {
			t.Fatalf("the sectors differ; %d bytes are left over, error %v", len(rest), err)
		}
		for i, e := range u.Entries {
			if !bytes.Equal(b.Updates[0].Entries[i].Data, e.Data) {
				t.Fatalf("entry %d has changed", i)
			}
		}
	})
}

// The journal does not read an entry to sum it, so it cannot vouch for bytes that have changed in memory.
func TestFlippedBitFailsItsBatch(t *testing.T) {
	data := []byte("some records")
	u := Update{Group: 1, Entries: []*raftpb.Entry{raftentry.New(1, 1, raftpb.EntryNormal, data).WithSum(crc.Sum(data))}}
	var d draft
	d.reset()
	d.add(&u)
	for _, flipped := range []bool{false, true} {
		if _, _, err := DecodeBatch(d.seal(nil, Header{Number: 1})); (err != nil) != flipped {
			t.Errorf("flipped: %v, error: %v", flipped, err)
		}
		data[3] ^= 4
	}
}
