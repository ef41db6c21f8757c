package coordinator

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/transaction"
)

// OpenTransactions returns how many transactions are not complete, and the age of the oldest.
func (s *Shard) OpenTransactions() (count int, oldest api.Milliseconds) {
	for _, t := range s.state.Transactions().Active() {
		if s.current(t).Phase.Active() {
			count, oldest = count+1, max(oldest, s.clock()-t.Opened)
		}
	}
	return count, oldest
}

func (s *Shard) listTransactions(c client) {
	s.read(c.answer, func() *api.Response {
		out := &api.ListTransactionsResponse{}
		for _, t := range s.state.Transactions().All() {
			out.Transactions = append(out.Transactions, s.transactionInfo(s.current(t)))
		}
		return api.NewResponse(out)
	})
}

func (s *Shard) describeTransaction(c client, q *api.DescribeTransactionRequest) {
	s.read(c.answer, func() *api.Response {
		t, known := s.state.Transactions().Get(q.GetTransactionalId())
		if !known {
			return &api.Response{Error: transaction.Unknown(q.GetTransactionalId())}
		}
		t = s.current(t)
		info := s.transactionInfo(t)
		for _, group := range t.Participants {
			if p := s.cluster.Meta().PartitionOf(group); p != nil {
				info.Partitions = append(info.Partitions, &api.GroupPartition{TopicId: uint64(p.Topic.ID), Topic: p.Topic.Name, Partition: int32(p.Number)})
			}
		}
		return api.NewResponse(&api.DescribeTransactionResponse{Transaction: info})
	})
}

func (s *Shard) transactionInfo(t transaction.Status) *api.TransactionInfo {
	info := &api.TransactionInfo{
		TransactionalId: t.Name, ProducerId: int64(t.Holder.ID), Epoch: int32(t.Holder.Epoch),
		State: t.Phase.String(), TimeoutMs: int32(t.Timeout), Number: uint64(t.Number),
	}
	if t.Phase.Active() {
		info.Began, info.AgeMs = int64(t.Began), int64(s.clock()-t.Opened)
	}
	return info
}
