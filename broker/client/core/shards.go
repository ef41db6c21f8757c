package core

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// ListShardGroups is ListGroups for one partition of api.GroupsTopic.
func (c *Client) ListShardGroups(shard api.Partition, timeout env.Time, done func(Result)) {
	q := &api.ListGroupsRequest{Shard: &api.TopicRef{Name: api.GroupsTopic}, Partition: int32(shard)}
	c.start(shardRead(api.NewRequest(q), q.Shard, shard, done), timeout)
}

// ListShardTransactions is ListTransactions for one partition of api.GroupsTopic.
func (c *Client) ListShardTransactions(shard api.Partition, timeout env.Time, done func(Result)) {
	q := &api.ListTransactionsRequest{Shard: &api.TopicRef{Name: api.GroupsTopic}, Partition: int32(shard)}
	c.start(shardRead(api.NewRequest(q), q.Shard, shard, done), timeout)
}

func shardRead(q *api.Request, ref *api.TopicRef, shard api.Partition, done func(Result)) *operation {
	return &operation{request: q, effect: readOnly, target: targetPartition, topicRef: ref, partition: shard, done: done}
}
