package segment

import (
	"errors"
	"fmt"
	"sort"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/internal/invariant"
	"github.com/reprise-mq/reprise/broker/limits"
)

// Errors of a store. Any other error comes from the disk, and is wrapped.
var (
	// ErrDamaged means that synced bytes are missing or changed. The files can be repaired from
	// other replicas; see Repair.
	ErrDamaged = errors.New("segment is damaged")
	// ErrGone means that retention has dropped the requested bytes, maybe during the read.
	ErrGone = errors.New("no longer in the log")
)

// stateFactor bounds the overhead of the state snapshot at the start of each segment. A segment is
// not full until its entries take stateFactor times the size of that snapshot, so the snapshot is
// at most a fifth of a full file.
const stateFactor = 4

// Position says up to where a log is synced.
type Position struct {
	// Index is the index of the last synced entry.
	Index api.Index
	// Segment is the file in which the synced part ends. Length is how many bytes of this file are
	// synced. Older files are synced completely.
	Segment api.Index
	Length  int64
}

func (p Position) newer(than Position) bool {
	if p.Segment != than.Segment {
		return p.Segment > than.Segment
	}
	return p.Length > than.Length
}

// assertReaches checks that the log in a folder, which is about to end at p, has all that a checkpoint has synced.
func (p Position) assertReaches(checkpoint Position, folder string) {
	if p.Index < checkpoint.Index {
		invariant.Broken("the log in %s ends with entry %d, before its checkpoint %+v", folder, p.Index, checkpoint)
	}
	if checkpoint.newer(p) {
		invariant.Broken("the log in %s ends at byte %d of segment %d, before its checkpoint %+v",
			folder, p.Length, p.Segment, checkpoint)
	}
}

// Log says in which folder a log is, and to which raft group it belongs.
type Log struct {
	Files  *files.Files
	Folder string // ends with a slash
	Group  api.GroupID
	// After makes Open ignore the segments up to this index. Their files stay.
	After api.Index
	// Hidden makes Open take the headers of these entries for erased, as by Extent.Hide.
	Hidden []api.Index
	// Cache is shared by the logs of a node. It may be nil.
	Cache *Cache
	// Limits may be nil for the defaults.
	Limits *limits.Node
}

// Store is the log of one raft group. Do not call its methods concurrently. Disk operations are
// asynchronous: their callbacks run when files.Files is told that they have completed.
type Store struct {
	f      *files.Files
	folder string
	group  api.GroupID
	limits *limits.Node
	// segments has all segments in order, at least one. The last one is the active segment.
	segments []*segment
	// terms lists the index at which each raft term begins, in order. The first element always has
	// the log's first index, s.First(), even if its term began earlier.
	terms []termStart
	// last is the index of the last entry.
	last api.Index
	// next is the offset that the next record takes.
	next api.Offset
	tail *tail
	// ahead lists the data that was written beyond the end of the active segment, in order. The
	// file ends with the last of them.
	ahead []aheadFrame
	// offsetsAhead is how many offsets those entries are expected to take.
	offsetsAhead api.Offset
	// indexed lists the inactive segments that may have a sparse offset index in memory, in the
	// order of their last use. There are at most Limits.IndexedSegments.
	indexed []*segment
	// used is true if the log was read or appended to since the last call of DropCaches.
	used bool
	// hasReader is true if records were read since the last call of EvictUnread.
	hasReader bool
	// nameChanges counts how often files were created or removed in the folder. syncedNameChanges
	// is how many of these changes are synced.
	nameChanges, syncedNameChanges uint64
	// checkpointed is the newest position that a checkpoint has synced.
	checkpointed Position
	// toRemove lists the files that Drop has yet to remove, oldest first.
	toRemove []string
	// syncError is the first error of a sync. After it no checkpoint succeeds, because nobody knows
	// what the disk has written.
	syncError error
	// onDamage, if not nil, is called when a segment is found damaged. Its argument is the raft
	// index that identifies the segment.
	onDamage func(api.Index)
	scrub    scrub
	summary  summaryFile
}

// Create starts a new log in a folder without segments. The log is durable after its first
// Checkpoint.
func Create(log Log, first State) *Store {
	s := newStore(log)
	s.last = first.Index
	s.next = first.Next
	s.terms = []termStart{{first.Index, first.Term}}
	s.beginSegment(encodeState(&first, 0, termStart{}, nil))
	return s
}

func newStore(log Log) *Store {
	l := log.Limits.OrDefault()
	return &Store{f: log.Files, folder: log.Folder, group: log.Group, limits: l, tail: log.Cache.newTail(l)}
}

// Append writes the next entry, whose data must not change afterwards. If the disk fails, the next
// Checkpoint returns the error.
func (s *Store) Append(fr Frame) (forecast Forecast) {
	follows := fr.Index == s.last+1 && fr.Base == s.next && fr.Term >= s.lastTerm()
	if fr.Kind == KindState || !follows {
		panic(fmt.Sprintf(
			"segment: frame of kind %d, index %d, term %d, base %d does not follow index %d, term %d, next offset %d",
			fr.Kind, fr.Index, fr.Term, fr.Base, s.last, s.lastTerm(), s.next))
	}

	header := appendHeader(s.group, make([]byte, 0, headerBytes), &fr, fr.Sum())
	if len(s.ahead) > 0 {
		// The file ends with data that was written ahead, so the frame does not belong at the file's end.
		forecast = s.appendBeforeEnd(header, &fr)
	} else {
		s.f.Append(s.active().name, header, fr.Data)
	}
	s.noteAppended(fr)
	return forecast
}

// Full reports whether the active segment is full, so that Roll must begin a new one. Every replica
// must do that at the same entry. So call Full after every Append, and after Open.
func (s *Store) Full(segmentBytes uint64) bool { return s.fullAfter(0, segmentBytes) }

// fullAfter reports whether appending the given number of bytes would leave the active segment
// full.
func (s *Store) fullAfter(bytes int64, segmentBytes uint64) bool {
	a := s.active()
	entryBytes := uint64(a.length + bytes - a.state)
	return entryBytes >= max(segmentBytes, stateFactor*uint64(a.state))
}

// Roll starts the next segment. st is the state after the last entry.
func (s *Store) Roll(st State) {
	atEnd := st.Index == s.last && st.Term == s.lastTerm() && st.Next == s.next
	if !atEnd {
		panic(fmt.Sprintf("segment: state of index %d, term %d, next %d where the log has index %d, term %d, next %d",
			st.Index, st.Term, st.Next, s.last, s.lastTerm(), s.next))
	}
	if len(s.ahead) > 0 {
		panic(fmt.Sprintf("segment: rolled at index %d, before %+v", s.last, s.ahead[0].Extent))
	}
	before := s.active().index
	if s.last == before {
		panic(fmt.Sprintf("segment: rolled at index %d, with no entry in the segment", before))
	}

	s.beginSegment(encodeState(&st, int32(s.last-before), s.termStartAt(before), s.startsAbove(before)))
}

// First returns the raft index of the state snapshot that begins the oldest segment. Entries with a
// higher index can be read.
func (s *Store) First() api.Index { return s.segments[0].index }

// Last is the index of the last entry.
func (s *Store) Last() api.Index { return s.last }

// Start is the first offset in the files. Clients may see a higher log start, because retention
// removes only whole files.
func (s *Store) Start() api.Offset { return s.segments[0].base }

// ActiveStart is the first offset of the active segment.
func (s *Store) ActiveStart() api.Offset { return s.active().base }

// ActiveIndex is the index of the last entry before the active segment.
func (s *Store) ActiveIndex() api.Index { return s.active().index }

// Next is the offset that the next record takes.
func (s *Store) Next() api.Offset { return s.next }

// Term returns the term of an entry. It returns false if the index is not from First to Last.
func (s *Store) Term(i api.Index) (api.Term, bool) {
	if i < s.First() || i > s.last {
		return 0, false
	}
	return s.termStartAt(i).term, true
}

// Backlog reports the store's unfinished work, and frames that its cache does not know of.
func (s *Store) Backlog(note func(what string, amount int)) {
	note("segments to remove", len(s.toRemove))
	if !s.tail.listed {
		note("cached frames outside the budget", len(s.tail.frames))
	}
}

func (s *Store) log() Log {
	return Log{Files: s.f, Folder: s.folder, Group: s.group, Cache: s.tail.cache, Limits: s.limits}
}

func (s *Store) active() *segment { return s.segments[len(s.segments)-1] }

func (s *Store) lastTerm() api.Term { return s.terms[len(s.terms)-1].term }

// beginSegment creates a segment's file, and writes fr, the state snapshot, as its first frame.
func (s *Store) beginSegment(fr Frame) {
	b := appendFrame(s.group, make([]byte, 0, fr.bytes()), &fr)
	g := s.newSegment(&fr, int64(len(b)))
	s.f.Create(g.name, 0)
	s.f.Append(g.name, b)
	s.nameChanges++
	g.nameChange = s.nameChanges
	s.push(g)
}

// push makes a segment the active one.
func (s *Store) push(g *segment) {
	s.segments = append(s.segments, g)
	if n := len(s.segments); n > 1 {
		s.touch(s.segments[n-2])
	}
}

// noteAppended updates the store after an entry was added at the end of the active segment.
func (s *Store) noteAppended(fr Frame) {
	a := s.active()
	at := place{a.length, fr.Index, fr.Base}
	a.noteFrame(at, at.after(&fr))
	a.length += int64(fr.bytes())

	if fr.Term > s.lastTerm() {
		s.terms = append(s.terms, termStart{fr.Index, fr.Term})
	}
	s.last = fr.Index
	s.next = fr.nextOffset()

	s.tail.add(fr)
	s.used = true
}

// termStartAt returns the index i with the term of entry i, even if that term began earlier.
func (s *Store) termStartAt(i api.Index) termStart {
	n := sort.Search(len(s.terms), func(k int) bool { return s.terms[k].index > i })
	return termStart{i, s.terms[n-1].term}
}

// startsAbove returns the terms that began above an index.
func (s *Store) startsAbove(i api.Index) []termStart {
	n := sort.Search(len(s.terms), func(k int) bool { return s.terms[k].index > i })
	return s.terms[n:]
}

// find returns the position in s.segments of the segment whose file is named after the given raft
// index. If there is none, it returns false, and the position where the segment would be.
func (s *Store) find(index api.Index) (int, bool) {
	return sort.Find(len(s.segments), func(i int) int {
		return compare(index, s.segments[i].index)
	})
}

func compare(a, b api.Index) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	}
	return 0
}

const suffix = ".seg"

// fileName returns the name of a segment's file.
func fileName(folder string, index api.Index) string {
	return fmt.Sprintf("%s%020d%s", folder, index, suffix)
}

// parseName returns the index in the name of a segment's file. For any other file it returns false.
func parseName(folder, name string) (api.Index, bool) {
	digits, ok := strings.CutSuffix(strings.TrimPrefix(name, folder), suffix)
	n, err := strconv.ParseUint(digits, 10, 64)
	if !ok || err != nil {
		return 0, false
	}
	// ParseUint takes any number of digits, but the name of a segment has exactly 20.
	if fileName(folder, api.Index(n)) != name {
		return 0, false
	}
	return api.Index(n), true
}
