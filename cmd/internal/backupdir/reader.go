package backupdir

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

// Backup is a complete backup, open for reading. It is safe for concurrent use.
type Backup struct {
	folder
	*Manifest
	// Unfinished: a later run has begun and not ended. Nothing of it is part of the backup.
	Unfinished bool
}

const (
	// maxFindings bounds the damaged partitions that Verify names.
	maxFindings = 10
	// lengthEnd is where the length field of a batch ends.
	lengthEnd   = 12
	bufferBytes = 64 << 10
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Open reads and checks the manifest, and keeps writers out until Close. It writes nothing.
func Open(path string) (*Backup, error) {
	f, err := openFolder(path, false)
	if err != nil {
		return nil, err
	}
	b := &Backup{folder: f, Unfinished: f.has(progressName)}
	switch {
	case f.has(manifestName):
		b.Manifest, err = f.load(manifestName)
	case b.Unfinished:
		err = fmt.Errorf("%w: %q is missing, because the first run did not finish; run 'reprise backup' again", ErrIncomplete, f.path(manifestName))
	default:
		err = fmt.Errorf("%w, or the folder holds none: %q is missing", ErrIncomplete, f.path(manifestName))
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return b, nil
}

// Verify reads all record files of some topics. Its error names the first bad file of each partition.
func (b *Backup) Verify(ctx context.Context, topics []Topic) error {
	var found []error
	for _, t := range topics {
		for n, p := range t.Partitions {
			switch err := b.Read(p, 0, func([]byte) error { return ctx.Err() }); {
			case err == nil:
			case ctx.Err() != nil:
				return ctx.Err()
			case len(found) == maxFindings:
				return errors.Join(append(found, errors.New("further partitions are affected"))...)
			default:
				found = append(found, fmt.Errorf("%w (topic %q partition %d)", err, t.Name, n))
			}
		}
	}
	return errors.Join(found...)
}

// Read visits the batches of a partition that have a record from an offset and from Start on. The data
// is valid during the call. A file's checksum is known only after its last batch, so a caller that
// cannot undo its work calls Verify first.
func (f folder) Read(p Partition, from api.Offset, visit func(data []byte) error) error {
	s := scanner{from: max(from, p.Start), visit: visit}
	for _, file := range p.Files {
		if file.End <= s.from {
			continue
		}
		if err := f.readFile(file, &s); err != nil {
			return err
		}
	}
	return nil
}

// CheckSize checks that a record file exists and has its size, without reading it.
func (f folder) CheckSize(file File) error {
	name := recordName(file.Number)
	size, err := f.size(name)
	if err != nil {
		return f.readError(name, err)
	}
	if size != file.Bytes {
		return f.readError(name, fmt.Errorf("it has %d bytes instead of %d", size, file.Bytes))
	}
	return nil
}

func (f folder) readFile(file File, s *scanner) error {
	if err := f.CheckSize(file); err != nil {
		return err
	}
	name := recordName(file.Number)
	in, err := f.root.Open(name)
	if err != nil {
		return f.readError(name, err)
	}
	defer in.Close()
	if err := s.scan(in, file); err != nil {
		return f.readError(name, err)
	}
	return s.stopped
}

// scanner decodes record files.
type scanner struct {
	from  api.Offset
	visit func(data []byte) error
	// stopped is the error of visit.
	stopped error
	// data is the current batch.
	data []byte
}

// scan returns what is wrong with a file, as far as it was read.
func (s *scanner) scan(in io.Reader, file File) error {
	sum := crc32.New(castagnoli)
	r := bufio.NewReaderSize(io.TeeReader(in, sum), int(min(file.Bytes, bufferBytes)))
	at := file.First
	for left := file.Bytes; left > 0; left -= int64(len(s.data)) {
		err := s.next(r, left)
		if err == nil {
			at, err = follow(s.data, at)
		}
		if err != nil {
			return fmt.Errorf("at byte %d: %w", file.Bytes-left, err)
		}
		if at <= s.from {
			continue
		}
		if s.stopped = s.visit(s.data); s.stopped != nil {
			return nil
		}
	}
	if sum.Sum32() != file.CRC {
		return errChecksum
	}
	if at != file.End {
		return fmt.Errorf("it ends at offset %d instead of %d", at, file.End)
	}
	return nil
}

func (s *scanner) next(r *bufio.Reader, left int64) error {
	head, err := r.Peek(lengthEnd)
	if err != nil {
		return err
	}
	size := lengthEnd + int64(binary.BigEndian.Uint32(head[lengthEnd-4:]))
	if size > min(left, batch.LargestBytes) {
		return fmt.Errorf("a batch claims to have %d bytes", size)
	}
	s.data = slices.Grow(s.data[:0], int(size))[:size]
	_, err = io.ReadFull(r, s.data)
	return err
}

// follow checks that a batch may come after an offset in a record file, and returns its end.
func follow(data []byte, at api.Offset) (api.Offset, error) {
	switch info, err := batch.ParseStored(data); {
	case err != nil:
		return 0, err
	case info.Transactional || info.Control:
		return 0, errors.New("a batch belongs to a transaction")
	case info.BaseOffset < at || batch.End(data) <= at:
		return 0, fmt.Errorf("a batch at offset %d is out of order", info.BaseOffset)
	}
	return batch.End(data), nil
}
