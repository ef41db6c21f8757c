package batch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/reprise-mq/reprise/broker/internal/pages"
)

// ErrUnfinished: the batch has more than Checker.StepBytes of compressed records. Go on with
// Checker.Unfinished.
var ErrUnfinished = errors.New("the check of the batch needs further steps")

// Scan checks the records of a compressed batch as a stream. It holds one step and one record, besides
// what the codec needs: a window for zstd, and all records for snappy.
type Scan struct {
	data      []byte
	codec     Codec
	stepBytes int
	reader    io.Reader
	// window has the decompressed bytes that are not checked yet. unpacked counts all so far.
	window   []byte
	unpacked int
	tally    tally
	err      error
}

// Unfinished returns the Scan of the batch for which the last check has returned ErrUnfinished, or nil.
func (c *Checker) Unfinished() *Scan { return c.unfinished }

// Resume gives the Checker a complete Scan, so that a check of the same bytes can end. With nil, the
// Checker forgets all scans.
func (c *Checker) Resume(s *Scan) { c.finished, c.unfinished = s, nil }

// Complete calls one of the Checker's checks, and takes all the steps that it needs.
func (c *Checker) Complete(check func(data []byte, maxBytes int) (Info, error), data []byte, maxBytes int) (Info, error) {
	info, err := check(data, maxBytes)
	if c.OneStep || !errors.Is(err, ErrUnfinished) {
		return info, err
	}
	for !c.unfinished.Step() {
	}
	c.Resume(c.unfinished)
	defer c.Resume(nil)
	return check(data, maxBytes)
}

// Step checks the next part of the batch, and reports whether the scan is complete. Do not call it after
// that.
func (s *Scan) Step() (complete bool) {
	err := s.unpack()
	complete = err != nil
	if err == nil || err == io.EOF {
		if checked := s.tally.add(s.window, complete); checked > 0 {
			s.window = append(s.window[:0], s.window[checked:]...)
		}
		err = s.tally.err
	}
	s.err = err
	return complete || err != nil
}

// unpack adds a step to the window. At the end it returns io.EOF.
func (s *Scan) unpack() (err error) {
	if s.reader == nil {
		s.reader, err = s.open()
	}
	if err == nil {
		err = s.reserve()
	}
	if err == nil {
		var n int64
		window := bytes.NewBuffer(s.window)
		// io.CopyN would lose an error that comes with the last bytes of a step.
		if n, err = window.ReadFrom(io.LimitReader(s.reader, int64(s.stepBytes))); err == nil && n < int64(s.stepBytes) {
			err = io.EOF
		}
		s.window, s.unpacked = window.Bytes(), s.unpacked+int(n)
	}
	switch {
	case s.unpacked > LargestBytes-headerSize || errors.Is(err, ErrTooLarge):
		return tooLargeUnpacked(LargestBytes - headerSize)
	case err == nil || err == io.EOF || errors.Is(err, ErrCorrupt):
		return err
	}
	return fmt.Errorf("%w: compressed records: %w", ErrCorrupt, err)
}

// reserve makes room for the record with which the window begins, and a step more. It refuses a record by its
// declared length.
func (s *Scan) reserve() error {
	length, _ := binary.Varint(s.window)
	if length > int64(LargestBytes-headerSize-s.unpacked+len(s.window)) {
		return ErrTooLarge
	}
	if needed := max(int(length), len(s.window)) + s.stepBytes + bytes.MinRead; needed > cap(s.window) {
		s.window = append(pages.Make(needed + s.stepBytes/2)[:0], s.window...)
	}
	return nil
}

func (s *Scan) open() (io.Reader, error) {
	if _, ok := s.codec.(*gzipCodec); ok && s.tally.portable {
		return new(gzipCodec).member(s.data[headerSize:])
	}
	return NewStream(s.codec).Reader(s.data[headerSize:])
}

func (s *Scan) isOf(data []byte) bool {
	return s != nil && len(s.data) == len(data) && &s.data[0] == &data[0]
}

// isCutShort reports whether further bytes may complete the record with which data begins.
func isCutShort(data []byte) bool {
	length, n := binary.Varint(data)
	return n == 0 || n > 0 && length > int64(len(data)-n)
}

func tooLargeUnpacked(limit int) error {
	return fmt.Errorf("%w: its records take more than %d bytes when decompressed", ErrTooLarge, limit)
}
