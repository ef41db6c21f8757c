package backup

import (
	"context"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

// leaveOutRestoring removes the topics from a cut whose restore was unfinished before or after it.
func (r *run) leaveOutRestoring(ctx context.Context, c *cut) {
	after, errs := askShards(ctx, r, r.cluster.ListShardGroups)
	r.rememberShards(errs)
	exists := map[string]bool{}
	for _, g := range c.groups {
		exists[g.name] = true
	}
	for _, g := range after {
		exists[g.Group] = true
	}
	r.restoring = map[string]string{}
	for _, t := range c.manifest.Topics {
		if mark := api.RestoreGroup(t.ID); exists[mark] {
			r.restoring[t.Name] = mark
		}
	}
	c.manifest.Topics = slices.DeleteFunc(c.manifest.Topics, func(t backupdir.Topic) bool { return r.isRestoring(t.Name) })
	c.sources = slices.DeleteFunc(c.sources, func(s *source) bool { return r.isRestoring(s.Topic) })
}

func (r *run) isRestoring(topic string) bool { return r.restoring[topic] != "" }
