package kafka

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// The versions of requests from which their sender follows version 2 of the transaction protocol
// (KIP-890), knows PRODUCER_FENCED, and knows TRANSACTION_ABORTABLE.
var (
	protocol2From = firstVersions{kmsg.InitProducerID: 5, kmsg.Produce: 12, kmsg.TxnOffsetCommit: 5, kmsg.EndTxn: 5}
	fencedFrom    = firstVersions{kmsg.InitProducerID: 4, kmsg.AddPartitionsToTxn: 2, kmsg.AddOffsetsToTxn: 2, kmsg.EndTxn: 2}
	abortableFrom = firstVersions{kmsg.Produce: 11, kmsg.AddOffsetsToTxn: 4, kmsg.TxnOffsetCommit: 4}
)

type firstVersions map[kmsg.Key]int16

func (f firstVersions) covers(q kmsg.Request) bool {
	first, ok := f[kmsg.Key(q.Key())]
	return ok && q.GetVersion() >= first
}

// transactor describes the sender of the request to the node, for which "no producer id" is 0.
func (x *exchange) transactor(id string, producer int64, epoch int16) *api.Transactor {
	if producer == -1 {
		producer, epoch = 0, 0
	}
	return &api.Transactor{TransactionalId: id, ProducerId: producer, Epoch: int32(epoch), Version1: !protocol2From.covers(x.request)}
}

// askTransaction is like askGroup, for the coordinator of a transactional id. It must not retry: a
// repeat tells the coordinator that the client still uses an old connection.
func (x *exchange) askTransaction(q api.RequestBody, done func(r *api.Response, code int16)) {
	x.ask(q, func(r *api.Response) { done(r, transactionCode(x.request, r.GetError(), groupCode(r.GetError()))) })
}

// AwaitsCoordinator reports whether a request that changes a transaction is unanswered. The node must
// then learn at once if the client closes the connection, because the request may be a late one.
func (c *Conn) AwaitsCoordinator() bool {
	return slices.ContainsFunc(c.exchanges, func(x *exchange) bool {
		return x.key == kmsg.AddPartitionsToTxn || x.key == kmsg.AddOffsetsToTxn || x.key == kmsg.TxnOffsetCommit || x.key == kmsg.EndTxn
	})
}

// transactionCode replaces the code of an error by a more exact one, if the request's version has one.
func transactionCode(q kmsg.Request, e *api.Error, code int16) int16 {
	switch e.GetCode() {
	case api.Code_PRODUCER_FENCED:
		if fencedFrom.covers(q) {
			return codeProducerFenced
		}
	case api.Code_INVALID_TRANSACTION_STATE, api.Code_TRANSACTIONS_FULL:
		if abortableFrom.covers(q) {
			return codeTransactionAbortable
		}
	}
	return code
}

var errOldVersions = errors.New("the connection is older than the cluster's transactions; the client learns the new versions when it reconnects")

// renegotiate closes a connection from before the upgrade to transactions, and reports whether it did.
// Clients ask for versions once a connection, and would mix both versions of the transaction protocol.
func (x *exchange) renegotiate() bool {
	if x.conn.oldVersions {
		x.hangUp(errOldVersions)
	}
	return x.conn.oldVersions
}
