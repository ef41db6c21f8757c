package segment

import (
	"math"

	"github.com/reprise-mq/reprise/broker/api"
)

// sectorBytes is the least that a disk fails to read.
const sectorBytes = 512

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
func Sift(log Log, synced api.Index, visit func(Found), done func(error)) {
	List(log.Files, log.Folder, func(found []File, err error) {
		if err != nil {
			done(err)
			return
		}
		(&sifter{log: log, synced: synced, files: found, visit: visit, done: done}).run()
	})
}

type sifter struct {
	log    Log
	synced api.Index
	// window has bytes of files[0] from position on. skipped counts those since its last frame.
	files             []File
	window            []byte
	position, skipped int64
	last              Frame
	visit             func(Found)
	done              func(error)
}

func (s *sifter) run() {
	for len(s.files) > 0 {
		file := s.files[0]
		left := file.Length - s.position
		h, err := decodeHeader(s.log.Group, s.window)
		valid, need := err == nil && s.follows(&h.frame), int64(headerBytes)
		if valid {
			need = min(left, int64(h.bytes()))
		}
		switch {
		case left < headerBytes || s.skipped > 0 && s.last.Index >= s.synced:
			s.files, s.window, s.position, s.skipped = s.files[1:], nil, 0, 0
		case int64(len(s.window)) < need:
			s.loadUpTo(s.position+min(left, max(need, MaxCopyBytes)), s.run)
			return
		case valid:
			s.take(h, s.window[headerBytes:need])
			s.window, s.position, s.skipped = s.window[need:], s.position+need, 0
		default:
			s.window, s.position, s.skipped = s.window[1:], s.position+1, s.skipped+1
		}
	}
	s.done(nil)
}

// follows reports whether a frame can be the next, given how many fit into the skipped bytes.
func (s *sifter) follows(fr *Frame) bool {
	if fr.Base < s.last.nextOffset() || fr.Term < s.last.Term || (fr.Kind == KindState) != (s.position == 0) {
		return false
	}
	previous, limit := max(s.last.Index, s.files[0].Segment), api.Index(math.MaxUint64)
	if fr.Kind == KindState {
		return fr.Index == previous
	}
	if len(s.files) > 1 {
		limit = s.files[1].Segment
	}
	return previous < fr.Index && fr.Index <= min(limit, previous+1+api.Index(s.skipped/headerBytes))
}

func (s *sifter) take(h header, data []byte) {
	s.last = h.frame
	found := Found{Frame: h.frame, Next: h.frame.nextOffset()}
	if fr, err := h.withData(data); err == nil {
		found.Frame, found.Intact = fr, true
		found.Place = Extent{fr.Index, s.files[0].Segment, s.position + headerBytes, int64(h.data), h.crc}
	}
	if found.Intact && found.Kind == KindState {
		if st, _, err := decodeState(&found.Frame, termStart{}); err == nil {
			found.State = &st
		}
	}
	s.visit(found)
}

// loadUpTo extends the window. It halves a read that fails, and takes zeros for an unreadable sector.
func (s *sifter) loadUpTo(end int64, then func()) {
	from := s.position + int64(len(s.window))
	s.log.Files.Load(s.files[0].Name(s.log.Folder), from, int(end-from), func(data []byte, err error) {
		if err != nil || int64(len(data)) < end-from {
			if first, last := from/sectorBytes, (end-1)/sectorBytes; first < last {
				s.loadUpTo((first+last+1)/2*sectorBytes, func() { s.loadUpTo(end, then) })
				return
			}
			data = make([]byte, end-from)
		}
		s.window = append(s.window, data...)
		then()
	})
}
