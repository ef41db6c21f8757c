package segment

import (
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// sectorBytes is the least that a disk fails to read.
const sectorBytes = 512

// SyncedUnknown tells Sift that no journal says how far the log is synced.
const SyncedUnknown api.Index = math.MaxUint64

// Found is a frame with an intact header.
type Found struct {
	Frame
	// Next is the offset that follows the frame.
	Next api.Offset
	// Intact is set if the data is intact, too. Place then says where it is.
	Intact bool
	Place  Extent
	// State is set for an intact state frame.
	State *State
}

// Sift visits all frames that are left of a damaged log, in order. Behind a damaged header it searches
// for the next one, but not after the entry synced, where a file may have data that was written ahead.
// With SyncedUnknown, the log ends at an empty header in its newest file.
func Sift(log Log, synced api.Index, visit func(Found), done func(error)) {
	List(log.Files, log.Folder, func(found []File, err error) {
		if err != nil {
			done(err)
			return
		}
		s := &sifter{log: log, synced: synced, files: found, visit: visit, done: done}
		s.run()
	})
}

// sifter is an unfinished call of Sift.
type sifter struct {
	log    Log
	synced api.Index
	// buffer has bytes of files[0] from position on. skipped counts those since its last frame.
	files             []File
	buffer            []byte
	position, skipped int64
	last              Frame
	// lastIntact: the data of the frame last is intact, too.
	lastIntact bool
	visit      func(Found)
	done       func(error)
}

func (s *sifter) run() {
	for len(s.files) > 0 {
		file := s.files[0]
		left := file.Length - s.position
		h, err := decodeHeader(s.log.Group, s.buffer)
		valid := err == nil && s.follows(&h.frame)
		need := min(left, sectorBytes)
		if valid {
			need = min(left, int64(h.bytes()))
		}

		// After the synced entry, a file may have data that was written ahead, in which a client may have
		// forged a frame. So the search for a header must not go there.
		searchesUnsynced := s.skipped > 0 && s.last.Index >= s.synced
		switch {
		case left < headerBytes || searchesUnsynced || s.atEmptyHeader():
			s.files = s.files[1:]
			s.buffer = nil
			s.position = 0
			s.skipped = 0
		case int64(len(s.buffer)) < need:
			s.loadUpTo(s.position+min(left, max(need, MaxCopyBytes)), s.run)
			return
		case valid:
			s.take(h, s.buffer[headerBytes:need])
			s.buffer = s.buffer[need:]
			s.position += need
			s.skipped = 0
		default:
			s.buffer = s.buffer[1:]
			s.position++
			s.skipped++
		}
	}
	s.done(nil)
}

// atEmptyHeader reports whether the buffer begins with the header of an entry that was only written ahead. The
// frames behind it are forecasts, maybe of entries that were replaced.
func (s *sifter) atEmptyHeader() bool {
	followsFrame := s.position > 0 && s.skipped == 0 && s.lastIntact
	if s.synced != SyncedUnknown || len(s.files) > 1 || !followsFrame {
		return false
	}
	// Damage can leave zeros too, but about a sector of them.
	zeros := slices.IndexFunc(s.buffer, func(b byte) bool { return b != 0 })
	return zeros >= headerBytes && zeros < sectorBytes/2
}

// follows reports whether a frame can be the next, given how many fit into the skipped bytes.
func (s *sifter) follows(fr *Frame) bool {
	goesBack := fr.Base < s.last.nextOffset() || fr.Term < s.last.Term
	misplaced := (fr.Kind == KindState) != (s.position == 0)
	if goesBack || misplaced {
		return false
	}

	previous := max(s.last.Index, s.files[0].Segment)
	if fr.Kind == KindState {
		return fr.Index == previous
	}

	limit := api.Index(math.MaxUint64)
	if len(s.files) > 1 {
		limit = s.files[1].Segment
	}
	// Each entry in the skipped bytes took at least a header.
	mostSkipped := api.Index(s.skipped / headerBytes)
	return previous < fr.Index && fr.Index <= min(limit, previous+1+mostSkipped)
}

func (s *sifter) take(h header, data []byte) {
	s.last = h.frame
	found := Found{Frame: h.frame, Next: h.frame.nextOffset()}
	if fr, err := h.withData(data); err == nil {
		found.Frame = fr
		found.Intact = true
		found.Place = Extent{fr.Index, s.files[0].Segment, s.position + headerBytes, int64(h.data), h.crc}
	}
	s.lastIntact = found.Intact
	if found.Intact && found.Kind == KindState {
		if st, _, err := decodeState(&found.Frame, termStart{}); err == nil {
			found.State = &st
		}
	}
	s.visit(found)
}

// loadUpTo extends the buffer. It halves a read that fails, and takes zeros for an unreadable sector.
func (s *sifter) loadUpTo(end int64, then func()) {
	from := s.position + int64(len(s.buffer))
	s.log.Files.Load(s.files[0].Name(s.log.Folder), from, int(end-from), func(data []byte, err error) {
		if err != nil || int64(len(data)) < end-from {
			firstSector := from / sectorBytes
			lastSector := (end - 1) / sectorBytes
			if firstSector < lastSector {
				middle := (firstSector + lastSector + 1) / 2 * sectorBytes
				s.loadUpTo(middle, func() { s.loadUpTo(end, then) })
				return
			}
			data = make([]byte, end-from)
		}
		s.buffer = append(s.buffer, data...)
		then()
	})
}
