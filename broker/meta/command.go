package meta

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/command"
)

// Kinds of commands; the numbers are stored in logs and never change.
const (
	kindCreateTopic = iota + 1
	kindDeleteTopic
	kindInitProducer
	kindJoin
	kindUpdateNode
	kindMoveReplica
	kindElectLeader
	kindRemoveNode
	kindReplicaChanged
)

const (
	kindAlterTopic    = 60
	kindAddPartitions = 61
	kindSpreadLeader  = 62
	kindPutUser       = 70
	kindDeleteUser    = 71
	kindCreateAcls    = 72
	kindDeleteAcls    = 73
	kindRaise         = 80
	// These commands require cluster level 1 or higher (see api.Level).
	kindJoinAt    = 81
	kindUpdateFor = 82
	// These commands require api.ReplicaChangesLevel.
	kindSetFactor        = 83
	kindReplicaChangedAt = 84
	kindGrowGroups       = 85
	// These commands assign replicas to nodes, and require api.KafkaLevel.
	kindCreateTopicOn   = 130
	kindAddPartitionsOn = 131
	kindReassign        = 132
	// kindWithToken wraps another command, and adds the idempotency token of its request.
	kindWithToken = 90
	// These commands about users require api.KafkaLevel.
	kindPutUserSHA512   = 140
	kindAlterCredential = 141
	// kindRenewLost requires api.CompactionLevel.
	kindRenewLost = 150
	// These commands name a rack, and require api.OperationsLevel.
	kindJoinInRack   = 160
	kindUpdateInRack = 161
	// These commands require api.IntegrityLevel.
	kindDrainNode        = 180
	kindRecoverPartition = 181
	kindEndRecovery      = 182
	// kindAlterQuotas requires api.SettingsLevel.
	kindAlterQuotas = 215
	// kindAlterSettings requires api.SettingsLevel.
	kindAlterSettings = 185
	// kindWithSpare wraps another command, whose request has the field Spare. It requires api.SettingsLevel.
	kindWithSpare = 210
	// kindDemoteNode requires api.FlowLevel.
	kindDemoteNode = 220
	// kindAlterGroupConfigs requires api.ShareLevel.
	kindAlterGroupConfigs = 230
	// kindReplaceNode requires api.ProductionLevel.
	kindReplaceNode = 240
)

// ownCommands names the commands that the leader proposes by itself, and that have no request.
var ownCommands = map[byte]string{kindRaise: "raise", kindGrowGroups: "grow_groups"}

// levelOf returns the lowest cluster level (log format version) that allows commands of a kind.
func levelOf(kind byte) api.Level {
	switch kind {
	case kindCreateTopicOn, kindAddPartitionsOn, kindReassign:
		return api.KafkaLevel
	case kindPutUserSHA512, kindAlterCredential:
		return api.KafkaLevel
	case kindRenewLost:
		return api.CompactionLevel
	case kindJoinInRack, kindUpdateInRack:
		return api.OperationsLevel
	case kindDrainNode, kindRecoverPartition, kindEndRecovery:
		return api.IntegrityLevel
	case kindAlterSettings:
		return api.SettingsLevel
	case kindAlterQuotas:
		return api.SettingsLevel
	case kindAlterGroupConfigs:
		return api.ShareLevel
	case kindDemoteNode:
		return api.FlowLevel
	case kindReplaceNode:
		return api.ProductionLevel
	case kindJoinAt, kindUpdateFor:
		return 1
	case kindSetFactor, kindReplicaChangedAt, kindGrowGroups:
		return api.ReplicaChangesLevel
	case kindWithSpare:
		return api.SettingsLevel
	case kindWithToken:
		return api.IdempotencyLevel
	}
	return 0
}

// Encode makes the log command for a request. It returns an error if the request has no command, or
// would be invalid in every state.
//
// level is the log's cluster level (format version). now is the leader's wall clock, and Apply
// knows no other time. silent lists the nodes that the leader has not heard from for a while: they
// are the last choice for new replicas.
func Encode(level api.Level, tag Tag, now api.Milliseconds, request *api.Request, silent ...api.NodeID) ([]byte, *api.Error) {
	if err := cmp.Or(check(request), checkLevel(level, request), checkAccessLevel(level, request), checkToken(level, request)); err != nil {
		return nil, err
	}
	kind, fields := appendFields(nil, level, request)
	if placesReplicas(kind) {
		fields = appendSilent(fields, silent)
	}
	if level >= levelOf(kindWithSpare) && (request.GetCreateTopic().GetSpare() || request.GetReassign().GetSpare()) {
		kind, fields = kindWithSpare, slices.Concat([]byte{kind}, fields)
	}
	if hasToken(request) {
		kind, fields = kindWithToken, slices.Concat(codec.AppendBytes(nil, request.IdempotencyToken), []byte{kind}, fields)
	}
	head := command.Append(nil, command.Head{Kind: kind, Tag: tag, Now: now})
	return append(head, fields...), nil
}

// placesReplicas reports whether commands of a kind choose nodes for replicas.
func placesReplicas(kind byte) bool {
	return kind == kindCreateTopic || kind == kindAddPartitions || kind == kindSetFactor
}

func appendSilent(b []byte, silent []api.NodeID) []byte {
	b = codec.AppendUvarint(b, uint64(len(silent)))
	for _, node := range silent {
		b = codec.AppendUvarint(b, uint64(node))
	}
	return b
}

// appendFields encodes the fields of an already validated request. It returns the command's kind,
// and b with the fields appended.
func appendFields(b []byte, level api.Level, request *api.Request) (byte, []byte) {
	if kind, fields := appendTopicChange(b, request); kind != 0 {
		return kind, fields
	}
	switch body := request.Body.(type) {
	case *api.Request_InitProducer:
		r := body.InitProducer
		return kindInitProducer, appendNumbers(b, uint64(r.GetProducerId()), uint64(r.GetEpoch()))
	case *api.Request_Join:
		b = appendIdentity(b, body.Join.GetToken(), body.Join.GetAddress())
		if level < levelOf(kindJoinAt) {
			return kindJoin, b
		}
		b = codec.AppendUvarint(b, body.Join.GetLevel())
		if body.Join.GetRack() == "" || level < levelOf(kindJoinInRack) {
			return kindJoinAt, b
		}
		return kindJoinInRack, codec.AppendBytes(b, body.Join.GetRack())
	case *api.Request_UpdateNode:
		r := body.UpdateNode
		b = codec.AppendUvarint(b, r.GetNodeId())
		b = appendIdentity(b, r.GetToken(), r.GetAddress())
		if level < levelOf(kindUpdateFor) {
			return kindUpdateNode, b
		}
		b = codec.AppendUvarint(b, r.GetRevision())
		if r.GetRack() == "" || level < levelOf(kindUpdateInRack) {
			return kindUpdateFor, b
		}
		return kindUpdateInRack, codec.AppendBytes(b, r.GetRack())
	case *api.Request_MoveReplica:
		r := body.MoveReplica
		b = appendNumbers(appendTopicRef(b, r.GetTopic()), uint64(r.GetPartition()), r.GetFrom(), r.GetTo())
		if r.GetLostReplica() == 0 || level < levelOf(kindRenewLost) {
			return kindMoveReplica, b
		}
		return kindRenewLost, codec.AppendUvarint(b, r.GetLostReplica())
	case *api.Request_ElectLeader:
		r := body.ElectLeader
		b = appendNumbers(appendTopicRef(b, r.GetTopic()), uint64(r.GetPartition()), r.GetNode())
		if r.GetSpread() {
			return kindSpreadLeader, b
		}
		return kindElectLeader, b
	case *api.Request_RemoveNode:
		return kindRemoveNode, codec.AppendUvarint(b, body.RemoveNode.GetNode())
	case *api.Request_DrainNode:
		r := body.DrainNode
		if r.GetReplacedBy() == 0 || r.GetUndo() || level < levelOf(kindReplaceNode) {
			return kindDrainNode, codec.AppendBool(appendNumbers(b, r.GetNode()), r.GetUndo())
		}
		return kindReplaceNode, appendNumbers(b, r.GetNode(), r.GetReplacedBy())
	case *api.Request_DemoteNode:
		return kindDemoteNode, codec.AppendBool(appendNumbers(b, body.DemoteNode.GetNode()), body.DemoteNode.GetUndo())
	case *api.Request_RecoverPartition:
		r, plan := body.RecoverPartition, body.RecoverPartition.GetPlan()
		b = appendNumbers(appendTopicRef(b, r.GetTopic()), uint64(r.GetPartition()))
		return kindRecoverPartition, appendNumbers(b, plan.GetNode(), plan.GetReplica(), plan.GetTerm(), plan.GetRevision())
	case *api.Request_EndRecovery:
		return kindEndRecovery, appendNumbers(b, body.EndRecovery.GetGroup(), body.EndRecovery.GetTerm())
	case *api.Request_ReplicaChanged:
		r := body.ReplicaChanged
		b = appendNumbers(b, r.GetGroup(), r.GetIndex())
		b = appendList(appendList(b, r.GetVoters()), r.GetLearners())
		if level < levelOf(kindReplicaChangedAt) {
			return kindReplicaChanged, b
		}
		return kindReplicaChangedAt, codec.AppendUvarint(b, r.GetRevision())
	}
	return appendAccess(b, level, request)
}

func appendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = codec.AppendUvarint(b, n)
	}
	return b
}

func appendList(b []byte, numbers []uint64) []byte {
	return appendNumbers(codec.AppendUvarint(b, uint64(len(numbers))), numbers...)
}

func appendTopicRef(b []byte, ref *api.TopicRef) []byte {
	return codec.AppendUvarint(codec.AppendBytes(b, ref.GetName()), ref.GetId())
}

func appendIdentity(b []byte, token []byte, address string) []byte {
	return codec.AppendBytes(codec.AppendBytes(b, token), address)
}

// decoded is a command after decoding.
type decoded struct {
	head    command.Head
	request *api.Request
	silent  []api.NodeID
	// raise is set instead of request if the command raises the cluster level.
	raise raise
	// above is set if the command needs a higher cluster level than the log has reached.
	above bool
}

// decode decodes a command and checks its request. It returns the command's header even if the rest
// is malformed, because the proposer still needs an answer.
func decode(level api.Level, data []byte) (decoded, *api.Error) {
	r := fields{codec.NewReader(data)}
	head, ok := command.Read(r.Reader)
	if ok && ownCommands[head.Kind] != "" {
		return decodeOwn(level, head, r)
	}
	kind, token := head.Kind, []byte(nil)
	if kind == kindWithToken {
		token, kind = r.Bytes(), r.Byte()
	}
	spare := kind == kindWithSpare && level >= levelOf(kind)
	if spare {
		kind = r.Byte()
	}
	c := decoded{head: head, request: r.request(kind), above: ok && max(levelOf(head.Kind), levelOf(kind)) > level}
	if placesReplicas(kind) {
		c.silent = nodeIDs(r.list())
	}
	if !ok || c.request == nil || spare && !allowSpare(c.request) || r.Close() != nil || c.above {
		return c, api.Errorf(api.Code_INVALID_REQUEST, "the entry is no command of this version")
	}
	c.request.IdempotencyToken = token
	err := cmp.Or(checkLevel(level, c.request), checkAccessLevel(level, c.request))
	c.above = err != nil
	return c, cmp.Or(check(c.request), err, checkToken(level, c.request))
}

// decodeOwn decodes a command that the leader proposes by itself, and that has no request.
func decodeOwn(level api.Level, head command.Head, r fields) (decoded, *api.Error) {
	c := decoded{head: head, above: levelOf(head.Kind) > level}
	if head.Kind == kindRaise {
		c.raise = raise{level: api.Level(r.Uvarint()), last: api.NodeID(r.Uvarint())}
	} else {
		c.silent = nodeIDs(r.list())
	}
	if r.Close() != nil || c.above {
		return c, api.Errorf(api.Code_INVALID_REQUEST, "the entry is no command of this version")
	}
	return c, nil
}

// fields reads the fields of a command, one with each call. The calls may stand in a composite
// literal, because Go evaluates its values in the order in which they are written.
type fields struct{ *codec.Reader }

// request reads a request of the given kind. It returns nil if there is no such kind.
func (r fields) request(kind byte) *api.Request {
	if body := r.topicChange(kind); body != nil {
		return api.NewRequest(body)
	}
	switch kind {
	case kindInitProducer:
		return api.NewRequest(&api.InitProducerRequest{
			ProducerId: int64(r.Uvarint()), Epoch: r.int32()})
	case kindJoin:
		return api.NewRequest(&api.JoinRequest{
			Token: r.Bytes(), Address: r.String()})
	case kindJoinAt:
		return api.NewRequest(&api.JoinRequest{
			Token: r.Bytes(), Address: r.String(), Level: r.Uvarint()})
	case kindJoinInRack:
		return api.NewRequest(&api.JoinRequest{
			Token: r.Bytes(), Address: r.String(), Level: r.Uvarint(), Rack: r.String()})
	case kindUpdateNode:
		return api.NewRequest(&api.UpdateNodeRequest{
			NodeId: r.Uvarint(), Token: r.Bytes(), Address: r.String()})
	case kindUpdateFor:
		return api.NewRequest(&api.UpdateNodeRequest{
			NodeId: r.Uvarint(), Token: r.Bytes(), Address: r.String(), Revision: r.Uvarint()})
	case kindUpdateInRack:
		return api.NewRequest(&api.UpdateNodeRequest{
			NodeId: r.Uvarint(), Token: r.Bytes(), Address: r.String(), Revision: r.Uvarint(), Rack: r.String()})
	case kindMoveReplica:
		return api.NewRequest(&api.MoveReplicaRequest{
			Topic: r.topicRef(), Partition: r.int32(), From: r.Uvarint(), To: r.Uvarint()})
	case kindRenewLost:
		return api.NewRequest(&api.MoveReplicaRequest{
			Topic: r.topicRef(), Partition: r.int32(), From: r.Uvarint(), To: r.Uvarint(), LostReplica: r.Uvarint()})
	case kindElectLeader, kindSpreadLeader:
		return api.NewRequest(&api.ElectLeaderRequest{
			Topic: r.topicRef(), Partition: r.int32(), Node: r.Uvarint(), Spread: kind == kindSpreadLeader})
	case kindRemoveNode:
		return api.NewRequest(&api.RemoveNodeRequest{
			Node: r.Uvarint()})
	case kindDrainNode:
		return api.NewRequest(&api.DrainNodeRequest{
			Node: r.Uvarint(), Undo: r.Bool()})
	case kindReplaceNode:
		return api.NewRequest(&api.DrainNodeRequest{
			Node: r.Uvarint(), ReplacedBy: r.Uvarint()})
	case kindDemoteNode:
		return api.NewRequest(&api.DemoteNodeRequest{
			Node: r.Uvarint(), Undo: r.Bool()})
	case kindRecoverPartition:
		return api.NewRequest(&api.RecoverPartitionRequest{
			Topic: r.topicRef(), Partition: r.int32(),
			Plan: &api.RecoveryPlan{Node: r.Uvarint(), Replica: r.Uvarint(), Term: r.Uvarint(), Revision: r.Uvarint()}})
	case kindEndRecovery:
		return api.NewRequest(&api.EndRecoveryRequest{
			Group: r.Uvarint(), Term: r.Uvarint()})
	case kindReplicaChanged:
		return api.NewRequest(&api.ReplicaChangedRequest{
			Group: r.Uvarint(), Index: r.Uvarint(), Voters: r.list(), Learners: r.list()})
	case kindReplicaChangedAt:
		return api.NewRequest(&api.ReplicaChangedRequest{
			Group: r.Uvarint(), Index: r.Uvarint(), Voters: r.list(), Learners: r.list(), Revision: r.Uvarint()})
	}
	return r.access(kind)
}

// int32 reads a uvarint. A value above MaxInt32 becomes -1, which later validation rejects.
func (r fields) int32() int32 {
	if n := r.Uvarint(); n <= math.MaxInt32 {
		return int32(n)
	}
	return -1
}

func (r fields) topicRef() *api.TopicRef {
	return &api.TopicRef{Name: r.String(), Id: r.Uvarint()}
}

func (r fields) list() []uint64 {
	numbers := make([]uint64, r.Count(1))
	for i := range numbers {
		numbers[i] = r.Uvarint()
	}
	return numbers
}
