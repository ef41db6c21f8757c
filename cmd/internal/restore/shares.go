package restore

import (
	"context"
	"errors"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

// restoreShares adds the backup's progress to that of a share group. The coordinator sets the start offsets,
// and then the partitions' leaders take the ranges. No step undoes progress that may stay, so a run can end anywhere.
func (r *run) restoreShares(ctx context.Context, g backupdir.Group) error {
	saved := r.offsetsOf(g)
	if len(saved) > 0 && r.level < api.ShareLevel {
		r.lacks("", "share group %q is left out, because it needs cluster level %d, and the cluster has %d; upgrade all nodes, and repeat the command", g.Name, api.ShareLevel, r.level)
		return nil
	}
	ahead, changed := 0, false
	for some := range slices.Chunk(saved, offsetsPerRequest) {
		existing, err := r.readShares(ctx, g.Name, some)
		if err != nil {
			return err
		}
		var starts []*api.GroupOffset
		var due []backupdir.Offset
		for i, o := range some {
			have, want := existing[i], o.Merge(existing[i])
			logStart := backupdir.Offset{Offset: r.find(o.Topic).Partitions[o.Partition].Start}
			if r.checkEnd(g.Name, o, have.Offset) && !want.Merge(logStart).SameProgress(o.Merge(logStart)) {
				ahead++
			}
			if have.Offset < want.Offset && have.Next <= want.Offset { // a reset forgets all progress beyond its offset
				starts = append(starts, r.groupOffset(want))
			}
			if !want.SameProgress(have) {
				due, changed = append(due, want), true
			}
		}
		if err := r.writeShares(ctx, g.Name, starts, due); err != nil {
			return err
		}
	}
	r.countGroup(g.Name, ahead, changed)
	return nil
}

// readShares returns the progress that a share group may keep in some partitions, or else the offset -1. A share
// that has begun in an unfinished topic may have begun at its end, beyond records that nobody has finished.
func (r *run) readShares(ctx context.Context, group string, in []backupdir.Offset) ([]backupdir.Offset, error) {
	starts, err := r.client.ShareOffsets(ctx, group, r.groupPartitions(in)...)
	if err != nil {
		return nil, err
	}
	shares := make([]backupdir.Offset, len(in))
	for i, start := range starts {
		if shares[i].Offset = api.Offset(start.Offset); r.find(in[i].Topic).unfinished {
			shares[i].Offset = -1
		} else if start.Lag > 0 || start.Unavailable {
			switch info, err := r.client.ExportShare(ctx, r.partition(in[i]), group); {
			case err == nil:
				shares[i] = shares[i].WithShare(info)
			case start.Unavailable || !refusesToken(err):
				return nil, err
			}
		}
	}
	return shares, nil
}

// writeShares sends a reset even without start offsets, because that refuses a group with members.
func (r *run) writeShares(ctx context.Context, group string, starts []*api.GroupOffset, due []backupdir.Offset) error {
	if len(due) == 0 {
		return nil
	}
	if err := r.client.ResetShares(ctx, group, starts); err != nil {
		return err
	}
	for _, o := range due {
		if len(o.Unfinished) == 0 {
			continue
		}
		if err := r.client.ImportShare(ctx, r.partition(o), o.Share(group)); refusesToken(err) {
			r.lacks(o.Topic, "share group %q has only its start offset in topic %q partition %d; upgrade all nodes or log in without a token, and repeat the command (%v)", group, o.Topic, o.Partition, err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// refusesToken reports whether an error is that of an older node, which lets no token read or write ranges.
func refusesToken(err error) bool { return errors.Is(err, client.ErrClusterAuthorization) }

func (r *run) partition(o backupdir.Offset) client.TopicPartition {
	return client.TopicPartition{Topic: o.Topic, ID: api.TopicID(r.find(o.Topic).existing.Id), Partition: api.Partition(o.Partition)}
}
