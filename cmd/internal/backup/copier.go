package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/batch/zstd"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

const (
	fetchBytes = 2 << 20
	// fileBytes is the size at which a record file ends. A killed run loses its unfinished files.
	fileBytes = 16 << 20
	// A partition's last files are merged when maxSmallFiles of them in a row are below smallFileBytes.
	// Otherwise frequent runs would add files without end.
	maxSmallFiles  = 16
	smallFileBytes = fileBytes / maxSmallFiles
	// maxRestarts bounds how often a copy begins anew, and maxLaps how often it reaches its end only to
	// find that compaction has moved it.
	maxRestarts = 10
	maxLaps     = 100
)

// copier copies one partition.
type copier struct {
	// progress has what is copied, except that its files lack the open one.
	progress
	run   *run
	saver *saver
	// file is the open file, or nil.
	file *backupdir.FileWriter
	// end is the offset to reach.
	end      api.Offset
	restarts int
	// tailFrom is nil until the copy reaches the tail.
	tailFrom *api.Offset
}

func (r *run) copyPartition(ctx context.Context, from *source, to *saver) error {
	c := &copier{source: from, copied: from.held, run: r, saver: to, end: api.Offset(from.bounds.Stable)}
	defer c.discard()
	c.startAt(from.bounds)
	err := c.copyStable(ctx)
	if err == nil && c.outgrowsSource() {
		c.beginAnew(from.bounds, "the older values in its copy would count towards retention.bytes after a restore")
		err = c.copyStable(ctx)
	}
	if err != nil || c.copied.End >= api.Offset(from.bounds.End) {
		return err
	}
	switch err := c.copyTail(ctx); {
	case errors.Is(err, errOvertaken):
		from.overtaken = true
	case err != nil:
		return err
	}
	c.save()
	return nil
}

// copyStable copies up to the stable offset of the cut, or further if compaction demands it.
func (c *copier) copyStable(ctx context.Context) error {
	for range maxLaps {
		if err := c.copyTo(ctx, c.end); err != nil {
			return err
		}
		if c.copied.End >= c.end {
			c.save()
			return nil
		}
	}
	return fmt.Errorf("%w as fast as it is compacted; raise the topic's min.compaction.lag.ms", errUncopyable)
}

// outgrowsSource reports whether the copy nears the topic's size limit, and has values that the cluster has compacted.
func (c *copier) outgrowsSource() bool {
	s := c.source
	return s.maxBytes > 0 && c.copied.Bytes() > s.maxBytes/2 && api.Offset(s.bounds.Clean) > max(c.copied.Clean, c.copied.Start)
}

// startAt forgets the records that the cluster has deleted.
func (c *copier) startAt(b *api.LogBounds) {
	p := &c.copied
	if p.Start = api.Offset(b.Start); p.End < p.Start {
		if p.End > 0 || b.Start > c.source.bounds.Start {
			c.run.note("%v: offsets %d to %d were deleted before they were copied", c.source, p.End, p.Start-1)
		}
		c.discard()
		p.End = p.Start
	}
	for len(p.Files) > 0 && p.Files[0].End <= p.Start {
		p.Files = p.Files[1:]
	}
	if c.isEmpty() {
		p.Clean = api.Offset(b.Clean)
	}
}

func (c *copier) isEmpty() bool { return len(c.copied.Files) == 0 && c.file == nil }

func (c *copier) copyTo(ctx context.Context, end api.Offset) error {
	for c.copied.End < end {
		got, err := c.run.cluster.FetchBatches(ctx, c.source.TopicPartition, c.copied.End, fetchBytes)
		switch {
		case errors.Is(err, client.ErrOutOfRange):
			err = c.skipDeleted(ctx, err)
		case err != nil:
			c.save()
		case c.missesTombstones(got.Bounds):
			err = c.restart(got.Bounds)
		default:
			err = c.take(got)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// skipDeleted goes on at the log start, which has overtaken the copy.
func (c *copier) skipDeleted(ctx context.Context, refusal error) error {
	b, err := c.run.cluster.Bounds(ctx, c.source.TopicPartition)
	if err != nil {
		return err
	}
	if api.Offset(b.Start) <= c.copied.End {
		return refusal
	}
	c.startAt(b)
	return nil
}

// missesTombstones reports whether the copy or the last answer may have a value whose tombstone is gone.
// Tombstones below copied.Clean do not matter, because their values were gone before the copy began.
func (c *copier) missesTombstones(b *api.LogBounds) bool {
	return api.Offset(b.Purged) > max(c.copied.End, c.copied.Clean)
}

func (c *copier) restart(b *api.LogBounds) error {
	if c.restarts++; c.restarts > maxRestarts {
		return fmt.Errorf("%w before its tombstones expire; raise the topic's delete.retention.ms", errUncopyable)
	}
	c.beginAnew(b, "compaction may have removed tombstones that the backup lacks")
	return nil
}

func (c *copier) beginAnew(b *api.LogBounds, reason string) {
	if !c.isEmpty() {
		c.run.note("%v is copied anew, because %s", c.source, reason)
		c.discard()
		c.copied, c.anew = backupdir.Partition{End: api.Offset(b.Start)}, true
	}
	c.startAt(b)
}

// take stores the answer to a fetch, up to the end.
func (c *copier) take(got client.Batches) error {
	p, from := &c.copied, c.copied.End
	if from < api.Offset(got.Bounds.Clean) && api.Offset(got.Bounds.Successors) > c.end {
		// A pass may have removed a record for one beyond the cut. Without that one the key would be lost.
		c.end, c.source.overtaken = api.Offset(got.Bounds.Successors), true
	}
	for rest := got.Data; len(rest) > 0 && p.End < c.end; {
		data, after, err := batch.Next(rest)
		if rest = after; err == nil {
			err = c.add(data)
		}
		if err != nil {
			return fmt.Errorf("copy %v at offset %d: %w", c.source, p.End, err)
		}
	}
	if p.End = max(p.End, min(got.Next, c.end)); p.End == from {
		return c.endsEarly(from)
	}
	c.saveIfFull()
	return nil
}

func (c *copier) endsEarly(at api.Offset) error {
	return fmt.Errorf("%w: it has nothing at offset %d, although it ended at %d", errUncopyable, at, c.end)
}

func (c *copier) saveIfFull() {
	if c.file != nil && c.file.Bytes >= fileBytes {
		c.save()
	}
}

func (c *copier) add(data []byte) (err error) {
	base, _ := batch.Position(data)
	if base >= c.end {
		c.copied.End = c.end
		return nil
	}
	if base < c.copied.End {
		// The log start or the cursor of a pass divides this batch.
		base = c.copied.End
		data, err = trim(data, base)
	}
	if err == nil && c.file == nil {
		err = c.openFile()
	}
	if err == nil {
		err = c.file.Add(data)
	}
	if err != nil {
		return err
	}
	c.copied.End = c.file.End
	c.run.records.Add(int64(batch.Count(data)))
	c.run.bytes.Add(int64(len(data)))
	return nil
}

// trim returns a batch without its records below an offset.
func trim(data []byte, from api.Offset) ([]byte, error) {
	codecs := batch.NewCodecs(batch.NewGzip(), batch.NewSnappy(), batch.NewLZ4(), zstd.New())
	d, err := batch.NewDecoder(data, codecs)
	if err != nil {
		return nil, err
	}
	var kept batch.Run
	for d.More() {
		record, err := d.DecodeRaw()
		if err != nil {
			return nil, err
		}
		if record.Offset >= from {
			kept.Add(record)
		}
	}
	return kept.Flush(nil, 0, codecs.Get(batch.CompressionOf(data))), nil
}

// openFile begins a file. It takes in the small files before it, if they are too many.
func (c *copier) openFile() (err error) {
	if c.file, err = c.run.folder.NewFile(); err != nil {
		return err
	}
	files := c.copied.Files
	n := len(files) - maxSmallFiles
	if n < 0 || c.tailFrom != nil || slices.ContainsFunc(files[n:], func(f backupdir.File) bool { return f.Bytes >= smallFileBytes }) {
		return nil
	}
	c.copied.Files = slices.Clip(files[:n])
	c.file.Since = files[n].Since
	err = c.run.folder.Read(backupdir.Partition{Files: files[n:]}, c.copied.Start, c.file.Add)
	if errors.Is(err, backupdir.ErrDamaged) {
		return fmt.Errorf("%w; a run without --quick copies the partition anew", err)
	}
	return err
}

// save hands the progress and the open file to the saver.
func (c *copier) save() {
	if c.file != nil {
		c.copied.Files = append(c.copied.Files, c.file.File)
	}
	if c.tailFrom != nil {
		c.copied.Tail = c.copied.End - *c.tailFrom
	}
	c.saver.add(c.progress, c.file)
	c.file, c.anew = nil, false
}

func (c *copier) discard() {
	if c.file != nil {
		c.file.Discard()
		c.file = nil
	}
}
