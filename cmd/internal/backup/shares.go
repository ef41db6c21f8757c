package backup

import (
	"context"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// readShareGroups reads the start offsets of a shard's share groups. That comes before the cut, and outside
// its pause, because it may wait for leaders, and no transaction moves a share.
func (r *run) readShareGroups(ctx context.Context, shard int32) ([]*group, error) {
	return r.readGroupsOf(ctx, shard, true, func(ctx context.Context, g *group) (err error) {
		g.offsets, err = r.cluster.ShareOffsets(ctx, g.name)
		return err
	})
}

// fallBackShares gives the last run's start offset, or else 0, to the shares that could not be read. Without
// one, the restored group could begin at the end of the partition.
func (r *run) fallBackShares(c *cut, lacks func(topic, format string, args ...any)) {
	old := groupsOf(r.folder.Complete)
	for _, g := range c.groups {
		for _, o := range g.offsets {
			if p := o.GetPartition(); o.Unavailable && c.manifest.Topic(p.GetTopic()) != nil {
				o.Offset = savedStart(old, g.name, p)
				lacks(p.Topic, "share group %q is saved at offset %d of topic %q partition %d, because no leader has answered", g.name, o.Offset, p.Topic, p.Partition)
			}
		}
	}
}

func savedStart(groups []*group, name string, p *api.GroupPartition) int64 {
	if i := slices.IndexFunc(groups, func(g *group) bool { return g.share && g.name == name }); i >= 0 {
		for _, o := range groups[i].offsets {
			if o.Partition.TopicId == p.TopicId && o.Partition.Partition == p.Partition {
				return o.Offset
			}
		}
	}
	return 0
}
