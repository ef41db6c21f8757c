package segment

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
)

// DamagedFile is a damaged or missing file of a log that is to be repaired.
type DamagedFile struct {
	File
	// Last is the index of the entry with which the file must end. For the log's newest file Last
	// is 0, and Length gives the end instead.
	Last api.Index
}

// FileToRepair describes a segment for its repair. It returns false if the log has no such segment.
func (s *Store) FileToRepair(index api.Index) (DamagedFile, bool) {
	i, held := s.find(index)
	switch {
	case !held:
		return DamagedFile{}, false
	case i == len(s.segments)-1:
		return DamagedFile{File: File{index, s.segments[i].length}}, true
	}
	// The damage may be that the file is too short, so only the next segment can say where the file ends.
	return DamagedFile{File: File{index, s.segments[i].length}, Last: s.segments[i+1].index}, true
}

// EndOf returns the offset after the last record of a segment, which may be missing.
func (s *Store) EndOf(index api.Index) api.Offset {
	if next, _ := s.find(index + 1); next < len(s.segments) {
		return s.segments[next].base
	}
	return s.next
}

// Repaired updates a segment's length, because a repair cuts the file off after its last entry.
// Repaired does nothing for a file that was the active segment.
func (s *Store) Repaired(file DamagedFile) {
	i, held := s.find(file.Segment)
	// If Last is 0, the file was the active segment, and may have grown during its repair.
	if held && file.Last > 0 {
		g := s.segments[i]
		g.length = file.Length
		g.synced = min(g.synced, file.Length)
		g.repaired = true
		if g.hadWrongOffsets {
			g.hadWrongOffsets = false
			g.dropPoints()
		}
	}
}

// Missing reports whether the log's oldest file has been lost, that is, whether the remaining files
// lack something that must be kept. If so, it returns the file that belongs just before them.
func (s *Store) Missing(keep Keep) (DamagedFile, bool) {
	first := s.segments[0]
	// The other files do not show the loss, because retention removes the oldest files, too. So the caller has
	// to say what the log must still have.
	if !keep.reachesBefore(first) || first.previous == 0 {
		return DamagedFile{}, false
	}
	return DamagedFile{Segment: first.previous, Last: first.index}, true
}

// Prepend adds a repaired file at the beginning of the log. done gets false if this fails: a file
// may be unreadable, or retention may meanwhile have dropped the file that follows.
func (s *Store) Prepend(file DamagedFile, done func(bool)) {
	first := s.segments[0]
	readState(s.log(), file.File, func(older *Frame, err error) {
		if err != nil {
			done(false)
			return
		}
		readState(s.log(), File{first.index, first.length}, func(newer *Frame, err error) {
			if err != nil {
				s.reportDamage(first)
				done(false)
				return
			}
			// Retention may have dropped the first segment during the loads. The file would then leave a gap.
			stillFirst := first == s.segments[0]
			done(stillFirst && s.prepend(file, older, newer))
		})
	})
}

// prepend adds a file at the beginning of the log. It takes two state frames: older is that of the
// added file, and newer is that of the next file. The newer frame lists the raft terms that began
// in the added file. prepend returns false if the two frames are inconsistent.
func (s *Store) prepend(file DamagedFile, older, newer *Frame) bool {
	begin := termStart{older.Index, older.Term}
	_, starts, err := decodeState(newer, begin)
	precedes := previousSegment(newer) == older.Index && older.Base <= newer.Base && older.Term <= newer.Term
	if err != nil || !precedes {
		return false
	}

	g := s.newSegment(older, int64(older.bytes()))
	g.length = file.Length
	g.synced = file.Length
	s.segments = append([]*segment{g}, s.segments...)
	// The first element of terms marked where the log began, which need not be where a term began.
	s.terms = append(append([]termStart{begin}, starts...), s.terms[1:]...)
	s.touch(g)
	return true
}

// Repair repairs one file of a log with bytes from other replicas, which have the same file. The
// caller requests these bytes; see segmentRepair in broker/replica. Repair writes only valid
// frames, so a crash or a damaged copy makes nothing worse.
type Repair struct {
	group        api.GroupID
	f            *files.Files
	folder, name string
	file         DamagedFile
	// size is the size of the file. It is negative if the file is missing.
	size int64
	// at is the place of the next frame.
	at   place
	term api.Term
	// partial has the bytes of the next frame that were received so far.
	partial []byte
	// previous is the raft index that names the preceding segment. It is known once the first frame
	// of this file has arrived.
	previous api.Index
	writer   copyWriter
}

// NewRepair starts to repair a file of a folder. If the file is missing, it is created as soon as a
// peer has sent the first whole frame.
func NewRepair(log Log, file DamagedFile, done func(*Repair, error)) {
	r := &Repair{
		group:  log.Group,
		f:      log.Files,
		folder: log.Folder,
		name:   fileName(log.Folder, file.Segment),
		file:   file,
		size:   -1,
		writer: copyWriter{log: log},
	}
	r.f.List(r.folder, func(entries []env.FileInfo, err error) {
		for _, e := range entries {
			if e.Name == r.name {
				r.size = e.Size
			}
		}
		done(r, wrap("list", r.folder, err))
	})
}

// Segment returns the raft index that names the segment being repaired.
func (r *Repair) Segment() api.Index { return r.file.Segment }

// Next returns what to request next from a peer: a range of at most max bytes. ok is false when
// nothing is left to request.
func (r *Repair) Next(max int) (position int64, length int, ok bool) {
	position = r.at.position + int64(len(r.partial))
	left := int64(MaxCopyBytes)
	switch {
	case r.complete():
		left = 0
	case r.file.Last == 0:
		left = r.file.Length - position
	}
	length = int(min(left, int64(max), MaxCopyBytes))
	return position, length, length > 0
}

// Write takes a peer's answer, and writes the complete frames in it. ErrDamaged means that the peer
// has sent wrong bytes. The caller must then ask another peer for the whole file.
func (r *Repair) Write(data []byte) error {
	r.partial = append(r.partial, data...)
	for len(r.partial) >= headerBytes && !r.complete() {
		h, err := decodeHeader(r.group, r.partial)
		if err != nil || !r.belongs(&h) {
			return r.reject()
		}
		n := h.bytes()
		if len(r.partial) < n {
			break
		}
		fr, err := h.withData(r.partial[headerBytes:n:n])
		if err != nil {
			return r.reject()
		}

		// Only a whole and valid frame is written, so a crash or a damaged copy makes nothing worse.
		r.create()
		r.writer.write(r.name, r.at.position, r.partial[:n:n])
		r.partial = r.partial[n:]
		r.advance(&fr)
	}

	if r.complete() {
		r.partial = nil // ignore any bytes that the peer has sent after the last frame
	}
	_, _, more := r.Next(1)
	if !more && len(r.partial) > 0 {
		// The peer's bytes end inside a frame, where the file must end with a whole one.
		return r.reject()
	}
	return nil
}

// Finish truncates the repaired file after its last entry, and syncs it. The callback gets the file
// with its new length, and the raft index that names the preceding segment.
func (r *Repair) Finish(done func(file DamagedFile, before api.Index, err error)) {
	if r.complete() {
		r.file.Length = r.at.position
		if r.size > r.file.Length {
			r.f.Truncate(r.name, r.file.Length)
		}
	}
	r.writer.flush(func() {
		SyncFile(r.f, r.folder, r.file.Segment, func(err error) { done(r.file, r.previous, err) })
	})
}

// complete reports whether the repair has written the entry r.file.Last. It is always false for the
// log's newest file, whose end is given by a length instead.
func (r *Repair) complete() bool { return r.file.Last > 0 && r.at.index > r.file.Last }

// create creates the file if it is missing.
func (r *Repair) create() {
	if r.size < 0 {
		r.f.Create(r.name, 0)
		r.size = 0
	}
}

// belongs reports whether a frame with this header is valid as the next frame of the file.
func (r *Repair) belongs(h *header) bool {
	fr := &h.frame
	if r.file.Last == 0 && r.at.position+int64(h.bytes()) > r.file.Length {
		return false
	}
	if r.at.position == 0 {
		return fr.Kind == KindState && fr.Index == r.file.Segment
	}
	return r.at.fits(fr) && fr.Term >= r.term
}

// advance moves r.at to the end of a frame.
func (r *Repair) advance(fr *Frame) {
	if fr.Kind == KindState {
		r.previous = previousSegment(fr)
	}
	r.at = place{r.at.position + int64(fr.bytes()), fr.Index + 1, fr.nextOffset()}
	r.term = fr.Term
}

// reject makes the repair begin again, because a peer has sent wrong bytes.
func (r *Repair) reject() error {
	at := r.at.position
	r.at = place{}
	r.term = 0
	r.partial = nil
	return fmt.Errorf("%w: a peer's copy of %s at %d", ErrDamaged, r.name, at)
}

// SyncFile syncs a file of a log, and then the folder.
func SyncFile(f *files.Files, folder string, index api.Index, done func(error)) {
	name := fileName(folder, index)
	f.Sync(name, func(err error) {
		if err != nil {
			done(wrap("sync", name, err))
			return
		}
		// A repair may have created the file, whose name is then not durable yet.
		f.Sync(folder, func(err error) { done(wrap("sync", folder, err)) })
	})
}

// List returns the files of a log, oldest first. The log need not be open.
func List(f *files.Files, folder string, done func([]File, error)) {
	f.List(folder, func(entries []env.FileInfo, err error) {
		done(segmentsIn(folder, entries), wrap("list", folder, err))
	})
}

// RemoveUpTo removes the files of a log up to the index last. It is for damaged files that need no
// repair any more, because retention has dropped them. No open store may use these files.
// A crash during the removal leaves no gap in the log.
func RemoveUpTo(f *files.Files, folder string, last api.Index, done func(error)) {
	f.List(folder, func(entries []env.FileInfo, err error) {
		i := slices.IndexFunc(entries, func(e env.FileInfo) bool {
			index, ok := parseName(folder, e.Name)
			return ok && index <= last
		})
		if err != nil || i < 0 {
			done(wrap("list", folder, err))
			return
		}

		// The oldest file goes first, and each removal is synced before the next. Otherwise a crash could
		// leave a gap.
		f.Remove(entries[i].Name)
		f.Sync(folder, func(err error) {
			if err != nil {
				done(wrap("sync", folder, err))
				return
			}
			RemoveUpTo(f, folder, last, done)
		})
	})
}

// CheckFile reads a file of a log, and reports whether it is whole: every frame is valid, and the
// file ends where it must. The callback also gets the file's length, and the raft index that names
// the preceding segment.
func CheckFile(log Log, file DamagedFile, done func(file DamagedFile, before api.Index, whole bool)) {
	if file.Last == 0 {
		checkFile(log, file, done)
		return
	}
	List(log.Files, log.Folder, func(found []File, err error) {
		i := slices.IndexFunc(found, func(other File) bool { return other.Segment == file.Segment })
		if err != nil || i < 0 {
			done(file, 0, false)
			return
		}
		file.Length = found[i].Length
		checkFile(log, file, done)
	})
}

func checkFile(log Log, file DamagedFile, done func(file DamagedFile, before api.Index, whole bool)) {
	readState(log, file.File, func(fr *Frame, err error) {
		if err != nil {
			done(file, 0, false)
			return
		}
		w := &walk{
			f:     log.Files,
			group: log.Group,
			name:  file.Name(log.Folder),
			work:  files.Work{Class: files.Copies},
			at:    place{int64(fr.bytes()), fr.Index + 1, fr.Base},
			end:   file.Length,
			term:  fr.Term,
			load:  log.Limits.OrDefault().MaxLoadBytes,
			visit: func(place, []byte, []Frame) bool { return true },
		}
		w.done = func(err error) {
			// A file that was cut between two frames has only valid frames, but lacks its last entry.
			endsRight := file.Last == 0 || w.at.index == file.Last+1
			done(file, previousSegment(fr), err == nil && endsRight)
		}
		w.loadNext(0)
	})
}

// readState reads the first frame of a segment file, which holds the state machine's saved state.
func readState(log Log, file File, done func(*Frame, error)) {
	readStateFor(files.Work{}, log, file, done)
}

// readStateFor is readState for background work.
func readStateFor(work files.Work, log Log, file File, done func(*Frame, error)) {
	f := log.Files
	name := file.Name(log.Folder)
	f.LoadFor(work, name, 0, headerBytes, func(data []byte, err error) {
		if err != nil {
			done(nil, fmt.Errorf("load %s: %w", name, err))
			return
		}
		h, err := decodeHeader(log.Group, data)
		if err != nil || !h.begins(file) {
			done(nil, ErrFrame)
			return
		}

		f.LoadFor(work, name, headerBytes, h.data, func(data []byte, err error) {
			if err != nil {
				done(nil, fmt.Errorf("load %s: %w", name, err))
				return
			}
			fr, err := h.withData(data)
			done(&fr, err)
		})
	})
}

// previousSegment takes the first frame of a segment, which holds the saved state, and returns the
// raft index that names the preceding segment. It returns 0 if the log began with this segment.
func previousSegment(state *Frame) api.Index {
	if state.Count == 0 {
		return 0
	}
	return state.Index - api.Index(state.Count)
}

func segmentsIn(folder string, entries []env.FileInfo) (found []File) {
	for _, e := range entries {
		if index, ok := parseName(folder, e.Name); ok {
			found = append(found, File{index, e.Size})
		}
	}
	return found
}
