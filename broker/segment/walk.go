package segment

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/files"
)

// errWrongOffsets: a frame is valid, but its offsets do not fit those around it.
var errWrongOffsets = fmt.Errorf("%w: wrong offsets", ErrFrame)

// walk reads the entries of one file in order, and checks that each follows the previous one.
type walk struct {
	f     *files.Files
	group api.GroupID
	name  string
	work  files.Work
	// at is the place of the next frame, and end is where the last frame ends.
	at  place
	end int64
	// term is the term of the previous frame, or 0 if unknown. Terms never decrease.
	term api.Term
	// hidden has the entries whose frames count as invalid.
	hidden []api.Index
	// If serves is set, clients or other replicas get the frames, whose offsets must be below endOffset.
	serves    bool
	endOffset api.Offset
	// load is the size of each disk read, in bytes.
	load int
	// visit gets the next frames, the place where they begin, and their encoded bytes (raw). It
	// returns false to end the walk. If visit is nil, the walk only checks the frames of one read.
	visit func(at place, raw []byte, frames []Frame) bool
	// fits is an optional callback that reports whether the caller has room for a frame of this
	// length. If it returns false, the walk ends without reading the frame.
	fits func(bytes int) bool
	// If store is set, large frames are loaded in turn with those of other logs. If declines is set and
	// returns true by then, the walk ends with ErrDeclined.
	store    *Store
	declines func() bool
	// verifiesCopy: small loads take turns, too. It needs store.
	verifiesCopy bool
	// done is called once, at the end of the walk. An error other than ErrDeclined and files.ErrDropped means
	// damage: the frame at w.at cannot be read, or is not the expected one.
	done func(error)
}

// loadNext reads the next chunk of the file, starting at w.at. need is the chunk's minimum size in
// bytes, unless the file ends sooner.
func (w *walk) loadNext(need int) {
	length := min(int64(max(need, w.load)), w.end-w.at.position)
	if length == 0 || !w.hasRoom(need) {
		w.done(nil)
		return
	}

	large := w.store != nil && need > w.store.limits.LargeEntryBytes
	if !large {
		if w.verifiesCopy {
			w.store.tail.cache.verifying.inTurn(copyLoads, func(ended func()) { w.loadRange(need, length, ended) })
		} else {
			w.loadRange(need, length, func() {})
		}
		return
	}

	// A reader learns a frame's size only from its header, and so could not reserve memory for it. The logs
	// of a node therefore load one large frame at a time.
	queue := &w.store.tail.cache.large
	if w.work.Class == files.Urgent {
		queue = &w.store.tail.cache.largeUrgent
	}
	queue.inTurn(1, func(ended func()) {
		if w.declines != nil && w.declines() {
			w.done(ErrDeclined)
			ended()
			return
		}
		w.loadRange(need, length, ended)
	})
}

// hasRoom reports whether the caller has room for a frame of this length.
func (w *walk) hasRoom(bytes int) bool { return w.fits == nil || w.fits(bytes) }

// loadRange does the read of loadNext, and calls ended when its data is handled.
func (w *walk) loadRange(need int, length int64, ended func()) {
	w.f.LoadFor(w.work, w.name, w.at.position, int(length), func(data []byte, err error) {
		if err == nil {
			w.check(data, length, ended)
			return
		}

		defer ended()
		if length > int64(max(need, headerBytes)) && !errors.Is(err, files.ErrDropped) {
			// Part of the range may be readable. So continue with single frames, up to the damage.
			w.load = headerBytes
			w.loadNext(need)
			return
		}
		w.done(fmt.Errorf("load %s at %d: %w", w.name, w.at.position, err))
	})
}

// decoded is the data of a disk read that began at start, with the results of walk.frames.
type decoded struct {
	start  place
	data   []byte
	frames []Frame
	need   int
	err    error
}

// check decodes a finished disk read, on a worker if it is long.
func (w *walk) check(data []byte, asked int64, ended func()) {
	d := decoded{start: w.at, data: data}
	work := func() { d.frames, d.need, d.err = w.frames(data) }
	done := func() {
		w.loaded(d, asked)
		ended()
	}

	s := w.store
	hasWorkers := s != nil && s.tail.cache.Compute != nil
	if hasWorkers && len(data) >= s.limits.JobBytes {
		s.tail.cache.Compute(len(data), work, done)
		return
	}
	work()
	done()
}

// loaded passes the complete frames of a disk read to the w.visit callback, and starts the next read
// after them.
func (w *walk) loaded(d decoded, asked int64) {
	whole := w.at.position - d.start.position
	if w.visit == nil {
		w.f.Recycle(d.data)
	}

	// The valid frames are passed on before any damage behind them is reported.
	if whole > 0 {
		wantsMore := w.visit != nil && w.visit(d.start, d.data[:whole], d.frames)
		if !wantsMore {
			w.done(nil)
			return
		}
	}

	fileTooShort := int64(len(d.data)) < asked
	frameTooLong := w.at.position+int64(d.need) > w.end
	if d.err != nil || fileTooShort || frameTooLong {
		w.done(cmp.Or(d.err, ErrFrame))
		return
	}
	w.loadNext(d.need)
}

// frames decodes the complete frames in data. If data ends inside a frame, need is the minimum size
// of the next load: that frame's length, or headerBytes if its header is incomplete too.
func (w *walk) frames(data []byte) (frames []Frame, need int, err error) {
	start := w.at
	previous := w.at
	for len(data) > 0 {
		if len(data) < headerBytes {
			return frames, headerBytes, nil
		}
		h, err := decodeHeader(w.group, data)
		if err != nil || slices.Contains(w.hidden, w.at.index) {
			return frames, 0, ErrFrame
		}
		// A valid header with impossible offsets reveals a wrong forecast, whose correction the disk has lost.
		isNext := h.frame.Index == w.at.index
		wrongBase := isNext && h.frame.Base != w.at.offset
		wrongEnd := isNext && h.frame.nextOffset() > w.endOffset
		if w.serves && (wrongBase || wrongEnd) {
			// The forecasts after a wrong one are wrong in the same way, so any earlier frame may be the first.
			w.at = start
			return nil, 0, errWrongOffsets
		}
		if wrongBase && len(frames) > 0 {
			// The wrong header may be the previous one.
			w.at = previous
			return frames[:len(frames)-1], 0, ErrFrame
		}
		if !w.belongs(&h.frame) {
			return frames, 0, ErrFrame
		}
		if len(data) < h.bytes() {
			return frames, h.bytes(), nil
		}
		fr, err := h.withData(data[headerBytes:h.bytes():h.bytes()])
		if err != nil {
			return frames, 0, err
		}

		if w.visit != nil {
			frames = append(frames, fr)
		}
		data = data[h.bytes():]
		previous = w.at
		w.at = w.at.after(&fr)
		w.term = fr.Term
	}
	return frames, 0, nil
}

func (w *walk) belongs(fr *Frame) bool {
	return w.at.fits(fr) && fr.Term >= w.term
}
