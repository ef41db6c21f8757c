package cleaner

import (
	"cmp"
	"slices"
	"sort"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/batch/zstd"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/jobs"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/timers"
	"github.com/reprise-mq/reprise/broker/trace"
)

var codecs = batch.NewCodecs(batch.NewGzip(), batch.NewSnappy(), batch.NewLZ4(), zstd.New())

// memoryLog is a Log whose pass is due while it has uncleaned records.
type memoryLog struct {
	batches [][]byte
	// kept replaces the batches of the pass at its end.
	kept   [][]byte
	plan   Plan
	end    api.Offset
	level  api.Level
	passes int

	obstacle, readError error
	hangs               bool
	// onPiece may refuse a piece.
	onPiece func(partition.Piece) *api.Error
}

func (l *memoryLog) add(compression batch.Compression, records ...batch.Record) {
	l.addWith(codecs.Get(compression), records)
}

func (l *memoryLog) addWith(codec batch.Codec, records []batch.Record) {
	data, _ := batch.Encode(records, batch.NoProducer, codec)
	batch.SetBaseOffset(data, l.end)
	l.batches, l.end = append(l.batches, data), batch.End(data)
}

func (l *memoryLog) from(offset api.Offset) [][]byte {
	return l.batches[sort.Search(len(l.batches), func(i int) bool { return batch.End(l.batches[i]) > offset }):]
}

func (l *memoryLog) isClean() bool { return l.plan.Dirty == l.end }

func (l *memoryLog) Plan() (Plan, bool) {
	plan := l.plan
	plan.Level = cmp.Or(l.level, api.IntegrityLevel)
	plan.End = cmp.Or(plan.End, l.end)
	return plan, !l.isClean()
}

func (l *memoryLog) Obstacle(int) error { return l.obstacle }

func (l *memoryLog) Read(from api.Offset, _ int, done func([]segment.Frame, api.Offset, error)) {
	if data := l.from(from)[0]; !l.hangs {
		base, _ := batch.Position(data)
		done([]segment.Frame{{Base: base, Data: data}}, batch.End(data), l.readError)
	}
}

func (l *memoryLog) Begin(end api.Offset, done func(*api.Response)) {
	l.plan.Begun, l.plan.End = true, end
	l.passes++
	done(nil)
}

func (l *memoryLog) Replace(p partition.Piece, done func(*api.Response)) {
	if p.From != l.plan.Cursor || p.To <= p.From || p.To > l.plan.End {
		panic("a piece outside the pass")
	}
	if l.onPiece != nil {
		if e := l.onPiece(p); e != nil {
			done(&api.Response{Error: e})
			return
		}
	}
	for data, rest, err := batch.Next(slices.Clone(p.Batches)); err == nil; data, rest, err = batch.Next(rest) {
		l.kept = append(l.kept, data)
	}
	l.plan.Cursor, l.plan.Dirty = p.To, max(l.plan.Dirty, p.To)
	if p.To == l.plan.End {
		l.batches, l.kept, l.plan = append(l.kept, l.from(p.To)...), nil, Plan{Dirty: p.To}
	}
	done(nil)
}

// node drives a Cleaner in virtual time.
type node struct {
	Cleaner
	partitions   []*Partition
	timers       timers.Queue
	now, jobTime env.Time
	events       map[string]int
}

func newNode(logs ...*memoryLog) *node {
	n := &node{events: make(map[string]int)}
	n.Cleaner = Cleaner{
		Jobs:   jobs.New(jobs.InLoop(func(_ env.Time, do func()) { n.timers.Call(n.now+n.jobTime, do) }), func() batch.Codecs { return codecs }, 1),
		Limits: limits.DefaultNode(),
		After:  func(wait env.Time, do func()) { n.timers.Call(n.now+wait, do) },
		Trace:  func(e trace.Event) { n.events[e.Name]++ },
	}
	for i, l := range logs {
		n.partitions = append(n.partitions, n.Partition(api.GroupID(i), l))
	}
	return n
}

// runUntil reports whether done has become true within a few minutes.
func (n *node) runUntil(done func() bool) bool {
	for range 5000 {
		for _, p := range n.partitions {
			p.Look()
		}
		n.Tick()
		n.Jobs.Flush()
		next := n.now + 50*env.Millisecond
		for t := n.timers.PopDue(next); t != nil; t = n.timers.PopDue(next) {
			n.now = t.Time()
			t.Do()
			n.Jobs.Flush()
		}
		if n.now = next; done() {
			return true
		}
	}
	return false
}
