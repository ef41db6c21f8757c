package kafka

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// transactionStates has Kafka's states of a transactional id. Ours never have the last two.
var transactionStates = []string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "PrepareEpochFence", "Dead"}

// listTransactions lists the transactional ids that this node coordinates.
func listTransactions(x *exchange, q *kmsg.ListTransactionsRequest, out *kmsg.ListTransactionsResponse) {
	pattern, err := compilePattern(cmp.Or(emptyIfNull(q.TransactionalIDPattern), "(?s).*"))
	if err != nil {
		out.ErrorCode = codeInvalidRegularExpression
		return
	}
	for _, state := range distinct(q.StateFilters) {
		if !slices.Contains(transactionStates, state) {
			out.UnknownStateFilters = append(out.UnknownStateFilters, state)
		}
	}
	wantsState, wantsProducer := oneOf(q.StateFilters), oneOf(q.ProducerIDFilters)
	x.listShards(transactionsOf, &out.ErrorCode, func(r *api.Response) {
		for _, t := range r.GetListTransactions().GetTransactions() {
			if wantsState(t.State) && wantsProducer(t.ProducerId) && t.AgeMs > q.DurationFilterMillis && pattern.MatchString(t.TransactionalId) {
				listed := kmsg.ListTransactionsResponseTransactionState{TransactionalID: t.TransactionalId, ProducerID: t.ProducerId, TransactionState: t.State}
				out.TransactionStates = append(out.TransactionStates, listed)
			}
		}
	})
}

func transactionsOf(shard int32) api.RequestBody {
	return &api.ListTransactionsRequest{Shard: groupsRef, Partition: shard}
}

// oneOf returns a test for the values of a list. An empty list passes all values.
func oneOf[T comparable](list []T) func(T) bool {
	wanted := make(map[T]bool)
	for _, value := range list {
		wanted[value] = true
	}
	return func(value T) bool { return len(list) == 0 || wanted[value] }
}
