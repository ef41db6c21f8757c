package batch

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"testing"
)

// xerialCodec frames snappy as Java's client does.
type xerialCodec struct{ snappyCodec }

func (c xerialCodec) Compress(dst, src []byte) []byte {
	dst = append(dst, xerialMagic+"\x00\x00\x00\x01\x00\x00\x00\x01"...)
	for part := range slices.Chunk(src, 32<<10) {
		block := c.snappyCodec.Compress(nil, part)
		dst = append(order.AppendUint32(dst, uint32(len(block))), block...)
	}
	return dst
}

func compressors() []Codec { return []Codec{NewGzip(), NewSnappy(), xerialCodec{}, NewLZ4()} }

func newChecker() *Checker { return &Checker{Codecs: NewCodecs(compressors()...)} }

var unordered = []Record{{Value: make([]byte, 100_000), Timestamp: 20}, {Key: []byte("k"), Timestamp: 30}, {Timestamp: -1}}

func TestMaxTimestampIsCorrected(t *testing.T) {
	c := newChecker()
	for _, codec := range append(compressors(), Plain{}) {
		want := encode(t, codec, NoProducer, unordered...)
		for _, claimed := range []int64{-1, 0, 20, 30, math.MaxInt64} {
			data := bytes.Clone(want)
			order.PutUint64(data[atMaxTimestamp:], uint64(claimed))
			seal(data)
			if info, err := c.Check(data, len(data)); err != nil || info.MaxTimestamp != 30 || !bytes.Equal(data, want) {
				t.Errorf("%T with %d: %+v, %v", codec, claimed, info, err)
			}
		}
	}
}

func TestKafkaRules(t *testing.T) {
	sealed := func(change func([]byte)) func([]byte) []byte {
		return func(b []byte) []byte { change(b); seal(b); return b }
	}
	c := newChecker()
	for _, row := range []struct {
		name   string
		change func([]byte) []byte
		want   error
	}{
		{"epoch and sequence without a producer", sealed(func(b []byte) { clear(b[atProducerEpoch:atCount]) }), nil},
		{"producer unset", sealed(func(b []byte) { clear(b[atProducerID:atCount]) }), nil},
		{"producer damaged", func(b []byte) []byte { clear(b[atProducerID:atCount]); return b }, ErrCorrupt},
		{"cut short", func(b []byte) []byte { return b[:30] }, ErrCorrupt},
		{"magic 3", sealed(func(b []byte) { b[atMagic] = 3 }), ErrCorrupt},
		{"magic 1", sealed(func(b []byte) { b[atMagic] = 1 }), ErrInvalid},
		{"no batch", func([]byte) []byte { return nil }, ErrInvalid},
		{"two batches", func(b []byte) []byte { return append(b, b...) }, ErrInvalid},
		{"base offset", sealed(func(b []byte) { SetBaseOffset(b, 1) }), ErrInvalid},
		{"control", sealed(func(b []byte) { b[atAttributes+1] |= 1 << 5 }), ErrInvalid},
		{"no sequence", sealed(func(b []byte) { b[atProducerID] = 0 }), ErrInvalid},
		{"one record less", sealed(func(b []byte) { b[atCount+3]--; b[atLastDelta+3]-- }), ErrInvalid},
		{"one record more", sealed(func(b []byte) { b[atCount+3]++; b[atLastDelta+3]++ }), ErrInvalid},
	} {
		for _, codec := range append(compressors(), Plain{}) {
			_, err := c.CheckKafka(row.change(encode(t, codec, NoProducer, unordered...)), MaxBytes)
			if !errors.Is(err, row.want) || errors.Is(err, ErrInvalid) != (row.want == ErrInvalid) {
				t.Errorf("%s, %T: %v", row.name, codec, err)
			}
		}
	}
}

// A batch that unpacks to too much is refused, and the second one costs no new buffer.
func TestUnpackedLimit(t *testing.T) {
	huge := Record{Value: make([]byte, MaxUnpackedBytes)}
	for _, codec := range compressors() {
		c, data := newChecker(), encode(t, codec, NoProducer, huge)
		for _, most := range []uint64{8 * MaxUnpackedBytes, 1 << 20} {
			before := allocated()
			_, err := c.Check(data, len(data))
			if spent := allocated() - before; !errors.Is(err, ErrTooLarge) || spent > most {
				t.Errorf("%T: %v, with %d bytes allocated", codec, err, spent)
			}
		}
	}
}

func TestBurst(t *testing.T) {
	c, data := newChecker(), encode(t, NewLZ4(), NoProducer, Record{Value: make([]byte, 1<<20)})
	expect := func(maxBytes int, want error) {
		t.Helper()
		if _, err := c.Check(data, maxBytes); !errors.Is(err, want) {
			t.Fatalf("got %v, want %v", err, want)
		}
	}
	for range burstBytes >> 20 {
		expect(len(data), nil)
	}
	expect(len(data), ErrBusy)
	expect(2<<20, nil)
	c.EndBurst()
	expect(len(data), nil)
}

func TestAppendPlain(t *testing.T) {
	want := encode(t, Plain{}, Producer{ID: 1, Epoch: 2, Sequence: 3}, unordered...)
	for _, codec := range compressors() {
		data, size := encode(t, codec, Producer{ID: 1, Epoch: 2, Sequence: 3}, unordered...), len(want)-Overhead
		if got, err := AppendPlain([]byte("x"), data, NewCodecs(codec), size); err != nil || string(got) != "x"+string(want) {
			t.Errorf("%T: %d bytes, %v", codec, len(got), err)
		}
		if got, err := AppendPlain([]byte("x"), data, NewCodecs(codec), size-1); !errors.Is(err, ErrTooLarge) || string(got) != "x" {
			t.Errorf("%T over the limit: %d bytes, %v", codec, len(got), err)
		}
	}
}

// FuzzCheck: whatever a Checker accepts is valid afterwards, with and without its compression. What
// it refuses does not spoil it for the next batch.
func FuzzCheck(f *testing.F) {
	var good [][]byte
	for _, codec := range append(compressors(), Plain{}) {
		good = append(good, encode(f, codec, NoProducer, Record{Value: make([]byte, 100)}, Record{Timestamp: 5}))
		f.Add(good[len(good)-1])
	}
	c := newChecker()
	f.Fuzz(func(t *testing.T, data []byte) {
		if data = bytes.Clone(data); len(data) >= headerSize {
			order.PutUint32(data[atLength:], uint32(len(data)-atLeaderEpoch))
			seal(data)
		}
		valid := good
		if _, err := c.CheckKafka(data, MaxBytes); err == nil {
			unpacked, _ := AppendPlain(nil, data, c.Codecs, MaxBytes)
			valid = [][]byte{data, unpacked}
		}
		for _, data := range valid {
			if _, err := Validate(data, c.Codecs, MaxBytes); err != nil {
				t.Fatalf("%x: %v", data, err)
			}
		}
	})
}
