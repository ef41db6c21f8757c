package fetch

import (
	"bytes"
	"cmp"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/jobs"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/sim/disk/disktest"
	"github.com/reprise-mq/reprise/sim/statediff"
)

// modelRecord is one offset of the log.
type modelRecord struct {
	term api.Term
	time api.Milliseconds
	// open is the producer while its transaction is open.
	open               api.ProducerID
	committed, cleaned bool
}

type view struct{ start, end api.Offset }

// modelLog is a partition on a slow disk, beside a list of its offsets. Passes drop records at
// random, and reads are under way while the log changes.
type modelLog struct {
	t       *rapid.T
	draw    func(below int) int
	disk    *disktest.Disk
	store   *segment.Store
	state   *partition.State
	twin    *partition.State // restored after each entry
	readers *Partition
	term    api.Term
	records []modelRecord
	writers [2]batch.Producer
	reads   int
	// views has, after each entry, the offsets that a reader of each isolation could see.
	views [3][]view
	// turn ends the jobs that are under way, if there are any.
	turn func()
}

func (m *modelLog) Confirm(done func(*api.Error))  { done(nil) }
func (m *modelLog) Follows() bool                  { return false }
func (m *modelLog) Serves() bool                   { return true }
func (m *modelLog) Term() api.Term                 { return m.term }
func (m *modelLog) State() *partition.State        { return m.state }
func (m *modelLog) Store() *segment.Store          { return m.store }
func (m *modelLog) Lost(*segment.Store) *api.Error { return nil }

func TestCompactedLogAgainstModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newModelLog(t, rapid.Uint64().Draw(t, "seed"))
		steps := []func(){m.produce, m.transact, m.clean, m.clean, m.fetch, m.seek, m.seekHighest, m.endOfTerm, m.termOfOffset, m.disturb, m.drop, m.work, m.compute}
		for range 300 {
			steps[m.draw(len(steps))]()
		}
		for m.disk.Run(); m.readers.reader.Jobs.Bytes() > 0; m.disk.Run() {
			m.compute()
		}
		if m.reads > 0 {
			t.Fatalf("%d reads have no answer", m.reads)
		}
	})
}

func newModelLog(t *rapid.T, seed uint64) *modelLog {
	random, l := prng.New(seed), limits.DefaultNode()
	l.TailBytes, l.MinLoadBytes, l.PointSpacingBytes, l.Seeks, l.JobBytes = 400, 128, 128, 300, 80
	m := &modelLog{
		t: t, draw: func(n int) int { return int(random.Below(int64(n))) }, disk: disktest.New(seed), term: 1,
		state: partition.New(api.CompactionLevel, 0), twin: partition.New(api.CompactionLevel, 0),
		writers: [2]batch.Producer{{ID: 1, Transactional: true}, {ID: 2, Transactional: true}},
	}
	m.store = segment.Create(segment.Log{Files: m.disk.Files, Folder: "log/", Limits: l}, segment.State{Index: 1, Term: 1, Machine: m.state.Save()})
	pool := jobs.New(jobs.InLoop(func(_ env.Time, do func()) { m.turn = do }), func() batch.Codecs { return batch.NewCodecs() }, 1<<20)
	m.readers = (&Reader{Jobs: pool, Copies: pool, Allocate: func(n int) []byte { return make([]byte, n) }, Recycle: m.disk.Files.Recycle, MaxBytes: 1 << 30, Limits: l}).Partition(m)
	m.configure()
	return m
}

func (m *modelLog) compute() {
	if m.readers.reader.Jobs.Flush(); m.turn != nil {
		m.turn()
		m.turn = nil
	}
}

func (m *modelLog) apply(data []byte) partition.Outcome {
	fr := segment.Frame{Kind: segment.KindEntry, Index: m.store.Last() + 1, Term: m.term, Base: m.store.Next(), Data: data}
	out := m.state.ApplyAt(fr.Index, data)
	m.twin.ApplyAt(fr.Index, data)
	err, saved := cmp.Or(m.twin.Restore(m.twin.Save()), statediff.Restore(m.state, partition.New(0, 0))), m.state.Save()
	if err != nil || out.Code != api.Code_OK || !bytes.Equal(saved, m.twin.Save()) || m.twin.OldestPiece() != m.state.OldestPiece() {
		m.t.Fatalf("%+v; %x is restored as %x: %v", out, saved, m.twin.Save(), err)
	}
	if fr.Count = out.Count; fr.Count > 0 {
		fr.Kind = segment.KindRecords
	}
	if m.store.Append(fr); m.state.Rolls(data) || m.draw(5) == 0 {
		m.store.Roll(segment.State{Index: fr.Index, Term: m.term, Next: m.store.Next(), Machine: saved})
	}
	for i := range m.views {
		m.views[i] = append(m.views[i], view{m.state.LogStart(), m.readers.latest(api.Isolation(i))})
	}
	return out
}

func (m *modelLog) configure() {
	m.apply(partition.EncodeSettings(partition.Tag{}, 0, partition.Settings{
		Version: uint64(m.store.Last()), SegmentBytes: 300, RetentionTime: partition.NoLimit,
		RetentionBytes: []int64{partition.NoLimit, 900}[m.draw(2)], Compaction: partition.Compaction{On: m.draw(8) > 0, DirtyRatio: int64(m.draw(2))},
	}))
}

// timeAt returns the timestamp of a record. Timestamps rise only on the whole, and may repeat.
func timeAt(offset api.Offset) api.Milliseconds { return api.Milliseconds(1 + offset/4 + offset*7%23) }

func encodeRange(from api.Offset, count int, p batch.Producer) []byte {
	list := make([]batch.Record, count)
	for i := range list {
		list[i].Timestamp = timeAt(from + api.Offset(i))
	}
	data, _ := batch.Encode(list, p, batch.Plain{})
	return data
}

func (m *modelLog) write(w partition.Write, r modelRecord) {
	r.term = m.term
	for range m.apply(partition.EncodeTransactional(partition.Tag{}, 0, 0, w)).Count {
		if !batch.IsControl(w.Batch) {
			r.time = timeAt(api.Offset(len(m.records)))
		}
		m.records = append(m.records, r)
	}
}

func (m *modelLog) produce() {
	m.write(partition.Write{Batch: encodeRange(m.state.End(), 1+m.draw(4), batch.NoProducer)}, modelRecord{committed: true})
}

func (m *modelLog) transact() {
	w := &m.writers[m.draw(2)]
	number := uint64(w.Epoch) + 1
	if m.draw(2) == 0 {
		m.write(partition.Write{Number: number, Batch: encodeRange(m.state.End(), 2, *w)}, modelRecord{open: w.ID})
		w.Sequence += 2
		return
	}
	w.Epoch, w.Sequence = w.Epoch+1, 0
	marker := batch.Marker{Producer: w.ID, Epoch: w.Epoch, Commit: m.draw(2) == 0}
	m.write(partition.Write{Number: number, Batch: batch.EncodeMarker(marker, 0)}, modelRecord{})
	for i := range m.records {
		if r := &m.records[i]; r.open == w.ID {
			r.open, r.committed = 0, marker.Commit
		}
	}
}

func (m *modelLog) between(least, most api.Offset) api.Offset {
	return least + api.Offset(m.draw(int(most-least)+1))
}

func (m *modelLog) clean() {
	if end, due := m.state.PassDue(0); due {
		m.apply(partition.EncodePass(partition.Tag{}, 0, 0, m.between(m.state.CleanPoint()+1, end)))
	}
	pass, runs := m.state.Pass()
	if !runs {
		return
	}
	p := partition.Piece{Pass: pass.Number, From: pass.Cursor, To: m.between(pass.Cursor+1, pass.End), FirstTombstone: partition.NoOffset}
	for at := p.From; at < p.To; at++ {
		r := &m.records[at]
		if r.cleaned = r.cleaned || !r.committed || m.draw(4) == 0 && at != m.state.CommittedEnd()-1; !r.cleaned {
			data := encodeRange(at, 1, batch.NoProducer)
			batch.SetBaseOffset(data, at)
			batch.SetLeaderEpoch(data, r.term)
			p.Batches = append(p.Batches, data...)
		}
	}
	m.apply(partition.EncodePiece(partition.Tag{}, 0, 0, p))
}

func (m *modelLog) disturb() {
	switch m.term++; m.draw(6) {
	case 0:
		m.apply(partition.EncodeTrim(partition.Tag{}, 0, m.between(0, m.state.End())))
	case 1:
		m.configure()
	default:
		m.apply(partition.EncodeRoll(partition.Tag{}, 0))
	}
}

func (m *modelLog) keep() segment.Keep {
	return segment.Keep{Offset: m.state.CleanPoint(), Index: m.state.OldestPiece()}
}

func (m *modelLog) drop() {
	m.store.Checkpoint(func(segment.Position, error) {})
	m.store.Drop(m.keep())
	if _, lacks := m.store.Missing(m.keep()); lacks {
		m.t.Fatalf("the files lack a part of %+v", m.keep())
	}
}

func (m *modelLog) work() {
	for range m.draw(30) {
		m.disk.Step()
	}
}

// expectGap fails if a reader has skipped a record that is still in the log.
func (m *modelLog) expectGap(from, to api.Offset) {
	for at := max(from, m.state.LogStart()); at < to; at++ {
		if r := m.records[at]; !r.cleaned && (r.committed || r.open != 0) {
			m.t.Fatalf("offset %d is skipped: %+v", at, r)
		}
	}
}

func (m *modelLog) fetch() {
	from, i := m.between(m.state.LogStart(), m.state.End()), api.Isolation(m.draw(3))
	m.reads++
	m.readers.Fetch("", &api.FetchRequest{Offset: int64(from), Isolation: i, MaxBytes: int32(m.draw(400)), WithTerms: true}, func(r *api.Response, memory []byte) {
		defer m.disk.Files.Recycle(memory)
		m.reads--
		switch {
		case r.GetError().GetCode() == api.Code_OFFSET_OUT_OF_RANGE && from < m.state.LogStart():
		case r.GetError() != nil, len(r.GetFetch().GetBatches()) == 0 && max(from, m.state.LogStart()) < m.readers.latest(i):
			m.t.Fatalf("a fetch of %v at %d gets %v", i, from, r)
		default:
			m.consume(i, from, r.GetFetch())
		}
	})
}

// consume reads an answer as Kafka's clients do.
func (m *modelLog) consume(i api.Isolation, at api.Offset, r *api.FetchResponse) {
	for data, rest := cutBatch(r.Batches); data != nil; data, rest = cutBatch(rest) {
		info, err := batch.Parse(data)
		want := m.records[info.BaseOffset]
		aborts := func(a *api.AbortedTransaction) bool {
			return a.ProducerId == int64(batch.TransactorOf(data)) && a.FirstOffset <= int64(info.BaseOffset)
		}
		counts := !info.Control && !slices.ContainsFunc(r.Aborted, aborts)
		if _, term := batch.Position(data); err != nil || term != want.term || batch.End(data) <= at || i != api.Isolation_READ_UNCOMMITTED && counts != want.committed {
			m.t.Fatalf("%v at %d gets %+v of term %d for %+v, with the aborts %v: %v", i, at, info, term, want, r.Aborted, err)
		}
		if info.Control {
			r.Aborted = slices.DeleteFunc(r.Aborted, aborts)
		}
		m.expectGap(at, info.BaseOffset)
		at = batch.End(data)
	}
	m.expectGap(at, api.Offset(r.NextOffset))
}

func (m *modelLog) seek() {
	time, i := timeAt(m.between(0, m.state.End())), api.Isolation(m.draw(3))
	began := len(m.views[i]) - 1
	matches := func(r modelRecord) bool { return r.time >= time && r.committed && !r.cleaned }
	m.reads++
	m.readers.ListOffsets(&api.ListOffsetsRequest{Spec: api.OffsetSpec_AT_TIME, Time: int64(time), Isolation: i}, func(r *api.Response) {
		m.reads--
		got := r.GetListOffsets()
		if got == nil || got.Found && (m.records[got.Offset].time < time || i == api.Isolation_COMMITTED_RECORDS && !m.records[got.Offset].committed) {
			m.t.Fatalf("a search of %v for time %d gets %v", i, time, r)
		}
		wasTrue := func(v view) bool {
			return v.end == api.Offset(got.Offset) && !slices.ContainsFunc(m.records[v.start:v.end], matches)
		}
		if !got.Found && !slices.ContainsFunc(m.views[i][began:], wasTrue) {
			m.t.Fatalf("a search of %v for time %d gets %v, which holds for none of %v", i, time, r, m.views[i][began:])
		}
		for at := range api.Offset(got.Offset) {
			if m.records[at].time >= time {
				m.expectGap(at, at+1)
			}
		}
	})
}

// seekHighest compares the answer only if the log has not changed during the search.
func (m *modelLog) seekHighest() {
	i, last, want := api.Isolation(1+m.draw(2)), m.store.Last(), partition.NoOffset
	for at := m.state.LogStart(); at < m.state.End(); at++ {
		if r := m.records[at]; !r.cleaned && (want < 0 || r.time > m.records[want].time) {
			want = at
		}
	}
	found := want >= 0 && want < m.readers.latest(i)
	m.reads++
	m.readers.ListOffsets(&api.ListOffsetsRequest{Spec: api.OffsetSpec_HIGHEST_TIME, Isolation: i}, func(r *api.Response) {
		m.reads--
		if got := r.GetListOffsets(); got == nil || m.store.Last() == last && (got.Found != found || found && got.Offset != int64(want)) {
			m.t.Fatalf("a search of %v for the highest timestamp, at offset %d, gets %v", i, want, r)
		}
	})
}
