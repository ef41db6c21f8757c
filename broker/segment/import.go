package segment

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/files"
)

// EncodeManifest encodes a manifest, the list of a log's segment files:
//
//	uvarint  number of files
//	  uvarint segment  as the difference from the previous file's
//	  uvarint length   in bytes
func EncodeManifest(m []File) []byte {
	b := codec.AppendUvarint(nil, uint64(len(m)))
	last := api.Index(0)
	for _, file := range m {
		b = codec.AppendUvarint(b, uint64(file.Segment-last))
		b = codec.AppendUvarint(b, uint64(file.Length))
		last = file.Segment
	}
	return b
}

// DecodeManifest decodes a manifest. If the bytes are not a valid list of files, the error is
// codec.ErrMalformed.
func DecodeManifest(b []byte) ([]File, error) {
	r := codec.NewReader(b)
	n := r.Count(2)
	m := make([]File, 0, n)
	last, total := uint64(0), uint64(0)
	for range n {
		step, length := r.Uvarint(), r.Uvarint()
		if step == 0 || step > math.MaxUint64-last || length < headerBytes || length > math.MaxInt64-total {
			return nil, codec.ErrMalformed
		}
		last += step
		total += length
		m = append(m, File{api.Index(last), int64(length)})
	}
	if err := r.Close(); err != nil {
		return nil, err
	}
	if n == 0 {
		return nil, codec.ErrMalformed
	}
	return m, nil
}

// Import copies a log from other replicas into a new folder. The bytes may come from several
// replicas, because all have the same files.
type Import struct {
	log      Log
	f        *files.Files
	folder   string
	manifest []File
	// manifest[at] is the file that is being copied. position is how many of its bytes are written.
	at       int
	position int64
}

// NewImport starts to copy the segment files listed in manifest from other replicas. The
// destination, log.Folder, must have no segments.
func NewImport(log Log, manifest []File) *Import {
	i := &Import{log: log, f: log.Files, folder: log.Folder, manifest: manifest}
	i.create()
	return i
}

// Next returns what to request next from a peer: a range of at most max bytes. The range stays the
// same until Write has taken some of it. ok is false when nothing is left.
func (i *Import) Next(max int) (segment api.Index, position int64, length int, ok bool) {
	if i.at == len(i.manifest) {
		return 0, 0, 0, false
	}
	file := i.manifest[i.at]
	return file.Segment, i.position, int(min(file.Length-i.position, int64(max), MaxCopyBytes)), true
}

// Progress returns how many bytes are copied, and how many bytes the whole log has.
func (i *Import) Progress() (done, of int64) {
	for n, file := range i.manifest {
		of += file.Length
		if n < i.at {
			done += file.Length
		}
	}
	return done + i.position, of
}

// Write adds the next bytes of a segment to the copy. It ignores bytes at any other position,
// because an answer may come twice.
func (i *Import) Write(segment api.Index, position int64, data []byte) {
	if i.at == len(i.manifest) || segment != i.manifest[i.at].Segment || position != i.position || len(data) == 0 {
		return
	}
	file := i.manifest[i.at]
	data = data[:min(int64(len(data)), file.Length-position)]
	i.f.Append(fileName(i.folder, segment), data)
	i.position += int64(len(data))
	if i.position == file.Length {
		i.at, i.position = i.at+1, 0
		i.create()
	}
}

// Continue switches the copy to the manifest of another peer, whose log may be longer or shorter.
// It returns false, and changes nothing, if the bytes written so far do not fit this manifest. It
// also returns false if the copy is already complete.
func (i *Import) Continue(manifest []File) bool {
	if i.at == len(i.manifest) || i.at >= len(manifest) || !slices.Equal(i.manifest[:i.at], manifest[:i.at]) {
		return false
	}
	if file := manifest[i.at]; file.Segment != i.manifest[i.at].Segment || file.Length < i.position {
		return false
	}
	i.manifest = manifest
	if i.position == manifest[i.at].Length {
		i.at, i.position = i.at+1, 0
		i.create()
	}
	return true
}

func (i *Import) create() {
	if i.at < len(i.manifest) {
		i.f.Create(fileName(i.folder, i.manifest[i.at].Segment), 0)
	}
}

// Finish syncs the copy, checks every frame of it and opens it. All bytes must have been written.
// If the error is ErrDamaged, remove the folder, and copy the log from another peer.
func (i *Import) Finish(done func(*Store, Tail, error)) {
	if i.at < len(i.manifest) {
		panic(fmt.Sprintf("segment: import finished at %d of %d files, position %d", i.at, len(i.manifest), i.position))
	}
	waiting := len(i.manifest) + 1
	var failed error
	synced := func(err error) {
		failed = errors.Join(failed, err)
		waiting--
		switch {
		case waiting > 0:
		case failed != nil:
			done(nil, Tail{}, fmt.Errorf("sync %s: %w", i.folder, failed))
		default:
			i.open(done)
		}
	}
	for _, file := range i.manifest {
		i.f.Sync(fileName(i.folder, file.Segment), synced)
	}
	i.f.Sync(i.folder, synced)
}

// open opens the copied log. Unlike Open, it verifies every frame of the older files, too.
func (i *Import) open(done func(*Store, Tail, error)) {
	last := i.manifest[len(i.manifest)-1]
	var t Tail
	r := newRecovery(i.log, Position{Segment: last.Segment, Length: last.Length}, &t, func(s *Store, _ Torn, err error) {
		if err == nil && !slices.Equal(s.Manifest(), i.manifest) {
			err = fmt.Errorf("%w: %s is not what the manifest says", ErrDamaged, i.folder)
		}
		if err != nil {
			done(nil, Tail{}, err)
			return
		}
		s.checkpointed.Index = s.last
		done(s, t, nil)
	})
	r.readWholeFrom = i.manifest[0].Segment
	r.start()
}
