package textfile

import (
	"bufio"
	"compress/gzip"
	"io"

	"github.com/klauspost/compress/zstd"
)

// maxWindow limits the memory for reading a zstd file. The zstd command has the same limit.
const maxWindow = 128 << 20

// Unpack returns the contents of a file that gzip or zstd has compressed, which it recognizes by
// the first bytes. It passes every other file on unchanged.
func Unpack(from io.Reader) io.Reader { return &unpacker{from: from} }

// unpacker detects the compression format lazily, in the first call of Read.
type unpacker struct {
	from, contents io.Reader
	// err is the error of the function open. Every call of Read returns it again.
	err error
}

func (u *unpacker) Read(b []byte) (int, error) {
	if u.contents == nil && u.err == nil {
		u.contents, u.err = open(bufio.NewReader(u.from))
	}
	if u.err != nil {
		return 0, u.err
	}
	return u.contents.Read(b)
}

func open(file *bufio.Reader) (io.Reader, error) {
	switch head, _ := file.Peek(4); { // ignore the error: the next read meets it again
	case len(head) >= 2 && string(head[:2]) == "\x1f\x8b":
		return gzip.NewReader(file)
	case string(head) == "\x28\xb5\x2f\xfd":
		// With a concurrency of 1 the library starts no goroutine.
		return zstd.NewReader(file, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
	}
	return file, nil
}
