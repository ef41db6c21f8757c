package coordinator

import (
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/transaction"
)

// This file handles the requests that change a transactional id.

// commandFrom begins the command for a producer's request.
func commandFrom(t *api.Transactor, action transaction.Action) *transaction.Command {
	return &transaction.Command{Action: action, Name: t.GetTransactionalId(), Sender: producerOf(t), Version1: t.GetVersion1()}
}

// producerOf turns an epoch that is out of range into one that nobody holds.
func producerOf(t *api.Transactor) transaction.Producer {
	return transaction.Producer{ID: api.ProducerID(max(t.GetProducerId(), 0)), Epoch: api.Epoch(min(max(t.GetEpoch(), -1), math.MaxInt16))}
}

func (s *Shard) initTransactor(c client, q *api.InitTransactorRequest) {
	change := commandFrom(q.GetTransactor(), transaction.Init)
	change.Timeout, change.Token, change.Version1 = api.Milliseconds(q.GetTimeoutMs()), q.GetToken(), false
	c = c.onSuccess(func(r *api.Response) {
		given := r.GetInitTransactor()
		if p := s.holders.of(transaction.Producer{ID: api.ProducerID(given.GetProducerId()), Epoch: api.Epoch(given.GetEpoch())}); p.moveTo(c.at) {
			p.trusted = s.log.Term()
		}
	})
	s.withMeta(c, func() *api.Error { return s.checkTimeout(change.Timeout) }, func() { s.submit(c, change) })
}

func (s *Shard) addToTransaction(c client, q *api.AddToTransactionRequest) {
	change := commandFrom(q.GetTransactor(), transaction.Add)
	s.withMeta(c, func() (e *api.Error) {
		change.Participants, e = s.participants(q)
		return e
	}, func() {
		s.submit(c.onSuccess(func(r *api.Response) {
			r.Body = &api.Response_AddToTransaction{AddToTransaction: &api.AddToTransactionResponse{}}
		}), change)
	})
}

// participants returns the raft groups that a request adds.
func (s *Shard) participants(q *api.AddToTransactionRequest) (groups []api.GroupID, _ *api.Error) {
	state := s.cluster.Meta()
	for _, named := range q.GetPartitions() {
		p, e := state.Resolve(&api.TopicRef{Id: named.GetTopicId(), Name: named.GetTopic()}, named.GetPartition())
		if e != nil {
			return nil, e
		}
		if p.Topic.Name == api.GroupsTopic {
			return nil, api.Errorf(api.Code_INVALID_REQUEST, "nothing can be produced to topic %s; add a group by its name", api.GroupsTopic)
		}
		groups = append(groups, p.Group)
	}
	if name := q.GetGroup(); name != "" {
		if e := checkGroupName(name); e != nil {
			return nil, e
		}
		shards := state.TopicByName(api.GroupsTopic).Partitions
		groups = append(groups, shards[api.GroupShard(name, len(shards))].Group)
	}
	slices.Sort(groups)
	return slices.Compact(groups), nil
}

func (s *Shard) enlist(c client, q *api.EnlistRequest) {
	change, group := commandFrom(q.GetTransactor(), transaction.Add), api.GroupID(q.GetGroup())
	if change.Version1 {
		s.read(c.answer, func() *api.Response { return s.state.Transactions().Verify(change.Name, change.Sender, group) })
		return
	}
	change.Participants = []api.GroupID{group}
	s.withMeta(c, func() *api.Error {
		if s.cluster.Meta().PartitionOf(group) == nil {
			return api.Errorf(api.Code_UNKNOWN_TOPIC_OR_PARTITION, "no partition has raft group %d, or no longer; see topic list", group)
		}
		return nil
	}, func() { s.submit(c, change) })
}

func (s *Shard) endTransaction(c client, q *api.EndTransactionRequest) {
	change := commandFrom(q.GetTransactor(), transaction.End)
	change.Commit = q.GetCommit()
	s.submit(c, change)
}

func (s *Shard) abortTransaction(c client, q *api.AbortTransactionRequest) {
	s.submit(c.onSuccess(func(*api.Response) { s.traceMark("transaction aborted by an operator") }), &transaction.Command{
		Action: transaction.Interrupt, Name: q.GetTransactionalId(), Number: api.TransactionNumber(q.GetNumber()),
	})
}

// withTransactions calls then once this leader serves, if the shard's level allows transactions.
func (s *Shard) withTransactions(c client, then func()) {
	switch {
	case !s.log.Serves():
		s.afterBarrier(c, func() { s.withTransactions(c, then) })
	case s.state.Level() >= api.TransactionLevel:
		then()
	default:
		s.withMeta(c, func() *api.Error {
			if level := s.cluster.Meta().Level(); level < api.TransactionLevel {
				return api.Errorf(api.Code_INVALID_REQUEST, "transactions need cluster level %d, and the cluster has level %d; upgrade all nodes", api.TransactionLevel, level)
			}
			return nil
		}, func() {
			c.refuse(api.Errorf(api.Code_NOT_READY, "the coordinator is rising to cluster level %d; retry after a pause", api.TransactionLevel))
		})
	}
}

// submit proposes a client's command, and answers. Neither happens while markers of the id are missing.
func (s *Shard) submit(c client, change *transaction.Command) {
	s.withTransactions(c, func() {
		s.afterMarkers(c, change.Name, func() {
			propose := func() { s.proposeChange(change, func(r *api.Response) { s.conclude(c, change, r) }) }
			if change.Version1 && s.state.Transactions().CheckHolder(change.Name, change.Sender) == nil {
				s.admit(c, s.holders.of(change.Sender), propose)
			} else {
				propose()
			}
		})
	})
}

// conclude acts on the outcome of a client's command.
func (s *Shard) conclude(c client, change *transaction.Command, r *api.Response) {
	switch r.GetError().GetCode() {
	case api.Code_OK:
		if t, _ := s.state.Transactions().Get(change.Name); change.Action == transaction.Add && slices.Equal(t.Participants, change.Participants) {
			s.traceMark("transaction opened")
		}
		s.afterMarkers(c, change.Name, func() { c.answer(r) })
	case transaction.Busy:
		s.submit(c, change)
	case transaction.NeedsProducer:
		s.submitWithSpare(c, change)
	default:
		c.answer(r)
	}
}

// submitWithSpare gets a producer id from the meta group, and submits the command again.
func (s *Shard) submitWithSpare(c client, change *transaction.Command) {
	if _, known := s.state.Transactions().Get(change.Name); known {
		s.traceMark("producer epochs ran out")
	}
	s.peers.Call(api.MetaGroup, api.NewRequest(&api.InitProducerRequest{}), func(r *api.Response) {
		switch lost := s.log.Lost(); {
		case lost != nil:
			c.refuse(lost)
		case r.GetError() != nil:
			c.refuse(api.Errorf(api.Code_COORDINATOR_UNAVAILABLE, "the coordinator cannot get a producer id (%v); retry after a pause", r.GetError()))
		default:
			change.Spare = api.ProducerID(r.GetInitProducer().GetProducerId())
			s.submit(c, change)
		}
	})
}

// proposeChange adds what only the leader knows to a command, and proposes it.
func (s *Shard) proposeChange(change *transaction.Command, done func(*api.Response)) {
	change.Clock, change.Epochs = s.clock(), s.epochs
	if d := s.deliveries[change.Name]; d != nil && d.missing == 0 {
		change.Delivered = d.Number
	}
	s.propose(asker{answer: done}, func(tag command.Tag, now api.Milliseconds) []byte {
		return consumergroup.EncodeTransaction(tag, now, change)
	}, func(*api.Response) {})
}
