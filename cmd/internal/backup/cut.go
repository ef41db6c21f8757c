package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

// cut says what a run copies.
type cut struct {
	groups []*group
	// manifest has the topics, with the records that the folder has so far.
	manifest *backupdir.Manifest
	sources  []*source
}

// source is a partition to copy.
type source struct {
	client.TopicPartition
	// held is what the folder has of it before the copy.
	held backupdir.Partition
	// bounds are those of the cut. The copy reaches at least their stable offset.
	bounds *api.LogBounds
	// written is where the log ended at the first look, including open transactions.
	written int64
	// gone: the topic was deleted.
	gone bool
}

// transactionPoll is the pause between two looks at a partition with an open transaction.
const transactionPoll = 20 * time.Millisecond

func (r *run) takeCut(ctx context.Context, earlier *backupdir.Manifest) (*cut, error) {
	groups, err := r.readGroups(ctx)
	if err != nil {
		return nil, err
	}
	metadata, err := r.readMetadata(ctx)
	if err != nil {
		return nil, err
	}
	m := r.planTopics(metadata, earlier)
	c := &cut{groups: groups, manifest: m, sources: sourcesOf(m)}
	return c, r.readEnds(ctx, c.sources)
}

func sourcesOf(m *backupdir.Manifest) (list []*source) {
	for _, t := range m.Topics {
		for n, p := range t.Partitions {
			list = append(list, &source{TopicPartition: client.TopicPartition{Topic: t.Name, ID: t.ID, Partition: api.Partition(n)}, held: p})
		}
	}
	return list
}

// readEnds waits until all that was written is stable. An open transaction holds back the records
// after it, and those may be the output for offsets that a group has already committed.
func (r *run) readEnds(ctx context.Context, sources []*source) error {
	err := each(ctx, askers, sources, r.readBounds)
	waiting := slices.Clone(sources)
	for began := time.Now(); err == nil; err = each(ctx, askers, waiting, r.readBounds) {
		waiting = slices.DeleteFunc(waiting, func(s *source) bool { return s.gone || s.bounds.Stable >= s.written })
		if len(waiting) == 0 || time.Since(began) >= r.TransactionWait {
			break
		}
		time.Sleep(transactionPoll)
	}
	if err != nil {
		return err
	}
	for _, s := range waiting {
		r.note("%v has an open transaction, so offsets %d to %d are left for a later run", s, s.bounds.Stable, s.written-1)
	}
	return nil
}

func (r *run) readBounds(ctx context.Context, s *source) error {
	return s.unlessGone(func() error {
		b, err := r.cluster.Bounds(ctx, s.TopicPartition)
		if err != nil {
			return err
		}
		if api.Offset(b.Stable) < s.held.End {
			return fmt.Errorf("%v ends at offset %d in the cluster, but at %d in the backup; keep this backup, and use another folder", s, b.Stable, s.held.End)
		}
		if s.bounds == nil {
			s.written = b.End
		}
		s.bounds = b
		return nil
	})
}

func (c *cut) goneTopics() (names []string) {
	for _, s := range c.sources {
		if s.gone {
			names = append(names, s.Topic)
		}
	}
	return slices.Compact(names)
}

// unlessGone calls read if the topic may still exist. Its deletion is no error.
func (s *source) unlessGone(read func() error) error {
	if s.gone {
		return nil
	}
	err := read()
	if s.gone = errors.Is(err, client.ErrUnknownTopic); s.gone {
		return nil
	}
	return err
}

// String names the partition.
func (s *source) String() string { return fmt.Sprintf("topic %q partition %d", s.Topic, s.Partition) }
