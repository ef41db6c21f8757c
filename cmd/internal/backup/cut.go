package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

// cut says what a run copies.
type cut struct {
	groups []*group
	// transactions are those of the coordinators that have answered.
	transactions []*api.TransactionInfo
	// manifest has the topics, with the records that the folder has so far.
	manifest *backupdir.Manifest
	sources  []*source
	// torn says why transactions may have become visible while the cut was read, or is nil.
	torn error
}

// source is a partition to copy.
type source struct {
	client.TopicPartition
	// held is what the folder has of it before the copy.
	held backupdir.Partition
	// maxBytes is the topic's retention.bytes, or 0 or less.
	maxBytes int64
	// bounds are those of the cut.
	bounds *api.LogBounds
	// open has the producers whose transaction is open at the cut. The copy of the tail finds them.
	open []api.ProducerID
	// gone: the topic was deleted.
	gone bool
	// overtaken: the cluster may have removed records of the cut for later ones before they were copied.
	overtaken bool
	// failure says why the partition cannot be copied, or is nil.
	failure error
}

// errUncopyable marks an error that concerns only one partition, as a *client.Error does.
var errUncopyable = errors.New("it cannot be copied")

// readCut reads the topics and their ends, for offsets that were read before.
func (r *run) readCut(ctx context.Context, groups []*group, earlier *backupdir.Manifest) (*cut, error) {
	metadata, err := r.readMetadata(ctx)
	if err != nil {
		return nil, err
	}
	m := r.planTopics(metadata, earlier)
	c := &cut{groups: groups, manifest: m, sources: sourcesOf(m)}
	return c, each(ctx, askers, c.sources, r.readBounds)
}

func sourcesOf(m *backupdir.Manifest) (list []*source) {
	for _, t := range m.Topics {
		limit, _ := t.RetentionBytes()
		for n, p := range t.Partitions {
			list = append(list, &source{Topic: t.Name, ID: t.ID, Partition: api.Partition(n), held: p, maxBytes: limit})
		}
	}
	return list
}

func (r *run) readBounds(ctx context.Context, s *source) error {
	s.failure = r.down[s.TopicPartition]
	return s.try(ctx, func() (err error) {
		if s.bounds, err = r.cluster.Bounds(ctx, s.TopicPartition); err == nil && api.Offset(s.bounds.Stable) < s.held.End {
			return fmt.Errorf("%w: it ends at offset %d in the cluster, but at %d in the backup; keep this backup, and use another folder", errUncopyable, s.bounds.Stable, s.held.End)
		}
		return err
	})
}

func (r *run) rememberDown(sources []*source) {
	for _, s := range sources {
		if s.failure != nil {
			r.down[s.TopicPartition] = s.failure
		}
	}
}

// finish gives the manifest of a copied cut its groups, and says what it lacks.
func (r *run) finish(c *cut) {
	m := c.manifest
	lacks := func(topic, format string, args ...any) {
		m.Incomplete = append(m.Incomplete, backupdir.Shortfall{Topic: topic, Reason: fmt.Sprintf(format, args...)})
	}
	if err := r.shardDown(); err != nil {
		lacks("", "a coordinator is down, so %s have the offsets of the run before, and transactions may be torn: %v", r.fallBackGroups(c), err)
	} else if c.torn != nil {
		lacks("", "transactions may be torn, because commits could not be paused: %v", c.torn)
	}
	gone := map[string]bool{}
	for _, s := range c.sources {
		switch {
		case s.gone:
			gone[s.Topic] = true
		case s.failure != nil:
			lacks(s.Topic, "%v is saved only below offset %d: %v", s, r.fallBack(m, s), s.failure)
		case s.overtaken:
			lacks(s.Topic, "%v is not from the same moment as the rest, because it is compacted faster than it is copied; raise its min.compaction.lag.ms", s)
		}
	}
	m.Topics = slices.DeleteFunc(m.Topics, func(t backupdir.Topic) bool { return gone[t.Name] })
	for _, name := range slices.Sorted(maps.Keys(r.restoring)) {
		lacks(name, "topic %q is left out, because its restore is unfinished; finish that, or accept the topic as it is with 'reprise group delete %s'", name, r.restoring[name])
	}
	for _, name := range r.Topics {
		if m.Topic(name) == nil && !r.isRestoring(name) {
			lacks(name, "topic %q no longer exists; restore it, or leave it out of --topic", name)
		}
	}
	r.fallBackShares(c, lacks)
	m.Groups = clampGroups(c.groups, m)
}

// fallBack gives a failed partition the last run's copy, unless this run has got further. It returns the end.
func (r *run) fallBack(m *backupdir.Manifest, s *source) api.Offset {
	t, old, n := m.Topic(s.Topic), r.folder.Complete.Topic(s.Topic), int(s.Partition)
	sameLog := old != nil && old.ID == s.ID && n < len(old.Partitions) && old.Recoveries[n] == t.Recoveries[n]
	if sameLog && old.Partitions[n].End > t.Partitions[n].End {
		t.Partitions[n] = old.Partitions[n]
	}
	return t.Partitions[n].End
}

// try calls read unless the partition is gone or has failed. It returns only the errors that end the run.
func (s *source) try(ctx context.Context, read func() error) error {
	if s.gone || s.failure != nil {
		return nil
	}
	switch err := read(); {
	case errors.Is(err, client.ErrUnknownTopic):
		s.gone = true
	case errors.Is(err, errUncopyable), isOutage(ctx, err):
		s.failure = err
	default:
		return err
	}
	return nil
}

// isOutage reports whether the cluster has failed a request that the caller has not given up.
func isOutage(ctx context.Context, err error) bool {
	_, remote := errors.AsType[*client.Error](err)
	return remote && ctx.Err() == nil && !errors.Is(err, client.ErrClosed)
}

// String names the partition.
func (s *source) String() string { return fmt.Sprintf("topic %q partition %d", s.Topic, s.Partition) }
