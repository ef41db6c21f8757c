package backup

import (
	"cmp"
	"crypto/rand"

	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

// progress says how far a partition is copied.
type progress struct {
	source *source
	copied backupdir.Partition
	// anew: the copy has begun again since the last progress.
	anew bool
}

func (p progress) applyTo(m *backupdir.Manifest) {
	t := m.Topic(p.source.Topic)
	if t.Partitions[p.source.Partition] = p.copied; p.anew {
		t.Copy = rand.Text()
	}
}

// saver syncs record files while the copiers go on. Then it enters them into the manifest, which only
// the saver may touch until close, and saves that as the run's progress.
type saver struct {
	folder   *backupdir.Writer
	manifest *backupdir.Manifest
	queue    chan pending
	done     chan error
	// due is how many more bytes must be copied before the next checkpoint.
	due int64
}

// pending is progress whose last file is being synced.
type pending struct {
	progress
	bytes  int64
	synced chan error
}

const (
	// maxPending bounds the files that are being synced.
	maxPending = 4
	// checkpointRatio bounds the checkpoints' share of all writes, which keeps a run's cost linear.
	checkpointRatio = 16
	// syncCost is what a file counts for in addition to its bytes.
	syncCost = 32 << 10
)

// startSaver starts a saver that calls fail at its first error.
func startSaver(folder *backupdir.Writer, m *backupdir.Manifest, fail func(error)) *saver {
	s := &saver{folder: folder, manifest: m, queue: make(chan pending, maxPending), done: make(chan error)}
	go func() { s.done <- s.run(fail) }()
	return s
}

// add takes over a file, which may be nil.
func (s *saver) add(p progress, file *backupdir.FileWriter) {
	next := pending{progress: p, synced: make(chan error, 1)}
	if file == nil {
		next.synced <- nil
	} else {
		next.bytes = file.Bytes + syncCost
		go func() { next.synced <- file.Finish() }()
	}
	s.queue <- next
}

// close waits for all files. It returns the first error of the copiers or the saver.
func (s *saver) close(err error) error {
	close(s.queue)
	if err = cmp.Or(err, <-s.done); err != nil {
		_, _ = s.folder.Checkpoint(s.manifest) // if this fails too, the next run only has more to do
	}
	return err
}

// run enters nothing after an error, because later progress may list the file that has failed.
func (s *saver) run(fail func(error)) (err error) {
	for p := range s.queue {
		if err = cmp.Or(err, <-p.synced); err == nil {
			err = s.enter(p)
		}
		if err != nil {
			fail(err)
		}
	}
	return err
}

func (s *saver) enter(p pending) error {
	p.applyTo(s.manifest)
	if s.due -= p.bytes; s.due >= 0 {
		return nil
	}
	size, err := s.folder.Checkpoint(s.manifest)
	s.due = checkpointRatio * int64(size+syncCost)
	return err
}
