package segment

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
)

// Replayer receives the contents of a log while the log is read. An error from it ends the reading.
type Replayer interface {
	// RestoreState receives the state snapshot of a segment or a summary. It supersedes all
	// snapshots and entries received before.
	RestoreState(State) error
	// ApplyFrame receives the next entry.
	ApplyFrame(Frame) error
}

// Torn says what Open has cut off at the end of a log after a crash.
type Torn struct {
	// Any is true if Open discarded any data after the position known to be synced.
	Any bool
	// State is true if a whole segment was discarded because its first frame, the state snapshot,
	// was invalid.
	State bool
}

// Open opens an existing log. It passes the newest state snapshot, and the entries after it, to
// replayer. Older snapshots and entries may come first.
//
//   - Up to the position synced, all that is read must be valid. Otherwise the error is ErrDamaged, and
//     nothing was changed. If synced is zero, only the first state frame must be valid.
//   - After this position, Open cuts the log off at the first gap or bad frame. The frames that it
//     keeps after the position are durable only after the next Checkpoint.
//
// Before the next Append, call Full and, if it returns true, Roll. The last segment may be full
// already, because a crash can undo the creation of its successor.
//
// If a load has failed, the error is env.ErrIO, too. Any error other than ErrDamaged comes from the Replayer.
func Open(log Log, synced Position, replayer Replayer, done func(*Store, Torn, error)) {
	newRecovery(log, synced, replayer, done).start()
}

// recovery reads a log's segment files, oldest first. In files older than readWholeFrom, it reads
// only the state snapshot at the start, and skips the entries.
type recovery struct {
	s      *Store
	synced Position
	after  api.Index   // Log.After
	hidden []api.Index // Log.Hidden
	// readWholeFrom is the first segment of which all frames are read.
	readWholeFrom api.Index
	// verifiesCopy: the log comes from an Import.
	verifiesCopy bool
	// found has the files of the folder, ascending. found[at] is the file that is being read.
	found []File
	at    int
	// summary has the bytes of that file, which may be invalid or outdated.
	summary []byte
	// foundSyncedEnd: the frame that ends at the synced position was read.
	foundSyncedEnd bool
	replayer       Replayer
	replayError    error // the error of replayer
	readError      error // why the last frame could not be read, or nil
	torn           Torn
	done           func(*Store, Torn, error)
}

func newRecovery(log Log, synced Position, replayer Replayer, done func(*Store, Torn, error)) *recovery {
	return &recovery{
		s:             newStore(log),
		synced:        synced,
		after:         log.After,
		hidden:        log.Hidden,
		readWholeFrom: synced.Segment,
		replayer:      replayer,
		done:          done,
	}
}

func (r *recovery) start() {
	s := r.s
	s.f.List(s.folder, func(entries []env.FileInfo, err error) {
		if err != nil {
			r.failAsDamaged("%v", wrap("list", s.folder, err))
			return
		}

		size, exists := findSummary(s.folder, entries)
		r.found = slices.DeleteFunc(segmentsIn(s.folder, entries), func(f File) bool { return f.Segment <= r.after })
		s.summary.exists = exists
		if !exists {
			r.listed()
			return
		}

		// A summary that is longer than its segment saves nothing.
		s.f.Load(s.folder+summaryName, 0, int(min(size, r.synced.Length)), func(data []byte, err error) {
			// The summary is only a cache. If it is unreadable, recovery replays the whole segment.
			if err == nil {
				r.summary = data
			}
			r.listed()
		})
	})
}

func (r *recovery) listed() {
	if len(r.found) == 0 {
		r.failAsDamaged("no segment in %s", r.s.folder)
		return
	}
	if r.synced == (Position{}) {
		// There is no synced position, so only the first frame of the first segment has to be
		// valid.
		r.readWholeFrom = r.found[0].Segment
		r.foundSyncedEnd = true
	} else if !slices.ContainsFunc(r.found, func(f File) bool { return f.Segment == r.synced.Segment }) {
		r.failAsDamaged("segment %d is missing", r.synced.Segment)
		return
	}
	r.readHeader()
}

// fileSynced reports whether the first frame of the file being read is known to have been synced.
// That holds for the log's first file, and for all files up to the one with the synced position.
func (r *recovery) fileSynced() bool {
	return r.at == 0 || r.found[r.at].Segment <= r.synced.Segment
}

// readHeader reads the header of the current file's first frame, the state snapshot.
func (r *recovery) readHeader() {
	name := r.name()
	r.s.f.Load(name, 0, headerBytes, func(data []byte, err error) {
		h, bad := decodeHeader(r.s.group, data)
		r.readError = err
		valid := err == nil && bad == nil && r.continuesLog(&h)
		if !valid {
			r.badStateFrame()
			return
		}

		// The frame's data is needed only to replay this file, or to learn at which indexes new raft terms
		// began in the previous file. The header has its own checksum, so it can be trusted without the data.
		replays := r.found[r.at].Segment >= r.readWholeFrom
		hasNewTerms := r.at > 0 && h.frame.Term > r.s.lastTerm()
		if replays || hasNewTerms {
			r.readStateFrame(h)
			return
		}
		r.addSegment(h, nil)
		r.segmentRead()
	})
}

// continuesLog reports whether h is a valid header for the first frame of the current file. The
// frame must be a state snapshot, match the file's name, and continue the log where the previous
// file ends.
func (r *recovery) continuesLog(h *header) bool {
	file := r.found[r.at]
	if !h.begins(file) {
		return false
	}
	if r.at == 0 {
		return true
	}

	// The count in a state frame shows whether a file is missing between this one and the one before.
	before := r.s.active()
	if h.frame.Index-api.Index(h.frame.Count) != before.index {
		return false
	}
	// Recovery may have skipped the entries of the previous file, so the offset and the term may be higher.
	return h.frame.Base >= r.s.next && h.frame.Term >= r.s.lastTerm()
}

// readStateFrame loads and decodes the state snapshot at the start of the current file.
func (r *recovery) readStateFrame(h header) {
	name := r.name()
	r.s.f.Load(name, headerBytes, h.data, func(data []byte, err error) {
		fr, bad := h.withData(data)
		r.readError = err
		if err != nil || bad != nil {
			r.badStateFrame()
			return
		}

		var before termStart
		if r.at > 0 {
			before = r.s.termStartAt(r.s.active().index)
		}
		st, starts, err := decodeState(&fr, before)
		if err != nil || !r.matchesPrevious(&fr, starts) {
			r.badStateFrame()
			return
		}

		r.addSegment(h, starts)
		if r.found[r.at].Segment < r.readWholeFrom {
			r.segmentRead()
			return
		}

		file := r.found[r.at]
		if file.Segment == r.synced.Segment {
			// A summary may cover only synced bytes, because later ones may be torn. It must also end within
			// the file, so that recovery still notices a truncated segment.
			if later, ok := r.s.skipSummarized(r.summary, min(file.Length, r.synced.Length)); ok {
				st = later
			}
		}
		r.replayError = r.replayer.RestoreState(st)
		if r.replayError != nil {
			r.segmentRead()
			return
		}
		r.readEntries(&fr)
	})
}

// matchesPrevious reports whether the index, offset and terms in a segment's first frame agree with
// the entries of the previous segment. If recovery skipped those entries, it returns true.
func (r *recovery) matchesPrevious(fr *Frame, starts []termStart) bool {
	if r.at == 0 || r.found[r.at-1].Segment < r.readWholeFrom {
		return true
	}
	before := r.s.active()
	atEnd := fr.Index == r.s.last && fr.Base == r.s.next && fr.Term == r.s.lastTerm()
	return atEnd && slices.Equal(starts, r.s.startsAbove(before.index))
}

// addSegment adds a segment to the store. The parameter starts lists the raft terms that began in
// the previous segment.
func (r *recovery) addSegment(h header, starts []termStart) {
	s := r.s
	fr := &h.frame
	if r.at == 0 {
		s.terms = []termStart{{fr.Index, fr.Term}}
	} else if r.found[r.at-1].Segment < r.readWholeFrom {
		// Recovery has skipped the previous segment's entries, which would have added these terms.
		s.terms = append(s.terms, starts...)
	}

	s.push(s.newSegment(fr, int64(h.bytes())))
	s.last = fr.Index
	s.next = fr.Base
}

// readEntries reads the current file's log entries, which follow its state snapshot or its summary.
func (r *recovery) readEntries(state *Frame) {
	g := r.s.active()
	if r.beyondSynced(g.state) {
		// After a failed sync, the frame may exist only in the page cache.
		r.s.f.WriteAt(g.name, 0, appendFrame(r.s.group, nil, state))
	}
	r.noteEnd(g.length, r.s.last)

	w := &walk{
		f:            r.s.f,
		group:        r.s.group,
		name:         g.name,
		at:           g.edge,
		end:          r.found[r.at].Length,
		term:         r.s.lastTerm(),
		load:         r.s.limits.MaxLoadBytes,
		hidden:       r.hidden,
		visit:        r.addFrames,
		store:        r.s,
		verifiesCopy: r.verifiesCopy,
		done: func(err error) {
			r.readError = err
			r.segmentRead()
		},
	}
	if r.verifiesCopy {
		w.work.Class = files.Copies
	}
	w.loadNext(0)
}

// beyondSynced reports whether a frame of the current file ends after the synced position. The
// argument is the byte position at which the frame ends.
func (r *recovery) beyondSynced(end int64) bool {
	at := Position{Segment: r.found[r.at].Segment, Length: end}
	return at.newer(r.synced)
}

// noteEnd is called with the end of each frame, and sets foundSyncedEnd if that is exactly the
// synced position.
func (r *recovery) noteEnd(end int64, index api.Index) {
	at := Position{index, r.found[r.at].Segment, end}
	if r.synced.Index == 0 {
		// An Import knows only the file and its length, so the index cannot be compared.
		at.Index = 0
	}
	if at == r.synced {
		r.foundSyncedEnd = true
	}
}

// addFrames replays frames and adds them to the store. It rewrites those after the synced position.
func (r *recovery) addFrames(at place, raw []byte, frames []Frame) bool {
	start := at.position
	rewriteFrom := at.position
	for i := range frames {
		fr := &frames[i]
		r.replayError = r.replayer.ApplyFrame(*fr)
		if r.replayError != nil {
			return false
		}
		r.s.noteAppended(*fr)
		at = at.after(fr)
		if !r.beyondSynced(at.position) {
			rewriteFrom = at.position
		}
		r.noteEnd(at.position, fr.Index)
	}

	// A sync may have failed in an earlier run. The operating system then still shows the unsynced bytes, but
	// may never write them to the disk, even if a later sync succeeds.
	if rewriteFrom < at.position {
		r.s.f.WriteAt(r.name(), rewriteFrom, raw[rewriteFrom-start:at.position-start])
	}
	return true
}

// segmentRead is called when a file has been read. It goes on to the next file, ends the log here,
// or fails if synced data is invalid or missing.
func (r *recovery) segmentRead() {
	if r.replayError != nil {
		r.done(nil, Torn{}, r.replayError)
		return
	}

	g := r.s.active()
	file := r.found[r.at]
	if file.Segment < r.readWholeFrom {
		// Recovery trusts the length of an old file. Reads and the scrub find any damage in it.
		g.length = file.Length
		g.synced = file.Length
		r.at++
		r.readHeader()
		return
	}

	g.synced = r.syncedLength(g)
	// If reading stopped at a bad frame, the segment is shorter than its file.
	whole := g.length == file.Length
	last := r.at == len(r.found)-1
	follows := !last && r.found[r.at+1].Segment == r.s.last
	continues := whole && follows
	switch {
	case file.Segment < r.synced.Segment && !continues:
		r.failAsDamaged("%s at %d", g.name, g.length)
	case file.Segment == r.synced.Segment && !r.foundSyncedEnd:
		r.failAsDamaged("%s at %d, synced to %d", g.name, g.length, r.synced.Length)
	case continues:
		r.at++
		r.readHeader()
	default:
		// All that was synced has been read. The journal has the entries that the cut may remove.
		r.cutTail(r.at + 1)
	}
}

func (r *recovery) syncedLength(g *segment) int64 {
	switch {
	case g.index < r.synced.Segment:
		return g.length
	case g.index == r.synced.Segment:
		return min(g.length, r.synced.Length)
	}
	return 0
}

// badStateFrame handles a segment whose first frame is invalid.
func (r *recovery) badStateFrame() {
	if r.fileSynced() {
		r.failAsDamaged("state frame of %s", r.name())
		return
	}
	// A frame that was not known to be synced is a torn write, so the log ends with the previous segment.
	r.torn.State = true
	r.cutTail(r.at)
}

// cutTail cuts the log off after the last entry in the store, and removes the files r.found[from:].
func (r *recovery) cutTail(from int) {
	g := r.s.active()
	end := Position{r.s.last, g.index, g.length}
	end.assertReaches(r.synced, r.s.folder)

	if r.found[from-1].Length > g.length {
		r.s.f.Truncate(g.name, g.length)
		r.torn.Any = true
	}
	for _, file := range r.found[from:] {
		r.s.f.Remove(fileName(r.s.folder, file.Segment))
		r.torn.Any = true
	}

	r.s.checkpointed = r.synced
	// No checkpoint has synced the names of newer files, or the removals above, so the next one must.
	hasNewerFiles := g.index > r.synced.Segment
	removedFiles := from < len(r.found)
	if hasNewerFiles || removedFiles {
		r.s.nameChanges++
	}
	r.done(r.s, r.torn, nil)
}

func (r *recovery) name() string { return fileName(r.s.folder, r.found[r.at].Segment) }

func (r *recovery) failAsDamaged(format string, args ...any) {
	err := fmt.Errorf("%w: %s", ErrDamaged, fmt.Sprintf(format, args...))
	if r.readError != nil && !errors.Is(r.readError, ErrFrame) {
		// A failed load says nothing about the file's bytes. ErrIO tells the caller that a retry may succeed.
		err = fmt.Errorf("%w: %w: %w", err, env.ErrIO, r.readError)
	}
	r.done(nil, Torn{}, err)
}
