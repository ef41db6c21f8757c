package segment

import (
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/invariant"
)

// Extent says where the data of entry Index was written ahead of the log's end.
type Extent struct {
	Index api.Index
	// Segment identifies the file that has the data: it is the raft index in the file's name.
	Segment api.Index
	// Position is where the data begins in that file, and Length is its size, both in bytes.
	Position, Length int64
	// Sum is the CRC-32C of the data.
	Sum uint32
}

// Holds reports whether data is the extent's data.
func (x Extent) Holds(data []byte) bool {
	return int64(len(data)) == x.Length && crc32.Checksum(data, castagnoli) == x.Sum
}

// Load reads the extent's data from a log that need not be open. The error is ErrDamaged if the
// data is not there.
func (x Extent) Load(log Log, done func([]byte, error)) {
	name := fileName(log.Folder, x.Segment)
	log.Files.Load(name, x.Position, int(x.Length), func(data []byte, err error) {
		if err != nil || !x.Holds(data) {
			done(nil, fmt.Errorf("%w: entry %d in %s at %d", ErrDamaged, x.Index, name, x.Position))
			return
		}
		done(data, nil)
	})
}

// FrameBytes returns how much of a segment an entry with this data takes.
func FrameBytes(data []byte) int64 { return int64(headerBytes + len(data)) }

// WriteAhead writes the data of an entry that is not committed yet to the place where Append will
// need it. gap is the FrameBytes of the entries between the log's last entry and this one. These
// entries must not fill the segment; see FullAfter. sum is the CRC-32C of the data.
//
// The frame's header stays empty until Append, because only the state machine knows the entry's
// offsets. So the entry is no part of the log yet, also after a crash.
func (s *Store) WriteAhead(index api.Index, gap int64, data []byte, sum uint32) Extent {
	a := s.active()
	x := Extent{
		Index:    index,
		Segment:  a.index,
		Position: a.length + gap + headerBytes,
		Length:   int64(len(data)),
		Sum:      sum,
	}
	s.f.WriteAt(a.name, x.Position, data)
	s.ahead = append(s.ahead, x)
	return x
}

// LastAhead is the index of the last entry that was written ahead and is not appended yet, 0 if
// there is none.
func (s *Store) LastAhead() api.Index {
	if len(s.ahead) == 0 {
		return 0
	}
	return s.ahead[len(s.ahead)-1].Index
}

// CutAhead removes what was written ahead for the entries from an index on, and syncs the file.
// Wait for done before appending the entry at index from. Otherwise, after a crash, the new frames
// could be followed by the rest of an old entry, in which a client may have forged a frame.
func (s *Store) CutAhead(from api.Index, done func(error)) {
	s.ahead = slices.DeleteFunc(s.ahead, func(x Extent) bool { return x.Index >= from })
	a := s.active()
	end := a.length
	if n := len(s.ahead); n > 0 {
		end = s.ahead[n-1].Position + s.ahead[n-1].Length
	}

	s.assertCutsNoEntry(end)
	s.f.Truncate(a.name, end)
	s.SyncAhead(done)
}

// SyncAhead makes what was written ahead durable: it syncs the active segment, and its folder if
// the segment's name is not durable yet.
func (s *Store) SyncAhead(done func(error)) {
	c := s.newCheckpoint(Position{}, func(_ Position, err error) { done(err) })
	c.sync(s.active())
	// The journal is about to refer to the file. If a crash undid the file's name, the data would be lost.
	c.syncNames()
}

// appendBeforeEnd is Append for a file that has data written ahead.
func (s *Store) appendBeforeEnd(header []byte, fr *Frame) {
	a := s.active()
	x := s.ahead[0]
	fitsInGap := fr.Index < x.Index && a.length+int64(fr.bytes())+headerBytes <= x.Position
	dataInPlace := fr.Index == x.Index && a.length+headerBytes == x.Position && int64(len(fr.Data)) == x.Length
	switch {
	case fitsInGap:
		s.f.WriteAt(a.name, a.length, header, fr.Data)
	case dataInPlace:
		s.f.WriteAt(a.name, a.length, header)
		s.ahead = s.ahead[1:]
	default:
		panic(fmt.Sprintf("segment: entry %d of %d bytes at %d collides with %+v", fr.Index, len(fr.Data), a.length, x))
	}
}

// assertCutsNoEntry checks that the active segment keeps all applied entries if it is truncated to size bytes.
func (s *Store) assertCutsNoEntry(size int64) {
	a := s.active()
	if size < a.length {
		invariant.Broken("%s is about to be cut at byte %d, but entry %d ends at byte %d",
			a.name, size, s.last, a.length)
	}
	end := Position{s.last, a.index, size}
	end.assertReaches(s.checkpointed, s.folder)
}
