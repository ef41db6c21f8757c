package restore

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

// offsetsPerRequest keeps a request at about 1 MiB, even with the longest metadata.
const offsetsPerRequest = 256

// commitOffsets restores the offsets of all groups. A group with members does not hold up the others.
func (r *run) commitOffsets(ctx context.Context) error {
	if r.As != "" {
		r.notef("group offsets are not restored with --as")
		return nil
	}
	var busy []error
	for _, g := range r.backup.Groups {
		restore := r.restoreGroup
		if g.Share {
			restore = r.restoreShares
		}
		switch err := restore(ctx, g); {
		case errors.Is(err, client.ErrGroupNotEmpty):
			busy = append(busy, fmt.Errorf("group %q has members, so its offsets cannot be restored; stop them", g.Name))
		case errors.Is(err, client.ErrUnknownGroup): // a group of the other kind has the name
			busy = append(busy, err)
		case err != nil:
			return err
		}
	}
	return joinFirst(busy)
}

// restoreGroup commits the offsets that a group has not reached. It commits no leader epochs, because
// those of the old cluster mean nothing here.
func (r *run) restoreGroup(ctx context.Context, g backupdir.Group) error {
	var due []*api.GroupOffset
	ahead := 0
	for wanted := range slices.Chunk(r.offsetsOf(g), offsetsPerRequest) {
		committed, err := r.client.FetchOffsets(ctx, g.Name, r.groupPartitions(wanted)...)
		if err != nil {
			return err
		}
		for i, o := range wanted {
			switch have := api.Offset(committed[i].Offset); {
			case have < o.Offset:
				due = append(due, r.groupOffset(o))
			case have > o.Offset && r.checkEnd(g.Name, o, have):
				ahead++
			}
		}
	}
	for some := range slices.Chunk(due, offsetsPerRequest) {
		if err := r.client.ImportOffsets(ctx, g.Name, some); err != nil {
			return err
		}
	}
	r.countGroup(g.Name, ahead, len(due) > 0)
	return nil
}

// checkEnd reports whether the offset that a group has is within the partition of o. If not, that is a shortfall.
func (r *run) checkEnd(group string, o backupdir.Offset, have api.Offset) bool {
	within := have <= max(o.Offset, api.Offset(r.find(o.Topic).logs[o.Partition].GetLogEnd()))
	if !within {
		r.lacks(o.Topic, "group %q is beyond the end of topic %q partition %d, and may skip new records; see 'reprise group reset'", group, o.Topic, o.Partition)
	}
	return within
}

// countGroup tells the operator of a restored group, which was ahead of the backup in so many partitions.
func (r *run) countGroup(group string, ahead int, changed bool) {
	if ahead > 0 {
		r.notef("group %q is ahead of the backup in %d of its partitions, and keeps those offsets", group, ahead)
	}
	if !changed {
		return
	}
	r.sum.Groups++
	if configs := r.backup.GroupConfigs[group]; len(r.Topics) > 0 && len(configs) > 0 {
		r.notef("the configs %q of group %q are not restored with --topic; see 'reprise group config'", slices.Sorted(maps.Keys(configs)), group)
	}
}

// offsetsOf returns a group's offsets in the partitions that this run restores.
func (r *run) offsetsOf(g backupdir.Group) []backupdir.Offset {
	return slices.DeleteFunc(slices.Clone(g.Offsets), func(o backupdir.Offset) bool {
		t := r.find(o.Topic)
		return t == nil || t.occupied(int(o.Partition))
	})
}

// groupOffset returns an offset with this cluster's topic id.
func (r *run) groupOffset(o backupdir.Offset) *api.GroupOffset {
	at := &api.GroupPartition{Topic: o.Topic, TopicId: r.find(o.Topic).existing.Id, Partition: o.Partition}
	return &api.GroupOffset{Partition: at, Offset: int64(o.Offset), Metadata: o.Metadata}
}

func (r *run) groupPartitions(offsets []backupdir.Offset) (list []*api.GroupPartition) {
	for _, o := range offsets {
		list = append(list, r.groupOffset(o).Partition)
	}
	return list
}
