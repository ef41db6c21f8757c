package effects

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/consumergroup"
)

// The kinds of a shard's commands. Package consumergroup documents their formats.
const (
	kindJoin = iota + 1
	kindSync
	kindLeave
	kindExpire
	kindTopics
	kindCommit
	kindReset
	kindDelete
	kindCatalogue
	kindClassicJoin
	kindClassicSync
	kindTimeout
	kindRemoveMembers
	kindKafkaCommit
	kindDeleteOffsets
	kindHeartbeat
	kindStage
	kindMarker
	kindTransaction

	kindTruncation = 30
	kindReopen     = 31
	kindSettings   = 45

	kindShareBeat    = 50
	kindResetShares  = 51
	kindDeleteShares = 52
	kindCappedJoin   = 54
)

// fields reads a shard's command, one field with each call.
type fields struct{ *codec.Reader }

func (r fields) member() consumergroup.MemberID { return consumergroup.MemberID(r.Uvarint()) }

func (r fields) sender() *api.KafkaMember {
	return &api.KafkaMember{Id: r.String(), Instance: r.String(), Generation: int32(r.Uvarint())}
}

func (r fields) partition() consumergroup.Partition {
	return consumergroup.Partition{Topic: api.TopicID(r.Uvarint()), Number: api.Partition(r.Uvarint())}
}

func (r fields) committer() consumergroup.Commit {
	return consumergroup.Commit{Member: r.member(), Epoch: consumergroup.Epoch(r.Uvarint()), Sequence: r.Uvarint()}
}

func (r fields) offsets() []consumergroup.Offset {
	return listOf(r, func() consumergroup.Offset {
		return consumergroup.Offset{Partition: r.partition(), Offset: api.Offset(r.Uvarint()), Metadata: r.String()}
	})
}

func (r fields) offsetsWithEpochs() []consumergroup.Offset {
	all := r.offsets()
	for i := range all {
		all[i].LeaderEpoch = consumergroup.LeaderEpoch(r.Uvarint())
	}
	return all
}

// owned reads the rest of a heartbeat after its sender. told is false if it lists no owned partitions.
func (r fields) owned() (partitions []consumergroup.Partition, told bool) {
	_, _, _, _ = r.Bytes(), r.Bytes(), r.Bytes(), r.Uvarint() // client and rebalance timeout
	if r.Bool() {
		r.Uvarint() // assignor
	}
	if r.Bool() {
		listOf(r, r.Bytes) // topics
	}
	if r.Bool() {
		_, _ = r.Bytes(), listOf(r, r.Bytes) // pattern
	}
	if !r.Bool() {
		return nil, false
	}
	return listOf(r, func() consumergroup.Partition {
		p, _ := r.partition(), r.Bytes()
		return p
	}), true
}

func listOf[T any](r fields, one func() T) (all []T) {
	for range r.Count(1) {
		all = append(all, one())
	}
	return all
}
