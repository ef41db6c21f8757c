package segment

import (
	"bytes"
	"fmt"
	"hash/crc32"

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

// LoadLeading is Extent.Load for as many of some extents as one read of the disk covers. It passes on their data, up
// to the first that is damaged. If there is no error, that is at least the data of the first extent.
func LoadLeading(log Log, extents []Extent, done func([][]byte, error)) {
	first := extents[0]
	loadFirst := func() {
		first.Load(log, func(data []byte, err error) { done([][]byte{data}, err) })
	}
	limit := first.Position + int64(log.Limits.OrDefault().MaxLoadBytes)
	n := 1
	for n < len(extents) && extents[n].follows(extents[n-1]) && extents[n].end() <= limit {
		n++
	}
	if n == 1 {
		loadFirst()
		return
	}

	length := extents[n-1].end() - first.Position
	log.Files.Load(fileName(log.Folder, first.Segment), first.Position, int(length), func(data []byte, err error) {
		var found [][]byte
		for _, x := range extents[:n] {
			from := x.Position - first.Position
			to := from + x.Length
			if err != nil || to > int64(len(data)) || !x.Holds(data[from:to]) {
				break
			}
			found = append(found, data[from:to:to])
		}
		if len(found) == 0 {
			loadFirst() // an unreadable sector may belong to another extent
			return
		}
		done(found, nil)
	})
}

func (x Extent) end() int64 { return x.Position + x.Length }

// follows reports whether x lies behind another extent in the same file.
func (x Extent) follows(other Extent) bool {
	return x.Segment == other.Segment && x.Position >= other.end()
}

// FrameBytes returns how much of a segment an entry with this data takes.
func FrameBytes(data []byte) int64 { return int64(headerBytes + len(data)) }

// aheadFrame is a frame that was written beyond the log's end.
type aheadFrame struct {
	Extent
	// header is what the file has before the data: a forecast of the frame's header, or zeros.
	header []byte
	// offsets is how many offsets the entry is expected to take.
	offsets api.Offset
}

// noHeader stands for a header that is not written yet. A reader of the file stops there.
var noHeader = make([]byte, headerBytes)

// WriteAhead writes an entry that is not committed yet, at the place where Append will need it. The entry
// must follow NextAhead, and the segment must not be FullAhead.
//
// Only the state machine knows the entry's offsets, so fr.Count is a forecast, and fr.Base is ignored. With
// withHeader, the file gets the header that follows from the forecasts, and Append writes nothing if they hold.
// Such a frame looks like a part of the log. So before the log is opened again, Extent.Hide must be called for
// this entry or an earlier one. withHeader needs a frame that MayBeForecast.
func (s *Store) WriteAhead(fr Frame, withHeader bool) Extent {
	if fr.Index != s.NextAhead() {
		panic(fmt.Sprintf("segment: entry %d is written ahead in the place of entry %d", fr.Index, s.NextAhead()))
	}
	a := s.active()
	fr.Base = s.next + s.offsetsAhead
	ahead := aheadFrame{header: noHeader, offsets: fr.nextOffset() - fr.Base,
		Extent: Extent{
			Index:    fr.Index,
			Segment:  a.index,
			Position: s.fileEnd() + headerBytes,
			Length:   int64(len(fr.Data)),
			Sum:      fr.Sum(),
		}}
	// The entry is not checked yet, so its count may be one that no frame can have.
	if withHeader && fr.valid() {
		ahead.header = appendHeader(s.group, make([]byte, 0, headerBytes), &fr, fr.Sum())
	}
	s.f.Append(a.name, ahead.header, fr.Data)
	s.ahead = append(s.ahead, ahead)
	s.offsetsAhead += ahead.offsets
	return ahead.Extent
}

// NextAhead is the index of the next entry that may be written ahead.
func (s *Store) NextAhead() api.Index { return s.last + api.Index(len(s.ahead)) + 1 }

// FullAhead reports whether the active segment will be full when all that was written ahead has been appended.
func (s *Store) FullAhead(segmentBytes uint64) bool {
	return s.fullAfter(s.fileEnd()-s.active().length, segmentBytes)
}

// fileEnd is the length of the active segment's file.
func (s *Store) fileEnd() int64 {
	if len(s.ahead) == 0 {
		return s.active().length
	}
	return s.ahead[len(s.ahead)-1].end()
}

// HideAhead erases the header of an entry that was written ahead. SyncAhead makes that durable.
func (s *Store) HideAhead(index api.Index) {
	ahead := &s.ahead[index-s.last-1]
	ahead.header = noHeader
	s.f.WriteAt(s.active().name, ahead.Position-headerBytes, noHeader)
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
	for s.LastAhead() >= from {
		n := len(s.ahead) - 1
		s.offsetsAhead -= s.ahead[n].offsets
		s.ahead = s.ahead[:n]
	}
	end := s.fileEnd()
	s.assertCutsNoEntry(end)
	s.f.Truncate(s.active().name, end)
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

// SyncCut makes durable what Open has cut off. It syncs the file and the folder even if Open has cut nothing,
// because an earlier process may have cut them, and died before its sync.
func (s *Store) SyncCut(done func(error)) {
	s.nameChanges++
	s.SyncAhead(done)
}

// Forecast says what became of the header that an entry got when it was written ahead.
type Forecast uint8

// Fates of a forecast.
const (
	// NoForecast: the entry had no header before it was appended.
	NoForecast Forecast = iota
	// ForecastHeld: the header was right, so nothing was written.
	ForecastHeld
	// ForecastCorrected: the header was overwritten.
	ForecastCorrected
)

// appendBeforeEnd is Append for a file that has data written ahead.
func (s *Store) appendBeforeEnd(header []byte, fr *Frame) Forecast {
	a := s.active()
	x := s.ahead[0]
	inPlace := fr.Index == x.Index && a.length+headerBytes == x.Position && int64(len(fr.Data)) == x.Length
	if !inPlace {
		panic(fmt.Sprintf("segment: entry %d of %d bytes at %d collides with %+v", fr.Index, len(fr.Data), a.length, x.Extent))
	}
	s.offsetsAhead -= x.offsets
	s.ahead = s.ahead[1:]

	// A header makes the disk write its whole page again, in a request of its own.
	if bytes.Equal(header, x.header) {
		return ForecastHeld
	}
	s.f.WriteAt(a.name, a.length, header)
	if bytes.Equal(x.header, noHeader) {
		return NoForecast
	}
	return ForecastCorrected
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
