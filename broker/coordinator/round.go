package coordinator

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/env"
)

const (
	// roundCalls limits the requests that a round has under way.
	roundCalls = 32
	// roundPause is the time between two attempts at a partition.
	roundPause = 100 * env.Millisecond
)

// round sends one request to the leader of each of some partitions.
type round struct {
	shard      *Shard
	partitions []consumergroup.Partition
	request    func(i int, topic *api.TopicRef) api.RequestBody
	// goesOn reports whether to repeat a request that may succeed later.
	goesOn func() bool
	// answered gets the last answer of each partition that exists. Then done is called once.
	answered func(i int, answer *api.Response)
	done     func()

	begun, ended int
	// advancing keeps the stack flat when calls end at once.
	advancing bool
}

// advance begins the round, or its next requests.
func (r *round) advance() {
	if r.advancing {
		return
	}
	r.advancing = true
	for r.begun < min(len(r.partitions), r.ended+roundCalls) {
		r.begun++
		r.attempt(r.begun - 1)
	}
	if r.advancing = false; r.ended == len(r.partitions) {
		r.done()
	}
}

func (r *round) attempt(i int) {
	r.call(i, func(answer *api.Response) {
		code := answer.GetError().GetCode()
		if (code.Retriable() || code == api.Code_WRONG_CLUSTER) && r.goesOn() {
			r.shard.connections.After(roundPause, func() { r.attempt(i) })
			return
		}
		if code != api.Code_UNKNOWN_TOPIC_OR_PARTITION {
			r.answered(i, answer)
		}
		r.ended++
		r.advance()
	})
}

func (r *round) call(i int, done func(*api.Response)) {
	s, p := r.shard, r.partitions[i]
	known := s.cluster.Meta()
	switch t := known.TopicByID(p.Topic); {
	case t == nil && p.Topic <= known.LastTopic(), t != nil && t.Name == api.GroupsTopic:
		done(&api.Response{Error: &api.Error{Code: api.Code_UNKNOWN_TOPIC_OR_PARTITION}})
	case !s.leads:
		done(&api.Response{Error: &api.Error{Code: api.Code_NOT_LEADER}})
	case t == nil || int(p.Number) >= len(t.Partitions):
		// Either this node's metadata is old, or a recovery has lost the partition.
		s.cluster.ConfirmMeta(func(e *api.Error) {
			if e == nil {
				_, e = s.cluster.Meta().Resolve(&api.TopicRef{Id: uint64(p.Topic)}, int32(p.Number))
			}
			if e == nil {
				r.call(i, done)
				return
			}
			done(&api.Response{Error: e})
		})
	default:
		s.peers.Call(t.Partitions[p.Number].Group, api.NewRequest(r.request(i, &api.TopicRef{Id: uint64(t.ID), Name: t.Name})), done)
	}
}
