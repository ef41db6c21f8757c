package broker

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

// A batch whose sequence does not follow from the partition's state has one of two causes. Either the
// partition has forgotten the earlier batches, and the producer must go on. Or the producer has yet to
// repeat them, and the batch must not overtake them. This file tells the two apart by the batch's
// api.Precedence, or by the sequence at which the producer was forgotten.

// resumes reports whether a batch is appended at whatever sequence it has.
func (m *partitionMachine) resumes(info batch.Info, precedence api.Precedence) bool {
	if precedence == api.Precedence_UNSTATED || info.Sequence == 0 || !m.mayHaveForgotten(info.Producer) || !m.serves() {
		return false
	}
	// To be first on its connection is not enough, because an earlier batch may have gone to another node.
	return precedence == api.Precedence_REPEATED || m.state.FollowsForgotten(info)
}

// mayHaveForgotten reports whether the log may lack batches that were acknowledged to a producer, at a
// level at which the producer can resume.
func (m *partitionMachine) mayHaveForgotten(id api.ProducerID) bool {
	if m.level() < api.IntegrityLevel {
		return false
	}
	cluster := m.group.host.meta.state
	p := cluster.PartitionOf(m.group.id)
	return !m.state.Knows(id) || id <= cluster.RetiredProducers() || p != nil && p.Recovery.Term != 0
}

// askingToRepeat makes a sequence error retriable if the repeated batch would be appended.
func (m *partitionMachine) askingToRepeat(id api.ProducerID, answer func(*api.Response)) func(*api.Response) {
	return func(r *api.Response) {
		if code := r.GetError().GetCode(); (code == api.Code_UNKNOWN_PRODUCER || code == api.Code_OUT_OF_ORDER_SEQUENCE) && m.mayHaveForgotten(id) {
			r.Error = api.Errorf(api.Code_NOT_READY, "the partition lacks the previous batch of producer %d; repeat the unacknowledged batches, from the oldest on", id)
		}
		answer(r)
	}
}
