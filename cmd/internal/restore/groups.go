package restore

import (
	"context"
	"errors"
	"fmt"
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
		switch err := r.restoreGroup(ctx, g); {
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
	offsets, read, write := r.offsetsOf(g), r.client.FetchOffsets, r.client.ImportOffsets
	if g.Share {
		read, write = r.readShares, r.client.ResetShares
	}
	if g.Share && len(offsets) > 0 && r.level < api.ShareLevel {
		r.lacks("", "share group %q is left out, because it needs cluster level %d, and the cluster has %d; upgrade all nodes, and repeat the command", g.Name, api.ShareLevel, r.level)
		return nil
	}
	var due []*api.GroupOffset
	ahead := 0
	for wanted := range slices.Chunk(offsets, offsetsPerRequest) {
		var partitions []*api.GroupPartition
		for _, o := range wanted {
			partitions = append(partitions, o.Partition)
		}
		committed, err := read(ctx, g.Name, partitions...)
		if err != nil {
			return err
		}
		for i, o := range wanted {
			p := o.Partition
			switch have := committed[i]; {
			case have.Offset > max(o.Offset, r.find(p.Topic).logs[p.Partition].GetLogEnd()):
				r.lacks(p.Topic, "group %q is beyond the end of topic %q partition %d, and may skip new records; see 'reprise group reset'", g.Name, p.Topic, p.Partition)
			case have.Offset > o.Offset:
				ahead++
			case have.Offset < o.Offset:
				due = append(due, o)
			}
		}
	}
	if ahead > 0 {
		r.notef("group %q is ahead of the backup in %d of its partitions, and keeps those offsets", g.Name, ahead)
	}
	for some := range slices.Chunk(due, offsetsPerRequest) {
		if err := write(ctx, g.Name, some); err != nil {
			return err
		}
	}
	r.sum.Groups += min(len(due), 1)
	return nil
}

// readShares returns the start offsets that a share group may keep, and -1 for the others. A share that has
// begun in an unfinished topic may have begun at its end, beyond records that nobody has finished.
func (r *run) readShares(ctx context.Context, group string, partitions ...*api.GroupPartition) ([]*api.GroupOffset, error) {
	offsets, err := r.client.ShareOffsets(ctx, group, partitions...)
	for i, o := range offsets {
		p := partitions[i]
		if o.Unavailable {
			return nil, fmt.Errorf("share group %q: topic %q partition %d has no leader that answers", group, p.Topic, p.Partition)
		}
		if o.Offset < 0 {
			continue
		}
		if _, err := r.client.DescribeGroup(ctx, r.find(p.Topic).restoreGroup()); err == nil {
			o.Offset = -1
		} else if !errors.Is(err, client.ErrUnknownGroup) {
			return nil, err
		}
	}
	return offsets, err
}

// offsetsOf returns a group's offsets in the selected topics, with this cluster's topic ids.
func (r *run) offsetsOf(g backupdir.Group) (offsets []*api.GroupOffset) {
	for _, o := range g.Offsets {
		if t := r.find(o.Topic); t != nil && !t.occupied(int(o.Partition)) {
			at := &api.GroupPartition{Topic: t.Name, TopicId: t.existing.Id, Partition: o.Partition}
			offsets = append(offsets, &api.GroupOffset{Partition: at, Offset: int64(o.Offset), Metadata: o.Metadata})
		}
	}
	return offsets
}
