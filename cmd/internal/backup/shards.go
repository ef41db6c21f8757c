package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/reprise-mq/reprise/broker/api"
)

// atOnce calls do for all shards that are not down, and returns the error of each. An error cancels no other
// call, because that would leave a shard paused.
func (r *run) atOnce(do func(shard int32) error) []error {
	errs := make([]error, len(r.shardErrors))
	var all sync.WaitGroup
	for shard, down := range r.shardErrors {
		if down == nil {
			all.Go(func() { errs[shard] = do(int32(shard)) })
		}
	}
	all.Wait()
	return errs
}

// askShards joins the lists of all shards that are not down.
func askShards[T any](ctx context.Context, r *run, list func(context.Context, int32) ([]T, error)) ([]T, []error) {
	lists := make([][]T, len(r.shardErrors))
	errs := r.atOnce(func(shard int32) (err error) {
		lists[shard], err = list(ctx, shard)
		return err
	})
	return slices.Concat(lists...), errs
}

func (r *run) rememberShards(errs []error) {
	for shard, err := range errs {
		r.shardErrors[shard] = cmp.Or(r.shardErrors[shard], err)
	}
}

// shardDown returns the failure of a coordinator, or nil if all have answered.
func (r *run) shardDown() error { return cmp.Or(r.shardErrors...) }

// fallBackGroups gives the last run's offsets to the groups whose coordinator is down, or to all groups if an
// offset may be ahead of its output. It says which groups those are.
func (r *run) fallBackGroups(c *cut) string {
	old := r.lastGroups(c)
	if s := c.mayLackOutput(); s != nil {
		c.groups = old
		return fmt.Sprintf("all groups (%v may lack their output)", s)
	}
	isDown := func(g *group) bool { return r.shardErrors[api.GroupShard(g.name, len(r.shardErrors))] != nil }
	c.groups = append(slices.DeleteFunc(c.groups, isDown), slices.DeleteFunc(old, func(g *group) bool { return !isDown(g) })...)
	return "its groups"
}

// mayLackOutput returns a partition that may lack the output for an offset of the cut, or nil. A coordinator
// may have failed between the markers of a commit. The offsets are read before the ends, so that transaction
// is open in each partition that lacks its output.
func (c *cut) mayLackOutput() *source {
	whole := map[api.ProducerID]bool{}
	for _, t := range c.transactions {
		whole[api.ProducerID(t.ProducerId)] = c.torn == nil
	}
	for _, s := range c.sources {
		if s.failure != nil || s.overtaken || slices.ContainsFunc(s.open, func(id api.ProducerID) bool { return !whole[id] }) {
			return s
		}
	}
	return nil
}
