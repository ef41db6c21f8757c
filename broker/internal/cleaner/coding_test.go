package cleaner

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
)

// bestCodec is a producer with a high level.
type bestCodec struct{ batch.Codec }

func (c bestCodec) Compress(dst, src []byte) []byte {
	out := bytes.NewBuffer(dst)
	w, _ := batch.NewStream(c.Codec).Writer(out, len(src), true)
	_, _ = w.Write(src) // recordsOf checks the result
	_ = w.Close()
	return out.Bytes()
}

// shape describes records whose values are words from a random vocabulary.
type shape struct{ records, words, vocabulary, wordBytes int }

// logOf has one batch, and a second one that replaces every nth of its records.
func logOf(s shape, codec batch.Codec, nth int) *memoryLog {
	random, words := prng.New(1), make([]byte, s.vocabulary*s.wordBytes)
	for i := range words {
		words[i] = byte(random.Below(256))
	}
	records, later := make([]batch.Record, s.records), []batch.Record{{Key: []byte("last")}}
	for i := range records {
		r := &records[i]
		if r.Key = fmt.Append(nil, i); nth > 0 && i%nth == 1 {
			later = append(later, *r)
		}
		for range s.words {
			r.Value = append(r.Value, words[int(random.Below(int64(s.vocabulary)))*s.wordBytes:][:s.wordBytes]...)
		}
	}
	l := &memoryLog{}
	l.addWith(codec, records)
	l.add(batch.None, later...)
	return l
}

func TestBatchesDoNotGrow(t *testing.T) {
	for id := range batch.Zstd + 1 {
		for _, s := range []shape{{2000, 1, 1, 1}, {4, 60, 1, 1}, {1000, 10, 50, 12}, {20, 1, 1, 40_000}, {100, 400, 4000, 5}} {
			for _, nth := range []int{0, 2, s.records} {
				l := logOf(s, bestCodec{codecs.Get(id)}, nth)
				had := slices.Clone(l.batches[0])
				newNode(l).runUntil(l.isClean)
				has := l.batches[0]
				if len(l.batches) != 2 || len(recordsOf(t, l)) != s.records+1 || len(has) > len(had)*9/8 || nth == 0 && len(has) > len(had) {
					t.Errorf("%v, %+v, one in %d removed: %d batches; the first had %d bytes, and has %d", id, s, nth, len(l.batches), len(had), len(has))
				}
			}
		}
	}
}

// A pass that gave way during a long step would begin that step again in each turn.
func TestLongStepIsNoStall(t *testing.T) {
	logs := []*memoryLog{logOfKeys(1), logOfKeys(1)}
	n := newNode(logs...)
	n.jobTime = 10 * env.Second
	if !n.runUntil(logs[1].isClean) || !logs[0].isClean() || n.events["compaction stalled"] > 0 {
		t.Errorf("the passes are at %+v and %+v; events: %v", logs[0].plan, logs[1].plan, n.events)
	}
}

func TestStepDownDuringStep(t *testing.T) {
	l := logOfKeys(1)
	n := newNode(l)
	n.jobTime = env.Second
	n.runUntil(func() bool { return l.plan.Begun && n.running.computing })
	if n.partitions[0].StepDown(); !n.runUntil(l.isClean) || len(recordsOf(t, l)) != 1000 {
		t.Errorf("%d records at %+v", len(recordsOf(t, l)), l.plan)
	}
}

func TestOnePassTakesMoreKeysThanTheMap(t *testing.T) {
	l, most := logOfKeys(10), 0
	n := newNode(l)
	n.Limits.CleanKeys, n.Rate = 1000, 1<<20
	n.runUntil(func() bool {
		if n.running != nil {
			most = max(most, n.running.sieve.keys.count)
		}
		return l.isClean()
	})
	if kept := recordsOf(t, l); l.passes != 1 || most > 1000 || len(kept) != 10_000 || kept[0].offset != 10_000 {
		t.Errorf("%d passes with up to %d keys leave %d records from offset %d on", l.passes, most, len(kept), kept[0].offset)
	}
}

func TestPassesDoNotWaitForTicks(t *testing.T) {
	logs := []*memoryLog{logOfKeys(1), logOfKeys(1), logOfKeys(1)}
	if n := newNode(logs...); !n.runUntil(logs[2].isClean) || n.ticks != 1 {
		t.Errorf("three passes take %d ticks", n.ticks)
	}
}
