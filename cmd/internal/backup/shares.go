package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

// maxRanges limits the ranges of all shares in a manifest, so that they take less than a third of its space.
const maxRanges = 1_000_000

// shareID names the progress of a share group in a partition.
type shareID struct {
	group string
	client.TopicPartition
}

// readShares reads the progress of all share groups. That comes before the cut, and outside its pause,
// because it may wait for leaders, and no transaction moves a share.
func (r *run) readShares(ctx context.Context) ([]*group, error) {
	groups, errs := askShards(ctx, r, r.readShareGroups)
	r.rememberShards(errs)
	shares, asked := sharesOf(groups), map[client.TopicPartition][]string{}
	for id, o := range shares {
		if (o.lags || o.unknown) && id.Topic != "" && r.selects(id.Topic) {
			asked[id.TopicPartition] = append(asked[id.TopicPartition], id.group)
		}
	}
	var sources []*source
	for p := range asked {
		sources = append(sources, &source{TopicPartition: p, failure: r.down[p]})
	}
	err := each(ctx, askers, sources, func(ctx context.Context, s *source) error {
		for _, name := range asked[s.TopicPartition] {
			if err := r.readShare(ctx, s, name, shares[shareID{name, s.TopicPartition}]); err != nil {
				return err
			}
		}
		return nil
	})
	r.rememberDown(sources)
	return groups, err
}

// readShareGroups reads the partitions and the start offsets of a shard's share groups.
func (r *run) readShareGroups(ctx context.Context, shard int32) ([]*group, error) {
	return r.readGroupsOf(ctx, shard, true, func(ctx context.Context, g *group) error {
		offsets, err := r.cluster.ShareOffsets(ctx, g.name)
		g.offsets = positionsOf(offsets)
		return err
	})
}

// readShare asks a partition's leader for a group's progress beyond its start offset.
func (r *run) readShare(ctx context.Context, s *source, group string, o *position) error {
	err := s.try(ctx, func() error {
		info, err := r.cluster.ExportShare(ctx, s.TopicPartition, group)
		switch {
		case errors.Is(err, client.ErrClusterAuthorization):
			o.failure = fmt.Errorf("upgrade all nodes, or log in without a token (%w)", err)
			return nil
		case err == nil:
			o.saved, o.unknown = o.saved.WithShare(info), false
		}
		return err
	})
	if s.failure != nil {
		o.failure = s.failure
	}
	return err
}

func sharesOf(groups []*group) map[shareID]*position {
	shares := map[shareID]*position{}
	for _, g := range groups {
		for _, o := range g.offsets {
			if g.share {
				shares[shareID{g.name, o.partition()}] = o
			}
		}
	}
	return shares
}

// fallBackShares reports the shares that could not be read. Those without a start offset get the last run's progress.
func (r *run) fallBackShares(c *cut, lacks func(topic, format string, args ...any)) {
	old := sharesOf(r.lastGroups(c))
	for _, g := range c.groups {
		for _, o := range g.offsets {
			p, has := o.partition(), "only its start offset"
			if o.failure == nil || o.topicIn(c.manifest) == nil {
				continue
			}
			if o.unknown {
				o.saved, has = old[shareID{g.name, p}].saved, "at most the progress of the run before"
			}
			lacks(p.Topic, "share group %q has %s in topic %q partition %d: %v", g.name, has, p.Topic, p.Partition, o.failure)
		}
	}
}

// lastGroups returns the last run's groups, as substitutes for those of a cut. Two kinds of shares get the
// offset 0, because they could skip records otherwise. One that the last run lacks could begin at the end of
// its partition. In a recovered partition, the finished offsets may have other records now.
func (r *run) lastGroups(c *cut) []*group {
	last := r.folder.Complete
	groups, byName := groupsOf(last), map[string]*group{}
	old := sharesOf(groups)
	for id, o := range old {
		if t, n := o.topicIn(c.manifest), int(id.Partition); t != nil && t.Recoveries[n] != last.Topic(id.Topic).Recoveries[n] {
			o.saved = o.saved.Below(0)
		}
	}
	for _, g := range groups {
		byName[g.name] = g
	}
	for _, g := range c.groups {
		if !g.share {
			continue
		}
		if was := byName[g.name]; was == nil || !was.share {
			byName[g.name] = &group{name: g.name, share: true}
		}
		for _, o := range g.offsets {
			if p, to := o.partition(), byName[g.name]; old[shareID{g.name, p}] == nil {
				to.offsets = append(to.offsets, &position{topic: p.ID, saved: backupdir.Offset{Topic: p.Topic, Partition: o.saved.Partition}})
			}
		}
	}
	return slices.Collect(maps.Values(byName))
}

// limitRanges keeps at most so many ranges in a run's shares, and returns how many more would fit. The other
// shares keep their start offsets, because a manifest that is too large would save nothing.
func limitRanges(m *backupdir.Manifest, most int) (left int) {
	reduced := map[string]bool{}
	for _, g := range m.Groups {
		for i, o := range g.Offsets {
			if len(o.Unfinished) > min(most, backupdir.MaxRanges) {
				g.Offsets[i], reduced[o.Topic] = o.Below(o.Offset), true
			}
			most -= len(g.Offsets[i].Unfinished)
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(reduced)) {
		m.Incomplete = append(m.Incomplete, backupdir.Shortfall{Topic: topic, Reason: fmt.Sprintf(
			"some share groups have only their start offsets in topic %q, because too many records are in flight; spread the topics over several folders", topic)})
	}
	return most
}
