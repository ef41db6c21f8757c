package partition

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
)

// example returns commands that together fill every part of a saved state.
func example() [][]byte {
	const now = 1_700_000_000_000
	tag := Tag{Origin: 5, Number: 6}
	commands := [][]byte{
		nil,
		EncodeSettings(tag, now, Settings{Version: 5, SegmentBytes: 200, RetentionTime: NoLimit, RetentionBytes: NoLimit}),
		EncodeProduce(tag, now, 0, headerOnlyBatch(0, 0, 0, 3)),
	}
	for sequence := range int64(7) {
		commands = append(commands, EncodeProduce(tag, now+1, 0, headerOnlyBatch(300, 2, sequence, 1)))
	}
	return append(commands,
		EncodeProduce(tag, now+9, 100, stamped(headerOnlyBatch(1, 0, 0, 200), 1000)),
		EncodeTrim(tag, now+9, 4),
		EncodeProduce(tag, now-5000, 200, stamped(headerOnlyBatch(300, 2, 7, 1), -1)))
}

func apply(commands ...[]byte) *State {
	s := New(0, 0)
	for _, c := range commands {
		s.Apply(c)
	}
	return s
}

// Existing clusters have these bytes in their logs and saved states. To change them is to change
// the format.
func TestGolden(t *testing.T) {
	for _, test := range []struct {
		name string
		got  []byte
		want string
	}{
		{"produce", EncodeProduce(Tag{Origin: 1, Number: 300}, 1000, 200, []byte("batch")), "010101ac02e807c801056261746368"},
		{"trim", EncodeTrim(Tag{Origin: 1, Number: 2}, 1000, 9), "01020102e8070a"},
		{"trim to the end", EncodeTrim(Tag{Origin: 1, Number: 2}, 1000, -1), "01020102e80700"},
		{"age", EncodeAge(Tag{Origin: 1, Number: 2}, 1000, 300), "01030102e807ac02"},
		{"settings", EncodeSettings(Tag{Origin: 1, Number: 2}, 1000, Settings{3, 4, 5, 6, Compaction{}}), "01040102e80703040607"},
		{"no limits", EncodeSettings(Tag{Origin: 1, Number: 2}, 1000, Settings{3, 4, NoLimit, NoLimit, Compaction{}}), "01040102e80703040000"},
		{"transactional", EncodeTransactional(Tag{Origin: 1, Number: 2}, 1000, 200, Write{Number: 9, Batch: []byte("batch")}), "01060102e80709c801056261746368"},
		{"compacted", EncodeSettings(Tag{}, 0, Settings{3, 4, 5, 6, Compaction{true, 2, 3, 4, 5, 6}}), "0107000000" + "03040607" + "010203040506"},
		{"pass", EncodePass(Tag{}, 0, 3, 4), "01080000000304"},
		{"piece", EncodePiece(Tag{}, 0, 3, Piece{4, 5, 9, 6, []byte("b"), nil}), "0109000000" + "0304050907" + "0162"},
		{"stamp", EncodeStamp(Tag{}, 0, 3, 4), "010a0000000304"},
		{"cleaning", apply(compactionExample()...).cleaning.append(nil, api.CompactionLevel), "090603ffffffffffffffff7f00" + "02090206" + "0602" + "010603" + "02" + "010100013d00" + "000200000000"},
		{"ledger", apply(transactionExample()...).ledger.append(nil), "010100" + "01" + "07010216010118" + "01" + "071514" + "01" + "0116"},
		{"fences", apply(transactionExample()...).appendFences(nil), "01" + "07000101"},
		{"new state", New(0, 1<<20).Save(), "02" + "00808040" + "0000" + "0000" + "0000" + "00" + "00" + "00"},
		{"state", apply(example()...).Save(),
			"02" + "05c8010000" + // settings version 5: 200-byte segments, unlimited retention
				"04d301f8a895ffbc31e9d403" + // log start 4, log end 211, the log's clock
				"c801" + "03" + // log age 200 ms; retention tracks three offset ranges:
				"02" + "00" + "00" + "f401" + "00" + // up to offset 6: four batches, 244 bytes
				"04" + "00" + "00" + "f401" + "00" + // up to offset 10: four more batches
				"c901" + "64" + "c801" + "7a" + "e807" + // up to offset 211, written at 100-200 ms
				"02" + // two producers
				"01e9d403000001c8010a" + // producer 1 comes first: it has been idle longest
				"ac02e9d403020305010601070108010901d201"}, // producer 300, epoch 2, from sequence 3
	} {
		if got := hex.EncodeToString(test.got); got != test.want {
			t.Errorf("%s is\n%s, want\n%s", test.name, got, test.want)
		}
	}
}

func TestBatch(t *testing.T) {
	command := EncodeProduce(Tag{Origin: 1, Number: 2}, 3, 0, []byte("batch"))
	batch, ok := Batch(command)
	if !ok || string(batch) != "batch" || &batch[0] != &command[len(command)-5] {
		t.Errorf("the batch is %q, %t", batch, ok)
	}
	for _, other := range [][]byte{nil, EncodeTrim(Tag{}, 0, 0), command[:len(command)-1], append(command, 0)} {
		if batch, ok := Batch(other); ok {
			t.Errorf("%x has the batch %q", other, batch)
		}
	}
}

// The outcome of a truncated command still carries the tag from the command's head, so that the
// proposing node can answer the waiting request with an error.
func TestMalformedCommandKeepsItsTag(t *testing.T) {
	tag := Tag{Origin: 1, Number: 2}
	whole := EncodeProduce(tag, 3, 0, headerOnlyBatch(0, 0, 0, 1))
	out := New(0, 0).Apply(whole[:len(whole)-1])
	if out.Tag != tag || out.Code != api.Code_INVALID_REQUEST || out.Base != NoOffset {
		t.Errorf("answered %+v", out)
	}
}

func TestCorruptBatchChangesNothing(t *testing.T) {
	batch := headerOnlyBatch(1, 0, 0, 5)
	batch[60]++
	s := New(0, 0)
	out := s.Apply(EncodeProduce(Tag{}, 0, 0, batch))
	if out.Code != api.Code_CORRUPT_BATCH || !bytes.Equal(s.Save(), New(0, 0).Save()) {
		t.Errorf("answered %+v, state %x", out, s.Save())
	}
}

func TestRestoreRefuses(t *testing.T) {
	good := apply(example()...)
	saved := good.Save()
	for n := range saved {
		if err := good.Restore(saved[:n]); !errors.Is(err, ErrState) {
			t.Fatalf("the first %d bytes are accepted: %v", n, err)
		}
	}
	if !bytes.Equal(good.Save(), saved) {
		t.Error("a refused state left a trace")
	}
	// state encodes the beginning of a saved state: the given log start and end offsets, and zero
	// for the settings and times.
	state := func(start, end byte) []byte { return []byte{versionWithoutLevel, 0, 0, 0, 0, start, end, 0, 0, 0} }
	producers := func(list ...uint64) []byte {
		b := append(state(0, 10), 1, 10, 0, 0, 1, 0)
		for _, n := range list {
			b = codec.AppendUvarint(b, n)
		}
		return b
	}
	spans := func(list ...byte) []byte { return append(append(state(0, 10), list...), 0) }
	// First check that the helpers can build valid states. Otherwise the cases below could be
	// refused for the wrong reason.
	for _, data := range [][]byte{spans(1, 10, 0, 0, 1, 0), producers(1, 1, 0, 0, 0, 1, 1, 0)} {
		if err := New(0, 0).Restore(data); err != nil {
			t.Fatalf("%x is refused: %v", data, err)
		}
	}
	for name, data := range map[string][]byte{
		"another version":          append([]byte{1}, saved[1:]...),
		"no span":                  spans(0),
		"spans that end early":     spans(1, 9, 0, 0, 1, 0),
		"spans beyond the end":     spans(1, 11, 0, 0, 1, 0),
		"an empty span":            spans(2, 0, 0, 0, 1, 0, 10, 0, 0, 1, 0),
		"a span of the future":     spans(1, 10, 0, 1, 1, 0),
		"a span that ages back":    append(append(state(0, 10)[:9], 5, 1, 10, 3, 2, 1, 0), 0),
		"spans that age back":      append(append(state(0, 10)[:9], 5, 2, 4, 1, 3, 1, 0, 6, 2, 4, 1, 0), 0),
		"a retention below none":   append([]byte{versionWithoutLevel, 0, 0}, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 1, 0),
		"bytes left over":          append(bytes.Clone(saved), 0),
		"start beyond the end":     append(state(2, 1), 0, 0),
		"an overlong number":       {versionWithoutLevel, 0x80, 0, 0, 0, 0, 0, 0, 0, 0, 0},
		"more producers than fit":  producers(1 << 40),
		"producer 0":               producers(1, 0, 0, 0, 0, 1, 1, 0),
		"a producer without batch": producers(1, 1, 0, 0, 0, 0),
		"six batches":              producers(1, 1, 0, 0, 0, 6, 1, 0, 1, 1, 1, 2, 1, 3, 1, 4, 1, 5),
		"an epoch out of range":    producers(1, 1, 0, 1<<15, 0, 1, 1, 0),
		"a sequence out of range":  producers(1, 1, 0, 0, 1<<31, 1, 1, 0),
		"a batch without records":  producers(1, 1, 0, 0, 0, 1, 0, 0),
		"a batch beyond the end":   producers(1, 1, 0, 0, 0, 1, 2, 9),
		"batches that overlap":     producers(1, 1, 0, 0, 0, 2, 2, 0, 2, 1),
		"a producer twice":         producers(2, 1, 0, 0, 0, 1, 1, 0, 1, 0, 0, 0, 1, 1, 1),
		"a use in the future":      producers(1, 1, 1, 0, 0, 1, 1, 0),
	} {
		if err := New(0, 0).Restore(data); !errors.Is(err, ErrState) {
			t.Errorf("%s: %x is accepted: %v", name, data, err)
		}
	}
}

// When the table of producers is full, the partition forgets the longest idle producer, and
// continues.
func TestFullTable(t *testing.T) {
	s := New(0, 0)
	for id := range int64(MaxProducers + 1) {
		s.Apply(EncodeProduce(Tag{}, 0, 0, headerOnlyBatch(id+1, 0, 0, 1)))
	}
	saved := s.Save()
	if err := s.Restore(saved); err != nil || !bytes.Equal(s.Save(), saved) || s.producers.Len() != MaxProducers {
		t.Fatalf("a full table is not restored as it was: %v", err)
	}
	last := s.Apply(EncodeProduce(Tag{}, 0, 0, headerOnlyBatch(MaxProducers+1, 0, 1, 1)))
	first := s.Apply(EncodeProduce(Tag{}, 0, 0, headerOnlyBatch(1, 0, 1, 1)))
	if last.Code != api.Code_OK || first.Code != api.Code_UNKNOWN_PRODUCER {
		t.Errorf("the last producer is answered %+v, the first %+v", last, first)
	}
}

// FuzzApply cuts its input into entries, and applies them to two replicas. One never restarts, and
// the other restarts after each entry. Both must have the same state.
func FuzzApply(f *testing.F) {
	for _, commands := range [][][]byte{append(example(), transactionExample()...), compactionExample(), restoreExample(), shareExample()} {
		var history []byte
		for _, c := range commands {
			history = codec.AppendBytes(history, c)
		}
		f.Add(history)
	}
	f.Add([]byte{0, 1, 1, 3, 1, 1, 0})
	f.Add(codec.AppendBytes(nil, EncodeTrim(Tag{}, 0, -9)))
	f.Fuzz(func(t *testing.T, history []byte) {
		live, saved := New(0, 0), New(0, 0)
		for r := codec.NewReader(history); r.Len() > 0; {
			entry := r.Bytes()
			before := live.End()
			out := live.Apply(entry)
			count := api.Offset(out.Count)
			if Leaps(entry) {
				count <<= 31
			}
			if live.End() != before+count || live.LogStart() > live.End() {
				t.Fatalf("%x: end %d to %d, %+v", entry, before, live.End(), out)
			}
			if other := saved.Apply(entry); other != out {
				t.Fatalf("%x: %+v, and started again %+v", entry, out, other)
			}
			data := saved.Save()
			saved = New(0, 0)
			if err := saved.Restore(data); err != nil {
				t.Fatalf("%x cannot be restored: %v", data, err)
			}
		}
		if !bytes.Equal(live.Save(), saved.Save()) {
			t.Fatalf("%x, and started again %x", live.Save(), saved.Save())
		}
	})
}

// FuzzRestore checks that each state has only one encoding, and that no restored state makes a
// command panic.
func FuzzRestore(f *testing.F) {
	f.Add(New(0, 0).Save())
	f.Add(apply(example()...).Save())
	f.Add(apply(transactionExample()...).Save())
	f.Add(apply(compactionExample()...).Save())
	f.Add(apply(restoreExample()...).Save())
	f.Add(apply(shareExample()...).Save())
	f.Add([]byte{versionWithoutLevel, 0, 9, 0, 0, 0, 10, 0, 5, 3, 1, 10, 1, 2, 5, 0, 1, 1, 5, 0, 0, 1, 1, 9})
	f.Add([]byte{versionWithoutLevel, 1, 9, 3, 9, 0, 10, 0, 5, 3, 2, 7, 1, 2, 5, 0, 3, 2, 3, 1, 9, 0})
	f.Fuzz(func(t *testing.T, data []byte) {
		s := New(0, 0)
		if s.Restore(data) != nil {
			return
		}
		if again := s.Save(); !bytes.Equal(again, data) {
			t.Fatalf("%x is saved again as %x", data, again)
		}
		for _, c := range slices.Concat(compactionExample(), example(), transactionExample()) {
			s.Apply(c)
		}
		if err := New(0, 0).Restore(s.Save()); err != nil {
			t.Fatalf("after commands: %v", err)
		}
	})
}

// BenchmarkProduce shows that the cost of a batch does not depend on the number of known producers.
func BenchmarkProduce(b *testing.B) {
	for _, known := range []int64{1, MaxProducers - 1} {
		b.Run(fmt.Sprint(known, "-producers"), func(b *testing.B) {
			s := New(0, 0)
			for id := range known {
				s.Apply(EncodeProduce(Tag{}, 0, 0, headerOnlyBatch(id+1, 0, 0, 1)))
			}
			for sequence := int64(1); b.Loop(); sequence++ {
				s.Apply(EncodeProduce(Tag{}, 0, 0, headerOnlyBatch(1, 0, sequence, 1)))
			}
		})
	}
}
