package recovery

import (
	"cmp"
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/replica"
	"github.com/reprise-mq/reprise/broker/segment"
)

// remains is what is left of a partition's damaged log.
type remains struct {
	Log
	files   segment.Log
	image   *journal.Image
	markers outcomes
	// journaled has the entries of the journal that are still to come, without damaged ones.
	journaled []segment.Frame
	// state is exact from an intact state frame up to the next destroyed entry.
	state *partition.State
	exact bool
	// current has the producers that have appended a batch since the last destroyed entry.
	current map[api.ProducerID]bool
	// isPartition: a frame shows that the log is not a shard's.
	isPartition bool
	sources     []source
	undecided   []*fate
	err         error
}

// fate is what is known of a transaction.
type fate struct {
	openTransaction
	// last is the offset of its last intact batch.
	last               api.Offset
	decided, committed bool
	// doubtful: its marker may be destroyed.
	doubtful bool
}

// sift reads all that is left of a log. image is nil without a journal.
func (j *job) sift(of Log, image *journal.Image, markers outcomes, then func(*remains)) {
	r := &remains{Group: of.Group, Replica: of.Replica, Folder: of.Folder, Rebuilt: true, image: image, markers: markers}
	r.state, r.current = partition.New(api.OperationsLevel, math.MaxInt32), make(map[api.ProducerID]bool)
	synced := segment.SyncedUnknown
	if image != nil {
		r.Folder, synced = image.Folder, image.Checkpoint.Index
	}
	r.files = j.logOf(r.Group, r.Replica, r.Folder)
	r.loadJournal(func() {
		segment.Sift(r.files, synced, r.visit, j.ifOK(func() {
			last := r.lastEntry()
			j.rescue(r.files, last, func(entries []*raftpb.Entry) {
				for _, e := range entries {
					r.journaled = append(r.journaled, frameOf(e))
				}
				if r.finish(); image == nil && r.Last > last.Index {
					r.RescuedAfter = &last
				}
				j.ifOK(func() { then(r) })(r.err)
			})
		}))
	})
}

func (r *remains) loadJournal(then func()) {
	if r.image == nil {
		then()
		return
	}
	first := max(r.image.Checkpoint.Index, r.image.Base.Index) + 1
	for i := first; i <= r.image.Last(); i++ {
		r.journaled = append(r.journaled, frameOf(r.image.Entries(i, i+1, 0)[0]))
	}
	inTurn(r.image.Extents(), func(x journal.Extent, next func()) {
		segment.Extent(x).Load(r.files, func(data []byte, err error) {
			i, held := slices.BinarySearchFunc(r.journaled, x.Index, func(fr segment.Frame, i api.Index) int { return cmp.Compare(fr.Index, i) })
			if held && err == nil {
				r.journaled[i].Data = data
			} else if held {
				r.journaled = slices.Delete(r.journaled, i, i+1)
			}
			next()
		})
	}, then)
}

func (r *remains) visit(f segment.Found) {
	if r.isLeftToJournal(f) {
		return
	}
	before := f.Index
	if f.Kind != segment.KindState {
		before--
	}
	if r.followJournal(before, f.Base); r.Last < before {
		r.missEntry()
		r.state.Follow(nil, partition.Gap{To: f.Base})
	}
	if !f.Intact && len(r.journaled) > 0 && r.journaled[0].Index == f.Index {
		f.Data, f.Intact = r.journaled[0].Data, true
	}
	r.Last, r.LastTerm, r.End = f.Index, f.Term, f.Next
	hasForecasts := !r.exact || r.state.Level() >= api.ProductionLevel
	if r.image != nil || !hasForecasts || !mayBeForecast(f) {
		r.Committed = f.Next
	}
	if f.Kind == segment.KindState {
		r.restore(f.State)
		return
	}
	if !f.Intact {
		r.missEntry()
	}
	took, data := partition.Gap{From: f.Base, To: f.Next}, r.commandOf(f.Frame)
	if !r.exact {
		r.state.Follow(data, took)
		if info := batchOf(data); took.From < took.To && !info.Control {
			r.current[info.Producer] = true
		}
	} else {
		// The header may be a wrong forecast, so the state says which offsets the entry takes.
		took.From = r.state.End()
		out := r.state.ApplyAt(f.Index, data)
		took.To = r.state.End()
		r.End = took.To
		if out.Code != api.Code_OK {
			return
		}
	}
	r.note(source{Gap: took, term: f.Term, place: f.Place}, data)
}

// isLeftToJournal reports whether the journal shows that a frame may be a forecast. Such a frame says neither that
// its entry belongs to the log, nor which offsets the entry takes.
func (r *remains) isLeftToJournal(f segment.Found) bool {
	if r.image == nil || len(r.image.Extents()) == 0 || !mayBeForecast(f) {
		return false
	}
	_, hasExtent := slices.BinarySearchFunc(r.image.Extents(), f.Index, func(x journal.Extent, i api.Index) int { return cmp.Compare(x.Index, i) })
	return hasExtent || f.Index > r.image.Last()
}

func mayBeForecast(f segment.Found) bool {
	return f.MayBeForecast() || !f.Intact && f.Kind != segment.KindState
}

// followJournal takes entries that the segments lack, up to an index and an offset. They do not name
// their offsets, so it stops where those become uncertain.
func (r *remains) followJournal(last api.Index, end api.Offset) {
	for ; len(r.journaled) > 0 && r.journaled[0].Index <= last; r.journaled = r.journaled[1:] {
		fr := r.journaled[0]
		if fr.Index != r.Last+1 {
			continue
		}
		data, accepted := r.commandOf(fr), true
		if r.exact {
			accepted = r.state.ApplyAt(fr.Index, data).Code == api.Code_OK
		} else if r.dependsOnDamage(data) || !r.state.Estimate(data, false) || r.state.End() > end {
			continue
		}
		if accepted {
			r.note(source{From: r.End, To: r.state.End(), term: fr.Term}, data)
		}
		if r.Last, r.LastTerm, r.End = fr.Index, fr.Term, r.state.End(); r.image != nil && r.Last <= r.image.Hard.Commit {
			r.Committed = r.End
		}
	}
}

// dependsOnDamage reports whether a destroyed entry may decide if a command takes offsets. That entry
// could be the same batch or marker, or could have fenced the producer.
func (r *remains) dependsOnDamage(data []byte) bool {
	producer := batchOf(data).Producer
	return producer != 0 && !r.current[producer]
}

// batchOf describes a command's batch. It returns zero if there is none.
func batchOf(data []byte) (info batch.Info) {
	if records, ok := partition.Batch(data); ok {
		info, _ = batch.Parse(records)
	}
	return info
}

// commandOf returns an entry's command. If it changes the configuration instead, commandOf applies that.
func (r *remains) commandOf(fr segment.Frame) []byte {
	if fr.Type == raftpb.EntryNormal {
		return fr.Data
	}
	if r.Conf != nil && fr.Data != nil {
		if conf, err := replica.ConfAfter(r.Conf, fr); err == nil {
			r.Conf = conf
			return nil
		}
	}
	r.Conf = nil
	return nil
}

func (r *remains) missEntry() {
	r.exact = false
	clear(r.current)
	for _, t := range r.undecided {
		t.doubtful = true
	}
}

func (r *remains) restore(st *segment.State) {
	if st == nil || consumergroup.IsState(st.Machine) {
		return
	}
	r.err = cmp.Or(r.err, r.state.Restore(st.Machine))
	r.Conf, r.exact, r.isPartition = st.Conf, true, true
	for _, t := range r.undecided {
		t.committed, t.decided = r.state.Committed(t.Producer, t.last)
		t.doubtful = r.state.OpenTransaction(t.Producer, t.Epoch) != t.Number
	}
	r.undecided = slices.DeleteFunc(r.undecided, func(t *fate) bool { return t.decided })
}

// note remembers an accepted command, if it says what some offsets have.
func (r *remains) note(s source, data []byte) {
	if piece, ok := partition.PieceOf(data); ok {
		s.Gap = partition.Gap{From: piece.From, To: piece.To}
	}
	if len(data) == 0 || s.From >= s.To {
		return
	}
	if s.base = s.From; s.place.Length == 0 {
		s.data = data
	}
	if number := partition.TransactionNumber(data); number != 0 {
		records, _ := partition.Batch(data)
		s.fate = r.noteTransaction(records, number, s.From)
	}
	r.sources, r.isPartition = append(r.sources, s), true
}

// noteTransaction takes a batch or a marker that the log has accepted.
func (r *remains) noteTransaction(data []byte, number uint64, offset api.Offset) *fate {
	info, _ := batch.Parse(data)
	i := slices.IndexFunc(r.undecided, func(t *fate) bool { return t.Producer == info.Producer && t.Number == number })
	if i < 0 {
		i = len(r.undecided)
		r.undecided = append(r.undecided, &fate{openTransaction: openTransaction{info.Producer, info.Epoch, number}})
	}
	t := r.undecided[i]
	t.last, t.doubtful = offset, false
	if info.Control {
		m, _ := batch.ParseMarker(data)
		t.decided, t.committed = true, m.Commit
		r.markers.add(m.Producer, outcome{number, m.Commit})
		r.undecided = slices.Delete(r.undecided, i, i+1)
	}
	return t
}

// finish completes the Log, and leaves the sources that the new log needs, by offset.
func (r *remains) finish() {
	r.followJournal(math.MaxUint64, math.MaxInt64)
	if r.LostTail = r.image == nil || r.Last < r.image.Last(); r.LostTail {
		r.missEntry()
	}
	r.Start, r.ConfigVersion = r.state.LogStart(), r.state.Settings().Version
	r.Committed = max(r.Committed, r.Start)
	r.sources, r.Destroyed = cover(r.state.Uncompacted(), r.sources)
	doubtful := make(map[*fate][]partition.Gap)
	for _, s := range r.sources {
		r.CopyBytes += s.copyBytes()
		if t := s.fate; t != nil && t.doubtful && !t.decided {
			doubtful[t] = append(doubtful[t], s.Gap)
		}
	}
	for _, t := range r.undecided {
		r.Open, r.Doubtful = append(r.Open, t.openTransaction), append(r.Doubtful, joined(doubtful[t]))
	}
	if r.isPartition && r.state.Level() > api.HighestLevel {
		r.err = command.ErrNewer
	}
}
