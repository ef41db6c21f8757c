package jobs

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/batch"
)

// twoWorkers has the turns that have begun. The test ends them.
type twoWorkers []func()

func (*twoWorkers) Count() int              { return 2 }
func (w *twoWorkers) Run(work, done func()) { *w = append(*w, func() { work(); done() }) }

func (w *twoWorkers) end(i int) {
	(*w)[i]()
	*w = slices.Delete(*w, i, i+1)
}

func noCodecs() batch.Codecs { return batch.NewCodecs() }

func TestJobsOfAnOwnerEndInOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var w twoWorkers
		p, added, ended := New(&w, noCodecs, 2000), map[Owner]int{}, map[Owner]int{}
		for left := 30; left > 0 || len(w) > 0; p.Flush() {
			if len(w) > w.Count() {
				t.Fatalf("%d turns at once", len(w))
			}
			if len(w) > 0 && (left == 0 || rapid.Bool().Draw(t, "end")) {
				w.end(rapid.IntRange(0, len(w)-1).Draw(t, "turn"))
				continue
			}
			owner, runs := rapid.SampledFrom([]Owner{"a", "b", "c"}).Draw(t, "owner"), 0
			number := added[owner]
			added[owner], left = number+1, left-1
			p.Add(owner, Job{Bytes: rapid.IntRange(0, 3000).Draw(t, "bytes"), Large: rapid.Bool().Draw(t, "large"), Work: func(*batch.Checker) { runs++ }, Done: func() {
				if runs != 1 || ended[owner] != number {
					t.Fatalf("job %d of %s has run %d times, and ends after %d others", number, owner, runs, ended[owner])
				}
				ended[owner]++
			}})
		}
		if ended["a"]+ended["b"]+ended["c"] != 30 || p.Bytes() != 0 || len(p.queues) != 0 {
			t.Fatalf("%v of %v have ended, and %d bytes are left", ended, added, p.Bytes())
		}
	})
}

func TestOneLargeBatchIsUnpackedAtATime(t *testing.T) {
	var w twoWorkers
	p, order := New(&w, func() batch.Codecs { return batch.NewCodecs(batch.NewLZ4()) }, 1<<20), ""
	add := func(owner Owner, size int) {
		data, err := batch.Encode([]batch.Record{{Value: make([]byte, size)}}, batch.NoProducer, batch.NewLZ4())
		p.Add(owner, Job{Work: func(c *batch.Checker) {
			c.StepBytes = 1000
			_, err = c.Complete(c.Check, data, len(data))
		}, Done: func() {
			if order += string(owner); err != nil {
				t.Error(err)
			}
		}})
		p.Flush()
	}
	add("A", 5000)
	add("B", 5000)
	w.end(0)
	w.end(0)
	if p.Flush(); len(w) != 1 || order != "" {
		t.Fatalf("%d workers have a large batch, after %q", len(w), order)
	}
	for add("c", 500); len(w) > 0; p.Flush() {
		w.end(len(w) - 1)
	}
	if order != "cAB" {
		t.Errorf("they end in the order %s", order)
	}
}

func TestHardJobsTakeTurns(t *testing.T) {
	var w twoWorkers
	p, order := New(&w, noCodecs, 1<<20), ""
	for _, owner := range "AAABBBccc" {
		p.Add(Owner(owner), Job{Done: func() { order += string(owner) }, Work: func(c *batch.Checker) {
			if owner != 'c' {
				c.Charge(1 << 20)
			}
		}})
	}
	for p.Flush(); len(w) > 0; p.Flush() {
		w.end(0)
	}
	if order != "ABcccABAB" {
		t.Errorf("they end in the order %s", order)
	}
}

// meteredWorkers notes the sizes that it is told.
type meteredWorkers struct {
	twoWorkers
	sizes []int
}

func (w *meteredWorkers) Worked(bytes int) { w.sizes = append(w.sizes, bytes) }

func TestMeterLearnsTheSizesOfJobs(t *testing.T) {
	w, nothing := &meteredWorkers{}, func() {}
	p := New(w, noCodecs, 2000)
	p.RunNow(70, nothing, nothing)
	p.Add("a", Job{Bytes: 300, Work: func(*batch.Checker) {}, Done: nothing})
	p.Flush()
	w.end(0)
	w.end(0)
	if want := []int{70, 300 + overheadBytes}; !slices.Equal(w.sizes, want) {
		t.Errorf("sizes %v, want %v", w.sizes, want)
	}
}
