package journal

import (
	"bytes"
	"errors"
	"math"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// samples returns updates that together use every field.
func samples() []Update {
	return []Update{
		{Group: 0, Hard: &HardState{}},
		{Group: 7, reset: true, Install: &Install{Replica: 3, Folder: 2, Index: 900, Term: 4}, Hard: &HardState{5, 3, 900}},
		{Group: 7, Entries: []*raftpb.Entry{entry(901, 5, ""), entry(902, 5, "two"), entry(903, 6, "three")}},
		direct(904, nil),
		{Group: 7, Checkpoint: &Checkpoint{Index: 902, Segment: 800, Length: 4096}},
		{Group: 1 << 60, Destroyed: math.MaxUint64},
		{Group: 7, Forget: true},
	}
}

func encode(h Header, updates []Update) []byte {
	plain := emptyBatch(nil)
	for _, u := range updates {
		plain = u.append(plain)
	}
	return seal(plain, h)
}

// FuzzDecodeBatch checks that bad bytes cannot make the decoder allocate much memory. It also
// checks that a decoded batch stays the same when it is encoded and decoded again.
func FuzzDecodeBatch(f *testing.F) {
	h := Header{Number: 9, Salt: 1<<saltShift | 77, Start: 4, Synced: 8, Oldest: 2}
	whole := encode(h, samples())
	f.Add(whole, true)
	f.Add(whole[:sector], false)
	f.Add(encode(h, nil), false)
	f.Add(append(encode(h, samples()[2:3]), whole...), true)
	f.Fuzz(func(t *testing.T, data []byte, repair bool) {
		if repair {
			data = sealRecords(data)
		}
		b, rest, err := DecodeBatch(data)
		if err != nil {
			if len(b.Updates) != 0 || len(rest) != len(data) {
				t.Fatal("an error comes with a batch")
			}
			return
		}
		entries := 0
		for _, u := range b.Updates {
			entries += len(u.Entries)
		}
		if used := len(data) - len(rest); len(b.Updates)*2+entries*minEntry > used || used%sector != 0 {
			t.Fatalf("%d updates and %d entries from %d bytes", len(b.Updates), entries, used)
		}
		again := encode(b.Header, b.Updates)
		c, rest, err := DecodeBatch(again)
		if err != nil || len(rest) != 0 || c.Header != b.Header || !bytes.Equal(encode(c.Header, c.Updates), again) {
			t.Fatalf("round trip: %v", err)
		}
	})
}

// sealRecords returns a batch with the given data as its records, and with a correct CRC. With a
// wrong CRC the fuzzer would test only the check of the CRC.
func sealRecords(data []byte) []byte {
	return seal(append(emptyBatch(nil), data...), Header{Number: 1, Salt: 1 << saltShift, Start: 1, Oldest: 1})
}

// FuzzOpen opens journals whose batches have a correct CRC but arbitrary records. Open must either
// refuse the journal, or recover a state for each raft group that can be written and read back. It
// must never panic.
func FuzzOpen(f *testing.F) {
	for _, u := range samples() {
		u.reset = true
		f.Add(u.append(nil))
	}
	var all []byte
	for _, u := range samples() {
		all = u.append(all)
	}
	f.Add(all)
	f.Fuzz(func(t *testing.T, records []byte) {
		fx := newFixture(t, 4096, 3)
		fx.disk.Put("journal/00", sealRecords(records))
		if err := fx.open(); err != nil {
			if !errors.Is(err, ErrDamaged) {
				t.Fatal(err)
			}
			return
		}
		for _, g := range fx.j.Groups() {
			i := fx.j.Image(g)
			i.Term(i.Last())
			if n := len(i.Entries(i.First(), i.Last()+1, math.MaxUint64)); n != len(i.entries) {
				t.Fatalf("%d entries of %d", n, len(i.entries))
			}
			rebuilt := &Image{Group: g}
			for _, u := range i.asUpdates() {
				if err := rebuilt.check(&u); err != nil {
					t.Fatalf("what an image writes again does not make one: %v", err)
				}
				rebuilt.apply(&u)
			}
			if rebuilt.Hard != i.Hard || rebuilt.First() != i.First() || rebuilt.Last() != i.Last() || rebuilt.Bytes() != i.Bytes() {
				t.Fatalf("%+v became %+v", i, rebuilt)
			}
		}
	})
}
