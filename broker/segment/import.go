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

// Import copies a log from other replicas into a new folder. The bytes may come from several
// replicas, because all have the same files.
type Import struct {
	log      Log
	f        *files.Files
	folder   string
	writer   copyWriter
	manifest []File
	// written has the length of each file in the folder. All of them are in the manifest.
	written map[api.Index]int64
	// manifest[at] is the first incomplete file.
	at int
	// discarded is the size of the files that Continue has removed.
	discarded int64
}

// NewImport starts to copy the segment files listed in manifest from other replicas. The
// destination, log.Folder, must have no segments.
func NewImport(log Log, manifest []File) *Import {
	i := &Import{
		log:      log,
		f:        log.Files,
		folder:   log.Folder,
		writer:   copyWriter{log: log},
		manifest: manifest,
		written:  make(map[api.Index]int64),
	}
	i.skipComplete()
	return i
}

// Next returns what to request next from a peer: a range of at most max bytes. The range stays the
// same until Write has taken some of it. ok is false when nothing is left.
func (i *Import) Next(max int) (segment api.Index, position int64, length int, ok bool) {
	if i.at == len(i.manifest) {
		return 0, 0, 0, false
	}
	file := i.manifest[i.at]
	position = i.written[file.Segment]
	return file.Segment, position, int(min(file.Length-position, int64(max), MaxCopyBytes)), true
}

// Progress returns how many bytes are copied, and how many the whole copy takes. Both include the files
// that retention has dropped meanwhile, so done never decreases.
func (i *Import) Progress() (done, of int64) {
	done = i.discarded
	of = i.discarded
	for _, file := range i.manifest {
		done += i.written[file.Segment]
		of += file.Length
	}
	return done, of
}

// Write adds the next bytes of a segment to the copy. It ignores bytes at any other position.
func (i *Import) Write(segment api.Index, position int64, data []byte) {
	if i.at == len(i.manifest) {
		return
	}
	// An answer may come twice, because the receiver requests an overdue piece again.
	isNext := segment == i.manifest[i.at].Segment && position == i.written[segment]
	if !isNext || len(data) == 0 {
		return
	}

	name := fileName(i.folder, segment)
	data = data[:min(int64(len(data)), i.manifest[i.at].Length-position)]
	i.writer.write(name, position, data)
	i.written[segment] += int64(len(data))
	i.skipComplete()
}

// Continue switches the copy to another manifest of the log, which may begin and end earlier or
// later. It keeps each file that is a prefix of one in that manifest. Do not call it after Finish.
func (i *Import) Continue(manifest []File) {
	// All replicas write the same bytes, so a file from one peer can be continued from another.
	kept := make(map[api.Index]int64)
	for _, file := range manifest {
		if have, exists := i.written[file.Segment]; exists && have <= file.Length {
			kept[file.Segment] = have
		}
	}

	for _, file := range i.manifest {
		_, stays := kept[file.Segment]
		if have, exists := i.written[file.Segment]; exists && !stays {
			i.f.Remove(file.Name(i.folder))
			i.discarded += have
		}
	}

	i.manifest = manifest
	i.written = kept
	i.at = 0
	i.skipComplete()
}

// Finish syncs the copy, checks every frame of it and opens it. All bytes must have been written.
// replayer gets the last segment.
// If the error is ErrDamaged, remove the folder, and copy the log from another peer.
func (i *Import) Finish(replayer Replayer, done func(*Store, error)) {
	if i.at < len(i.manifest) {
		panic(fmt.Sprintf("segment: import finished at %d of %d files", i.at, len(i.manifest)))
	}
	i.writer.flush(func() { i.syncAndOpen(replayer, done) })
}

func (i *Import) syncAndOpen(replayer Replayer, done func(*Store, error)) {
	// Nothing was synced during the copy, so every file needs a sync, and so does the folder.
	waiting := len(i.manifest) + 1
	var failed error
	synced := func(err error) {
		failed = errors.Join(failed, err)
		waiting--
		switch {
		case waiting > 0:
		case failed != nil:
			done(nil, fmt.Errorf("sync %s: %w", i.folder, failed))
		default:
			i.open(replayer, done)
		}
	}
	for _, file := range i.manifest {
		i.f.Sync(fileName(i.folder, file.Segment), synced)
	}
	i.f.Sync(i.folder, synced)
}

// skipComplete moves on to the first incomplete file, and creates it if it is new.
func (i *Import) skipComplete() {
	for ; i.at < len(i.manifest); i.at++ {
		file := i.manifest[i.at]
		have, exists := i.written[file.Segment]
		if !exists {
			i.f.Create(file.Name(i.folder), 0)
			i.written[file.Segment] = 0
		}
		if have < file.Length {
			return
		}
	}
}

// open opens the copied log. Unlike Open, it verifies every frame of the older files, too.
func (i *Import) open(replayer Replayer, done func(*Store, error)) {
	last := i.manifest[len(i.manifest)-1]
	replayer = replayFrom{replayer, last.Segment}
	synced := Position{Segment: last.Segment, Length: last.Length}
	r := newRecovery(i.log, synced, replayer, func(s *Store, _ Torn, err error) {
		if err == nil && !slices.Equal(s.Manifest(), i.manifest) {
			err = fmt.Errorf("%w: %s is not what the manifest says", ErrDamaged, i.folder)
		}
		if err != nil {
			done(nil, err)
			return
		}
		// A manifest does not say with which entry its last file ends.
		s.checkpointed.Index = s.last
		done(s, nil)
	})

	r.verifiesCopy = true
	// A peer sends its bytes unchecked, so any of the files may be damaged.
	r.readWholeFrom = i.manifest[0].Segment
	r.start()
}

// replayFrom is a Replayer that ignores the segments before a given one.
type replayFrom struct {
	Replayer
	segment api.Index
}

// RestoreState implements Replayer.
func (r replayFrom) RestoreState(st State) error {
	if st.Index < r.segment {
		return nil
	}
	return r.Replayer.RestoreState(st)
}

// ApplyFrame implements Replayer.
func (r replayFrom) ApplyFrame(fr Frame) error {
	if fr.Index <= r.segment {
		return nil
	}
	return r.Replayer.ApplyFrame(fr)
}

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
	var last, total uint64
	for range n {
		step := r.Uvarint()
		length := r.Uvarint()
		validLength := length >= headerBytes && length <= math.MaxInt64-total
		if !ascends(last, step) || !validLength {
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
