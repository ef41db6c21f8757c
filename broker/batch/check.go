package batch

import (
	"bytes"
	"cmp"
	"errors"
	"math"

	"github.com/reprise-mq/reprise/broker/api"
)

// MaxUnpackedBytes limits the decompressed records of a batch that is checked at once. Below cluster
// level 9, nodes accept no larger one.
const MaxUnpackedBytes = 16 << 20

// burstBytes is how much a Checker decompresses in a burst before it refuses batches that grow
// beyond their topic's limit. 600 bytes of zstd can hold 16 MiB, so a few requests could otherwise
// keep a node from its heartbeats for seconds.
const burstBytes = 4 * MaxUnpackedBytes

// A busy Checker decompresses only 1/busyShare of a step at once.
const busyShare = 4

// ErrBusy: the Checker has decompressed too much in this burst. Send the batch again.
var ErrBusy = errors.New("too many highly compressed batches at a time")

// Checker checks the batches that producers send. It decompresses all of them into one buffer.
type Checker struct {
	Codecs Codecs
	// StepBytes, if it is not 0, is how much a check decompresses at once; see ErrUnfinished. A batch may then
	// take LargestBytes when decompressed, and there is no ErrBusy.
	StepBytes int
	// OneStep makes Complete return ErrUnfinished too, for a caller without the memory for a whole record.
	OneStep bool
	// unfinished is the scan that the last check has begun, and finished the one given to Resume.
	unfinished, finished *Scan

	buffer []byte
	// unpacked counts the bytes that were decompressed since EndBurst.
	unpacked int
	// last describes the last valid batch.
	last summary
}

// summary is what the records of a batch have in common.
type summary struct {
	// oldest and latest are the extremes of the timestamps; see Checker.Oldest.
	oldest, latest api.Milliseconds
	// keyless: a record has a null key.
	keyless bool
	// largest is the size of the largest record.
	largest int
	// found is the result of Checker.Find.
	found []int32
}

// noTimestamp is how Kafka's producers say that a record has none.
const noTimestamp = -1

// Check checks that data is exactly one valid batch of at most maxBytes, whose records take at most
// MaxUnpackedBytes when decompressed; but see StepBytes.
//
// It refuses, with ErrInvalid, what this package can read but some of Kafka's clients cannot, such as
// several compressed frames.
//
// It corrects three things in data, and the CRC with them. One is a wrong max timestamp, on which
// searches by time rely: some clients leave it out, or give that of the last record. The others are a
// needlessly large zstd window, and the versions in snappy's framing.
func (c *Checker) Check(data []byte, maxBytes int) (Info, error) {
	return c.check(data, maxBytes, Parse, true)
}

// CheckStored is Check for a batch of a log. It may be sparse, and only this package has to be able to
// read it.
func (c *Checker) CheckStored(data []byte, maxBytes int) (Info, error) {
	return c.check(data, maxBytes, ParseStored, false)
}

func (c *Checker) check(data []byte, maxBytes int, parse func([]byte) (Info, error), portable bool) (Info, error) {
	c.unfinished = nil
	if len(data) > maxBytes {
		return Info{}, ErrTooLarge
	}
	info, err := parse(data)
	if err != nil {
		return Info{}, err
	}
	if info.Control || info.AppendTime && portable {
		return Info{}, invalidError("a control batch or an append time, which only a broker may write")
	}
	all, err := c.checkRecords(data, maxBytes, newTally(data, info, portable))
	if err == nil && portable {
		err = checkFraming(data)
	}
	if err != nil {
		return Info{}, err
	}
	c.last = all
	if most := all.latest; most != info.MaxTimestamp {
		info.MaxTimestamp = most
		order.PutUint64(data[atMaxTimestamp:], uint64(most))
		seal(data)
	}
	return info, nil
}

// CheckKafka is Check with the rules that Kafka has for its producers.
//
// It also makes -1 of every producer id below 1. No node gives out such an id, but Kafka accepts
// them, and a client that leaves the field unset sends 0.
func (c *Checker) CheckKafka(data []byte, maxBytes int) (Info, error) {
	switch {
	case len(data) <= atMagic:
		return Info{}, invalidError("no batch")
	case data[atMagic] < magic:
		return Info{}, invalidError("a message format from before Kafka 0.11")
	case order.Uint64(data) != 0:
		return Info{}, invalidError("base offset is not 0")
	case hasUnsetProducer(data) && order.Uint32(data[atCRC:]) == checksum(data):
		order.PutUint64(data[atProducerID:], math.MaxUint64)
		seal(data)
	}
	return c.Check(data, maxBytes)
}

// RecordTest picks records by their timestamp, and by whether their key is null.
type RecordTest func(timestamp api.Milliseconds, keyless bool) bool

// maxFound limits the result of Find, because a compressed batch can have millions of records.
const maxFound = 10_000

// Find returns the indexes of the records that a test picks in a valid batch. It reads the batch again,
// and returns nil if the Checker is too busy for that.
func (c *Checker) Find(data []byte, info Info, test RecordTest) (found []int32) {
	t := newTally(data, info, false)
	t.test = test
	_, _ = c.Complete(func(data []byte, maxBytes int) (Info, error) {
		all, err := c.checkRecords(data, maxBytes, t)
		found = all.found
		return info, err
	}, data, LargestBytes)
	return found
}

// Keyless reports whether the last valid batch had a record with a null key.
func (c *Checker) Keyless() bool { return c.last.keyless }

// Oldest returns the lowest timestamp of the last valid batch. It ignores -1, which stands for none, and
// returns the highest possible time if there is no other.
func (c *Checker) Oldest() api.Milliseconds { return c.last.oldest }

// Charge counts other work of this burst as so many decompressed bytes.
func (c *Checker) Charge(bytes int) { c.unpacked += bytes }

// LargestRecord returns the size of the largest record of the last valid batch, decompressed.
func (c *Checker) LargestRecord() int { return c.last.largest }

// Unpacked returns the bytes that were decompressed since EndBurst.
func (c *Checker) Unpacked() int { return c.unpacked }

// Busy reports whether the Checker has decompressed enough for one burst; see ErrBusy.
func (c *Checker) Busy() bool { return c.unpacked >= burstBytes }

// EndBurst says that the caller has had time for other work; see ErrBusy.
func (c *Checker) EndBurst() { c.unpacked = 0 }

func hasUnsetProducer(data []byte) bool {
	if len(data) < headerSize {
		return false
	}
	id := int64(order.Uint64(data[atProducerID:]))
	return id == 0 || id < -1
}

func (c *Checker) checkRecords(data []byte, maxBytes int, t tally) (summary, error) {
	if s := c.finished; s.isOf(data) {
		c.unpacked += s.unpacked
		return s.tally.summary, s.err
	}
	plain, err := c.unpack(data, maxBytes, t.portable)
	switch {
	case err == nil:
		t.add(plain, true)
		err = t.err
	case errors.Is(err, ErrUnfinished):
		c.unfinished = &Scan{data: data, codec: c.Codecs.Get(CompressionOf(data)), stepBytes: c.StepBytes, tally: t}
	}
	return t.summary, err
}

// unpack returns the records of a batch, which are valid until the next call.
func (c *Checker) unpack(data []byte, maxBytes int, portable bool) (_ []byte, err error) {
	switch CompressionOf(data) {
	case None:
		return data[headerSize:], nil
	case Zstd:
		lowerWindow(data)
	}
	limit := cmp.Or(c.StepBytes, MaxUnpackedBytes)
	if c.Busy() {
		limit = min(limit, maxBytes, cmp.Or(c.StepBytes/busyShare, limit))
	}
	if gzip, ok := c.Codecs.Get(CompressionOf(data)).(*gzipCodec); ok && portable {
		c.buffer, err = gzip.appendMember(c.buffer[:0], data[headerSize:], limit)
	} else {
		c.buffer, err = c.Codecs.decompress(c.buffer[:0], data, limit)
	}
	c.unpacked += len(c.buffer)
	switch {
	case !errors.Is(err, ErrTooLarge):
		return c.buffer, err
	case c.StepBytes > 0:
		return nil, ErrUnfinished
	case limit < MaxUnpackedBytes:
		return nil, ErrBusy
	}
	return nil, tooLargeUnpacked(limit)
}

// lowerWindow limits the window that a batch's zstd frame asks for to 8 MiB; see RFC 8878, 3.1.1.1.
//
// At its highest levels a streaming compressor asks for up to 128 MiB, however little it then
// writes. Each reader would have to allocate that, and released clients refuse to. A frame that
// really refers further back no longer decompresses, and is refused.
func lowerWindow(data []byte) {
	const window8MiB = 13 << 3
	header, ok := bytes.CutPrefix(data[headerSize:], []byte(zstdMagic))
	if ok && len(header) >= 2 && header[0]&zstdSingleSegment == 0 && header[1] > window8MiB {
		header[1] = window8MiB
		seal(data)
	}
}

// Validate checks that data is exactly one valid batch, with a header that matches its records.
// maxBytes limits both the batch and its decompressed records. Unlike a Checker, it never changes
// data.
func Validate(data []byte, codecs Codecs, maxBytes int) (Info, error) {
	if len(data) > maxBytes {
		return Info{}, ErrTooLarge
	}
	info, err := Parse(data)
	if err != nil {
		return Info{}, err
	}
	plain, err := codecs.decompress(nil, data, min(maxBytes, LargestBytes))
	if err != nil {
		return Info{}, err
	}
	all := newTally(data, info, false)
	switch all.add(plain, true); {
	case all.err != nil:
		return Info{}, all.err
	case info.AppendTime:
		return Info{}, invalidError("an append time, which only a broker may write")
	case all.latest != info.MaxTimestamp:
		return Info{}, invalidError("max timestamp is not the greatest")
	}
	return info, nil
}
