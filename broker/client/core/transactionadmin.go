package core

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// ListTransactions asks one coordinator after the other for its transactional ids. Response has the
// list, sorted by id.
func (c *Client) ListTransactions(timeout env.Time, done func(Result)) {
	c.askShards(func(shard *api.TopicRef, number int32) *api.Request {
		return api.NewRequest(&api.ListTransactionsRequest{Shard: shard, Partition: number})
	}, func(answers []*api.Response) *api.Response {
		var all []*api.TransactionInfo
		for _, a := range answers {
			all = append(all, a.GetListTransactions().Transactions...)
		}
		slices.SortStableFunc(all, func(a, b *api.TransactionInfo) int {
			return cmp.Compare(a.GetTransactionalId(), b.GetTransactionalId())
		})
		return api.NewResponse(&api.ListTransactionsResponse{Transactions: all})
	}, timeout, done)
}

// DescribeTransaction asks for the latest transaction of an id. The answer is in Response.
func (c *Client) DescribeTransaction(id string, timeout env.Time, done func(Result)) {
	request := &api.DescribeTransactionRequest{Shard: &api.TopicRef{Name: api.GroupsTopic}, TransactionalId: id}
	c.startForTransaction(id, &operation{request: api.NewRequest(request), effect: readOnly, topicRef: request.Shard, done: done}, timeout)
}

// AbortTransaction aborts an open transaction as its timeout would. The number comes from
// DescribeTransaction.
func (c *Client) AbortTransaction(id string, number api.TransactionNumber, timeout env.Time, done func(Result)) {
	request := &api.AbortTransactionRequest{Shard: &api.TopicRef{Name: api.GroupsTopic}, TransactionalId: id, Number: uint64(number)}
	c.startForTransaction(id, &operation{request: api.NewRequest(request), effect: repeatable, topicRef: request.Shard, done: done}, timeout)
}

// startForTransaction starts an operation at the coordinator of a transactional id.
func (c *Client) startForTransaction(id string, o *operation, timeout env.Time) {
	if err := checkTransactionalID(id); err != nil {
		c.refuse(o.done, err)
		return
	}
	c.startAtCoordinator(id, nil, o, timeout)
}

// PauseCommits begins a pause of a shard, or ends one if resume is set. The answer is in Response.
func (c *Client) PauseCommits(shard api.Partition, limit api.Milliseconds, resume *api.CommitPause, timeout env.Time, done func(Result)) {
	request := &api.PauseCommitsRequest{Shard: &api.TopicRef{Name: api.GroupsTopic}, Partition: int32(shard), LimitMs: int32(limit), Resume: resume}
	c.start(shardRead(api.NewRequest(request), request.Shard, shard, done), timeout)
}
