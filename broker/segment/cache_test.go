package segment

import (
	"bytes"
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/disk/disktest"
)

func appendData(s *Store, data []byte) {
	s.Append(Frame{Kind: KindRecords, Index: s.Last() + 1, Term: 1, Base: s.Next(), Count: 1, Data: data})
}

// Four stores share a Cache. After each random append, the frames that they keep in memory fit its
// limit, and the new record can be read.
func TestTailsShareTheirCache(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		d, cache := disktest.New(1), &Cache{MaxBytes: rapid.IntRange(0, 5000).Draw(rt, "limit")}
		stores := make([]*Store, 4)
		for i := range stores {
			stores[i] = Create(Log{Files: d.Files, Folder: fmt.Sprintf("%d/", i), Cache: cache}, firstState)
		}
		for step := range 40 {
			s := stores[rapid.IntRange(0, len(stores)-1).Draw(rt, "store")]
			data := bytes.Repeat([]byte{byte(step)}, rapid.IntRange(1, 1500).Draw(rt, "size"))
			appendData(s, data)
			if got := read(t, d, s, s.Next()-1, 0); !bytes.Equal(got[0].Data, data) {
				rt.Fatal("another record was read")
			}
			stores[0].DropCaches()
			held := 0
			for _, s := range stores {
				held += s.tail.size
			}
			if held != cache.bytes || held > cache.MaxBytes || len(cache.turns) > len(stores) {
				rt.Fatalf("the tails hold %d bytes; the cache counts %d, in %d tails", held, cache.bytes, len(cache.turns))
			}
		}
	})
}

func TestReadDoesNotLoadAFrameThatDoesNotFit(t *testing.T) {
	d := disktest.New(1)
	s := Create(logOn(d), firstState)
	for range 12 {
		appendData(s, make([]byte, 256<<10))
	}
	s.tail.empty()
	reads := 0
	for from := api.Offset(0); from < s.Next(); reads++ {
		from += api.Offset(len(read(t, d, s, from, 1<<20)))
	}
	if reads != 4 || d.Loads != reads {
		t.Errorf("%d loads for %d reads", d.Loads, reads)
	}
}
