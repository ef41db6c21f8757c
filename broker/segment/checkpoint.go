package segment

import (
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/internal/invariant"
)

// Checkpoint syncs everything that was appended before the call. done gets the position up to which
// the log is synced. It may run before Checkpoint returns.
//
// After an error, all later checkpoints of this store fail, too. The caller must then open the
// folder again at the position of the last good checkpoint, and append the missing entries from the
// journal.
func (s *Store) Checkpoint(done func(Position, error)) {
	a := s.active()
	at := Position{s.last, a.index, a.length}
	at.assertReaches(s.checkpointed, s.folder)

	c := s.newCheckpoint(at, done)
	// Roll does not sync the segment that it ends, so older segments may need a sync, too.
	for _, g := range s.segments {
		if g.synced < g.length {
			c.sync(g)
		}
	}
	c.syncNames()
}

// EvictUnread drops the part of the log between two checkpoints from the disk's cache. It does nothing
// if records were read since its last call.
func (s *Store) EvictUnread(from, to Position) {
	if s.hasReader {
		// The reader of the earlier records will need this part, too.
		s.hasReader = false
		return
	}

	first, _ := s.find(from.Segment)
	for i := first; i < len(s.segments) && s.segments[i].index <= to.Segment; i++ {
		g := s.segments[i]
		start := int64(0)
		end := g.length
		if g.index == from.Segment {
			start = from.Length
		}
		if g.index == to.Segment {
			end = to.Length
		}
		s.f.Evict(g.name, start, end)
	}
}

func (s *Store) fail(err error) {
	if s.syncError == nil {
		s.syncError = err
	}
}

// checkpoint is an unfinished call of Checkpoint. Several calls may be unfinished at the same time.
type checkpoint struct {
	s        *Store
	position Position
	// nameChanges is the store's count of file creations and removals when the checkpoint began.
	// The checkpoint makes these durable by syncing the folder.
	nameChanges uint64
	// active is the segment that was active when the checkpoint began, and activeLength was its length.
	// folderSynced is set when the checkpoint has synced the folder. Only assertDurable reads these three.
	active       *segment
	activeLength int64
	folderSynced bool
	// waiting counts the syncs that have yet to complete.
	waiting int
	err     error
	done    func(Position, error)
}

// newCheckpoint begins a checkpoint. The caller requests the syncs of files, and then calls
// syncNames.
func (s *Store) newCheckpoint(at Position, done func(Position, error)) *checkpoint {
	return &checkpoint{
		s:            s,
		position:     at,
		nameChanges:  s.nameChanges,
		active:       s.active(),
		activeLength: s.active().length,
		// The checkpoint ends when waiting is 0. This extra 1 keeps it open until syncNames.
		waiting: 1,
		done:    done,
	}
}

func (c *checkpoint) sync(g *segment) {
	c.waiting++
	// The sync covers only what was written before it, and the segment may grow meanwhile.
	length := g.length
	c.s.f.Sync(g.name, func(err error) {
		if err == nil {
			g.synced = max(g.synced, length)
		}
		c.synced(g.name, err)
	})
}

// syncNames syncs the folder if files were created or removed. It must come after all other syncs
// of the checkpoint have been requested, because it allows the checkpoint to end.
func (c *checkpoint) syncNames() {
	s := c.s
	if s.syncedNameChanges < s.nameChanges {
		c.waiting++
		s.f.Sync(s.folder, func(err error) {
			c.folderSynced = err == nil
			c.synced(s.folder, err)
		})
	}
	// This call takes away the 1 with which waiting began, and passes on an earlier failure.
	c.synced("", s.syncError)
}

func (c *checkpoint) synced(name string, err error) {
	if err != nil && c.err == nil {
		c.err = err
		if name != "" {
			c.err = fmt.Errorf("sync %s: %w", name, err)
		}
		c.s.fail(c.err)
	}

	c.waiting--
	if c.waiting > 0 {
		return
	}

	if c.err == nil {
		// A sync outside this checkpoint may have failed meanwhile. Nobody then knows what the disk has
		// written, even if later syncs succeed.
		c.err = c.s.syncError
	}
	if c.err != nil {
		c.done(Position{}, c.err)
		return
	}

	c.assertDurable()
	// A later checkpoint may have ended first, and SyncAhead has no position. Neither may move the store back.
	c.s.syncedNameChanges = max(c.s.syncedNameChanges, c.nameChanges)
	if c.position.newer(c.s.checkpointed) {
		c.s.checkpointed = c.position
	}
	c.done(c.position, nil)
}

// assertDurable compares what the checkpoint is about to report with the syncs that have succeeded.
func (c *checkpoint) assertDurable() {
	s := c.s
	if !c.active.repaired && c.active.synced < c.activeLength {
		invariant.Broken("%s is reported durable up to byte %d, but is synced up to byte %d",
			c.active.name, c.activeLength, c.active.synced)
	}
	if !c.folderSynced && c.active.nameChange > s.syncedNameChanges {
		invariant.Broken("%s is reported durable, but its name is change %d of the folder, and %d changes are synced",
			c.active.name, c.active.nameChange, s.syncedNameChanges)
	}
	for _, g := range s.segments {
		if g.index >= c.position.Segment {
			break
		}
		// A repair may have changed the segment's length since the checkpoint began.
		if !g.repaired && g.synced < g.length {
			invariant.Broken("checkpoint %+v is reported durable, but %s is synced up to byte %d of %d",
				c.position, g.name, g.synced, g.length)
		}
	}
}

// Keep says what a log must keep: the records from Offset on, and the entries from Index on. Index
// is 0 if only records are needed.
type Keep struct {
	Offset api.Offset
	Index  api.Index
}

// reachesBefore reports whether anything before a segment must be kept.
func (k Keep) reachesBefore(g *segment) bool {
	keepsRecords := g.base > k.Offset
	keepsEntries := k.Index != 0 && g.index >= k.Index
	return keepsRecords || keepsEntries
}

// Droppable returns how many of the oldest segments have nothing to keep. The active segment never
// counts.
func (s *Store) Droppable(keep Keep) int {
	return sort.Search(len(s.segments)-1, func(i int) bool { return keep.reachesBefore(s.segments[i+1]) })
}

// Drop removes old segments that have nothing to keep, and that lie before the segment in which the last
// checkpoint ended. Call it only after the journal has synced that checkpoint.
func (s *Store) Drop(keep Keep) {
	n := s.Droppable(keep)
	// Recovery starts in the segment of the last checkpoint, so that segment and all newer ones stay.
	beforeCheckpoint, _ := s.find(s.checkpointed.Segment)
	n = min(n, beforeCheckpoint)
	if n == 0 {
		return
	}

	s.assertReleased(n, keep)
	idle := len(s.toRemove) == 0
	for _, g := range s.segments[:n] {
		s.toRemove = append(s.toRemove, g.name)
	}

	s.segments = append([]*segment(nil), s.segments[n:]...)
	s.indexed = slices.DeleteFunc(s.indexed, func(g *segment) bool { return g.index < s.First() })
	first := s.termStartAt(s.First())
	s.terms = append([]termStart{first}, s.startsAbove(first.index)...)

	// If a removal is under way, its callback goes on with the new files.
	if idle {
		s.removeNext()
	}
}

// assertReleased checks that neither recovery nor a reader needs the n oldest segments.
func (s *Store) assertReleased(n int, keep Keep) {
	if n >= len(s.segments) {
		invariant.Broken("the active segment %s is about to be removed", s.active().name)
		return
	}

	// The first segment that stays is named after the last entry that goes.
	name := s.segments[n-1].name
	last := s.segments[n].index
	end := s.segments[n].base
	if last > s.checkpointed.Segment {
		invariant.Broken("%s is about to be removed with entry %d, but the checkpoint is %+v",
			name, last, s.checkpointed)
	}
	if end > keep.Offset {
		invariant.Broken("%s is about to be removed with the offsets below %d, but offset %d must be kept",
			name, end, keep.Offset)
	}
	if keep.Index != 0 && last >= keep.Index {
		invariant.Broken("%s is about to be removed with entry %d, but entry %d must be kept", name, last, keep.Index)
	}
}

// removeNext removes the files in toRemove, the oldest first.
func (s *Store) removeNext() {
	if len(s.toRemove) == 0 {
		return
	}
	s.f.Remove(s.toRemove[0])
	// Each removal is synced before the next, so that a crash never leaves a gap in the log.
	s.f.Sync(s.folder, func(err error) {
		if err != nil {
			s.fail(fmt.Errorf("sync %s: %w", s.folder, err))
			return
		}
		s.toRemove = s.toRemove[1:]
		s.removeNext()
	})
}

// File is the file of one segment, as a manifest lists it.
type File struct {
	// Segment identifies the segment, and is part of its file name. It is the raft index of the
	// saved state with which the file begins.
	Segment api.Index
	// Length is the number of bytes that belong to the log.
	Length int64
}

// Name is the file's name in the folder of its log.
func (f File) Name(folder string) string { return fileName(folder, f.Segment) }

// Manifest lists the files of the log as it is now, ascending.
func (s *Store) Manifest() []File {
	var m []File
	for _, g := range s.segments {
		m = append(m, File{g.index, g.length})
	}
	return m
}

// Bytes is the size of the log's files.
func (s *Store) Bytes() (sum int64) {
	for _, g := range s.segments {
		sum += g.length
	}
	return sum
}

// MaxCopyBytes is the largest number of bytes that one call of Copy returns.
const MaxCopyBytes = 1 << 20

// Copy reads a part of a segment's file for another replica: at least one byte, and at most length
// bytes. The error is ErrGone if the log does not have the segment, or the segment has no bytes at
// this position.
func (s *Store) Copy(index api.Index, position int64, length int, done func([]byte, error)) {
	i, held := s.find(index)
	inSegment := held && position >= 0 && position < s.segments[i].length
	if !inSegment || length <= 0 {
		done(nil, ErrGone)
		return
	}

	g := s.segments[i]
	n := int(min(int64(length), MaxCopyBytes, g.length-position))
	s.f.LoadFor(files.Work{Class: files.Copies}, g.name, position, n, func(data []byte, err error) {
		_, held := s.find(index)
		switch {
		case !held:
			// Retention has dropped the segment during the load, so a failure is no damage.
			err = ErrGone
		case err != nil || len(data) < n:
			// The error must not be ErrGone, because other replicas would believe that, and remove their copies.
			s.reportDamage(g)
			err = fmt.Errorf("%w: %s at %d", ErrDamaged, g.name, position)
		}
		if err != nil {
			data = nil
		}
		done(data, err)
	})
}

// RemoveAll removes a log, even if it is damaged. It does nothing if there is no log. No store may
// still use the folder.
func RemoveAll(f *files.Files, folder string, done func(error)) {
	f.List(parent(folder), func(entries []env.FileInfo, err error) {
		there := slices.ContainsFunc(entries, func(e env.FileInfo) bool { return e.Name == folder })
		if err != nil || !there {
			done(wrap("list", parent(folder), err))
			return
		}
		f.List(folder, func(entries []env.FileInfo, err error) {
			if err != nil {
				done(wrap("list", folder, err))
				return
			}

			for _, e := range entries {
				f.Remove(e.Name)
			}
			f.Remove(folder)
			f.Sync(parent(folder), func(err error) {
				if errors.Is(err, env.ErrNotExist) {
					err = nil // the parent is gone, too
				}
				done(wrap("sync", parent(folder), err))
			})
		})
	})
}

func wrap(what, name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s %s: %w", what, name, err)
}

// parent returns the folder that contains a folder.
func parent(folder string) string {
	for i := len(folder) - 2; i >= 0; i-- {
		if folder[i] == '/' {
			return folder[:i+1]
		}
	}
	return ""
}
