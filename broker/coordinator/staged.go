package coordinator

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
)

// This file has the shard's part as a participant of transactions.

// stage handles a commit of offsets inside a transaction.
func (s *Shard) stage(c client, q *api.CommitOffsetsRequest) {
	least := api.Offset(0)
	if q.GetKafka() != nil {
		least = anyOffset
	}
	s.withOffsets(c, q.GetOffsets(), least, func(offsets []consumergroup.Offset) {
		s.peers.Enlist(q, func(number api.TransactionNumber, e *api.Error) {
			if e != nil {
				c.refuse(e)
				return
			}
			s.admitStage(c, q, &consumergroup.Stage{Producer: producerOf(q.GetTransactor()), Number: number, Commit: commitOf(q, offsets), Kafka: q.GetKafka()})
		})
	})
}

func (s *Shard) admitStage(c client, q *api.CommitOffsetsRequest, stage *consumergroup.Stage) {
	if !q.GetTransactor().GetVersion1() {
		s.proposeStage(c, q, stage)
		return
	}
	p := s.stagers.of(stage.Producer)
	if s.log.Serves() && !s.state.HasEnded(stage.Producer.ID) {
		p.trusted = s.log.Term() // there is no earlier transaction to which the request could belong
	}
	s.admit(c, p, func() { s.proposeStage(c, q, stage) })
}

func (s *Shard) proposeStage(c client, q *api.CommitOffsetsRequest, stage *consumergroup.Stage) {
	s.propose(asker{c, q.GetGroup(), stage.Member, q.GetInstance()}, func(tag command.Tag, now api.Milliseconds) []byte {
		return consumergroup.EncodeStage(tag, now, q.GetGroup(), stage)
	}, func(r *api.Response) {
		s.traceMark("offsets staged")
		r.Body = &api.Response_CommitOffsets{CommitOffsets: &api.CommitOffsetsResponse{}}
	})
}

// settle is called on the leader when it has applied a marker.
func (s *Shard) settle(out *consumergroup.Outcome) {
	id := api.ProducerID(out.Marker.GetProducerId())
	if p := s.stagers[id]; p != nil && !out.Marker.GetCommit() {
		p.trusted = 0 // the producer may have aborted because its offsets are still on their way
	}
	for _, name := range out.Settled {
		if out.Topics {
			s.topics.noteChange(name, false)
		}
	}
	if len(out.Settled) > 0 {
		s.fetching.release(id)
	}
}

// afterStaged calls then once the transactions that these producers have open now have ended here. It
// does not wait for later ones, so busy producers cannot starve a reader.
func (s *Shard) afterStaged(c client, producers []api.ProducerID, then func()) {
	missing, failed := len(producers), false
	if missing == 0 {
		then()
		return
	}
	s.traceMark("offset fetch waits for a transaction")
	fail := func(r *api.Response) {
		if !failed {
			failed = true
			c.answer(r)
		}
	}
	ended := func() {
		if missing--; missing == 0 {
			then()
		}
	}
	for _, id := range producers {
		s.fetching.hold(id, heldRequest{client{c.at, fail}, s.cluster.Uptime(), ended})
	}
}
