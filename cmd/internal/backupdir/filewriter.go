package backupdir

import (
	"bufio"
	"cmp"
	"hash/crc32"
	"os"

	"github.com/reprise-mq/reprise/broker/batch"
)

// FileWriter writes a record file. Its caller ends with Finish or Discard.
type FileWriter struct {
	// File describes what was added so far.
	File
	writer *Writer
	out    *os.File
	buffer *bufio.Writer
}

// NewFile creates a record file.
func (w *Writer) NewFile() (*FileWriter, error) {
	number := w.number.Add(1)
	out, err := w.create(recordName(number))
	if err != nil {
		return nil, w.writeError(recordName(number), err)
	}
	return &FileWriter{Number: number, writer: w, out: out, buffer: bufio.NewWriterSize(out, bufferBytes)}, nil
}

// Add checks a batch as a reader will, and appends it.
func (f *FileWriter) Add(data []byte) error {
	end, err := follow(data, f.End)
	if err == nil {
		_, err = f.buffer.Write(data)
	}
	if err != nil {
		return f.writer.writeError(recordName(f.Number), err)
	}
	if f.Bytes == 0 {
		f.First, _ = batch.Position(data)
	}
	f.Sparse = f.Sparse || batch.IsSparse(data)
	f.AppendTimes = f.AppendTimes || batch.HasAppendTime(data)
	f.End, f.Bytes, f.CRC = end, f.Bytes+int64(len(data)), crc32.Update(f.CRC, castagnoli, data)
	return nil
}

// Finish syncs and closes the file.
func (f *FileWriter) Finish() error {
	return f.writer.writeError(recordName(f.Number), cmp.Or(f.buffer.Flush(), syncAndClose(f.out)))
}

// Discard removes the file. If that fails, the next sweep does it.
func (f *FileWriter) Discard() {
	f.out.Close()
	_ = f.writer.remove(recordName(f.Number))
}
