package zstd_test

import (
	"bytes"
	"encoding/hex"
	"errors"
	"runtime"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/batch/zstd"
)

func TestRoundTrip(t *testing.T) {
	codec := zstd.New()
	rapid.Check(t, func(t *rapid.T) {
		plain := bytes.Repeat(rapid.SliceOf(rapid.Byte()).Draw(t, "bytes"), rapid.IntRange(0, 2000).Draw(t, "times"))
		packed := codec.Compress([]byte("before"), plain)
		if !bytes.HasPrefix(packed, []byte("before")) {
			t.Fatalf("Compress changed what it appends to")
		}
		packed = packed[len("before"):]
		if got, err := codec.Decompress(packed, len(plain)); err != nil || !bytes.Equal(got, plain) {
			t.Fatalf("got %d bytes, %v; want %d", len(got), err, len(plain))
		}
		if len(plain) == 0 {
			return
		}
		if _, err := codec.Decompress(packed, len(plain)-1); !errors.Is(err, batch.ErrTooLarge) {
			t.Fatalf("one byte over the limit: %v", err)
		}
	})
}

// TestForeignFrame decodes a frame of the reference tool, and two such frames in a row. The tool
// (zstd -3) read "hello hello hello hello\n" from a pipe, so the frame does not give its size.
func TestForeignFrame(t *testing.T) {
	frame, err := hex.DecodeString("28b52ffd04586d00003868656c6c6f200a0100994b11a87c2ea8")
	if err != nil {
		t.Fatal(err)
	}
	codec, text := zstd.New(), []byte("hello hello hello hello\n")
	for n := 1; n <= 2; n++ {
		want := bytes.Repeat(text, n)
		got, err := codec.Decompress(bytes.Repeat(frame, n), len(want))
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("%d frames: %q, %v", n, got, err)
		}
		if _, err := codec.Decompress(bytes.Repeat(frame, n), len(want)-1); !errors.Is(err, batch.ErrTooLarge) {
			t.Errorf("%d frames over the limit: %v", n, err)
		}
	}
}

// TestBomb: data that would decompress to far more than the limit is refused before the output is
// built, whether the frame gives its size or not.
func TestBomb(t *testing.T) {
	codec := zstd.New()
	said := codec.Compress(nil, make([]byte, 64<<20))
	quiet := quietBomb(512)
	const limit = 256 << 10
	for name, bomb := range map[string][]byte{"said": said, "quiet": quiet} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := codec.Decompress(bomb, limit)
		runtime.ReadMemStats(&after)
		if !errors.Is(err, batch.ErrTooLarge) {
			t.Errorf("%s: %v", name, err)
		}
		if spent := after.TotalAlloc - before.TotalAlloc; spent > 16*limit {
			t.Errorf("%s: refusing it allocated %d bytes", name, spent)
		}
	}
}

// quietBomb returns a tiny zstd frame that does not declare its decompressed size. Each of its
// run-length blocks expands to 128 KiB.
func quietBomb(blocks int) []byte {
	// Magic, a descriptor without size or checksum, a window of 128 KiB.
	b := []byte{0x28, 0xb5, 0x2f, 0xfd, 0x00, 0x38}
	for i := range blocks {
		header := uint32(128<<10)<<3 | 1<<1
		if i == blocks-1 {
			header |= 1
		}
		b = append(b, byte(header), byte(header>>8), byte(header>>16), 0)
	}
	return b
}

func FuzzDecompress(f *testing.F) {
	codec := zstd.New()
	f.Add(codec.Compress(nil, []byte("some text, some text, some text")))
	f.Add(quietBomb(2))
	f.Fuzz(func(t *testing.T, packed []byte) {
		const limit = 1 << 20
		plain, err := codec.Decompress(packed, limit)
		if err != nil {
			if !errors.Is(err, batch.ErrCorrupt) && !errors.Is(err, batch.ErrTooLarge) {
				t.Fatalf("an error outside the contract: %v", err)
			}
			return
		}
		if len(plain) > limit {
			t.Fatalf("%d bytes, over the limit", len(plain))
		}
		if again, err := codec.Decompress(codec.Compress(nil, plain), limit); err != nil || !bytes.Equal(again, plain) {
			t.Fatalf("after a round trip %d bytes, %v; want %d", len(again), err, len(plain))
		}
	})
}

func TestInABatch(t *testing.T) {
	codec := zstd.New()
	data, err := batch.Encode([]batch.Record{{Value: make([]byte, 10_000)}}, batch.NoProducer, codec)
	if err != nil || len(data) > 1000 {
		t.Fatalf("%d bytes, %v", len(data), err)
	}
	info, err := batch.Validate(data, batch.NewCodecs(codec), 20_000)
	if err != nil || info.Compression != batch.Zstd {
		t.Errorf("got %+v, %v", info, err)
	}
	if _, err := batch.Validate(data, batch.NewCodecs(codec), 5_000); !errors.Is(err, batch.ErrTooLarge) {
		t.Errorf("over the limit: %v", err)
	}
}

// wideStream writes frames as a streaming compressor does at level 22: no size, and a window of
// 128 MiB.
type wideStream struct{ batch.Codec }

func (wideStream) Compress(dst, src []byte) []byte {
	const lastRawBlock = 1
	return append(append(dst, 0x28, 0xb5, 0x2f, 0xfd, 0x00, 17<<3, byte(len(src))<<3|lastRawBlock, 0, 0), src...)
}

func TestLargeWindow(t *testing.T) {
	checker := batch.Checker{Codecs: batch.NewCodecs(zstd.New())}
	data, _ := batch.Encode([]batch.Record{{Value: []byte("v")}}, batch.NoProducer, wideStream{zstd.New()})
	if _, err := batch.Records(data, checker.Codecs); !errors.Is(err, batch.ErrTooLarge) {
		t.Fatalf("a client reads the batch as it was sent: %v", err)
	}
	if _, err := checker.Check(data, len(data)); err != nil {
		t.Fatal(err)
	}
	if got, err := batch.Records(data, checker.Codecs); err != nil || string(got[0].Value) != "v" {
		t.Errorf("got %v, %v", got, err)
	}
}

// surrounded puts other frames around that of the records.
type surrounded struct {
	batch.Codec
	before, after string
}

func (s surrounded) Compress(dst, src []byte) []byte {
	return append(s.Codec.Compress(append(dst, s.before...), src), s.after...)
}

func TestNewBatchHasOneFrame(t *testing.T) {
	const skippable, empty = "\x50\x2a\x4d\x18\x00\x00\x00\x00", "\x28\xb5\x2f\xfd\x20\x00\x01\x00\x00"
	codec := zstd.New()
	checker := batch.Checker{Codecs: batch.NewCodecs(codec)}
	for i, s := range []surrounded{{codec, "", ""}, {codec, skippable, ""}, {codec, "", skippable}, {codec, empty, ""}, {codec, "", empty}} {
		for _, size := range []int{1, 300, 5000, 500_000} {
			data, _ := batch.Encode([]batch.Record{{Value: make([]byte, size)}}, batch.NoProducer, s)
			if _, err := checker.Check(data, len(data)); errors.Is(err, batch.ErrInvalid) != (i > 0) {
				t.Errorf("form %d with %d bytes, from a producer: %v", i, size, err)
			}
			if _, err := checker.CheckStored(data, len(data)); err != nil {
				t.Errorf("form %d with %d bytes, stored: %v", i, size, err)
			}
		}
	}
}

func TestMayExceed(t *testing.T) {
	for _, codec := range []batch.Codec{batch.Plain{}, batch.NewGzip(), batch.NewSnappy(), batch.NewLZ4(), zstd.New()} {
		data, _ := batch.Encode([]batch.Record{{Value: make([]byte, 1<<20)}}, batch.NoProducer, codec)
		if !batch.MayExceed(data, 1<<20) || batch.MayExceed(data, 2<<20) {
			t.Errorf("%s: a little more than 1 MiB is misjudged", codec.ID())
		}
	}
}
