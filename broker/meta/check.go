package meta

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/quota"
)

// Bounds of the fields of a command.
const (
	maxNameBytes    = 249 // as in Kafka
	maxTokenBytes   = 64
	maxAddressBytes = 255
	maxClusterBytes = 64
)

// check refuses a request that would be invalid in every state. It runs before the command is
// written to the log, and again when the command is applied.
func check(request *api.Request) *api.Error {
	switch body := request.GetBody().(type) {
	case *api.Request_CreateTopic:
		return cmp.Or(checkCreateTopic(body.CreateTopic), checkAssignments(body.CreateTopic.GetAssignments()))
	case *api.Request_DeleteTopic:
		return checkTopicRef(body.DeleteTopic.GetTopic())
	case *api.Request_AlterTopic:
		return checkAlterTopic(body.AlterTopic)
	case *api.Request_AlterGroupConfigs:
		return checkAlterGroupConfigs(body.AlterGroupConfigs)
	case *api.Request_AlterSettings:
		return checkAlterSettings(body.AlterSettings)
	case *api.Request_AddPartitions:
		return cmp.Or(checkAddPartitions(body.AddPartitions), checkAssignments(body.AddPartitions.GetAssignments()))
	case *api.Request_InitProducer:
		return checkInitProducer(body.InitProducer)
	case *api.Request_Join:
		return cmp.Or(checkIdentity(body.Join.GetToken(), body.Join.GetAddress()), CheckRack(body.Join.GetRack()))
	case *api.Request_UpdateNode:
		return cmp.Or(checkIdentity(body.UpdateNode.GetToken(), body.UpdateNode.GetAddress()), CheckRack(body.UpdateNode.GetRack()))
	case *api.Request_MoveReplica:
		return checkMoveReplica(body.MoveReplica)
	case *api.Request_Reassign:
		return checkReassign(body.Reassign)
	case *api.Request_ElectLeader:
		if isMeta(body.ElectLeader.GetTopic()) {
			return nil
		}
		return checkTopicRef(body.ElectLeader.GetTopic())
	case *api.Request_RecoverPartition:
		return checkTopicRef(body.RecoverPartition.GetTopic())
	case *api.Request_RemoveNode, *api.Request_DrainNode, *api.Request_DemoteNode, *api.Request_EndRecovery:
		return nil
	case *api.Request_ReplicaChanged:
		return checkReplicaChanged(body.ReplicaChanged)
	case *api.Request_AlterQuotas:
		return quota.Check(body.AlterQuotas.GetQuotas()...)
	case *api.Request_PutUser:
		return checkPutUser(body.PutUser)
	case *api.Request_AlterCredential:
		return checkAlterCredential(body.AlterCredential)
	case *api.Request_DeleteUser:
		return access.CheckUserName(body.DeleteUser.GetName())
	case *api.Request_CreateAcls:
		return checkCreateAcls(body.CreateAcls)
	case *api.Request_DeleteAcls:
		return checkAcls(body.DeleteAcls.GetFilters(), access.Rule.CheckFilter)
	}
	return api.Errorf(api.Code_INVALID_REQUEST, "the request is none that the meta group answers")
}

func checkCreateTopic(r *api.CreateTopicRequest) *api.Error {
	switch {
	case !ValidName(r.GetName()):
		return api.Errorf(api.Code_INVALID_TOPIC_NAME,
			"%s cannot name a topic; use 1 to %d of the characters a-z A-Z 0-9 . _ - but not . or .. alone",
			quote(r.GetName()), maxNameBytes)
	case r.GetPartitions() < 1 || r.GetPartitions() > MaxPartitionsOfTopic:
		return api.Errorf(api.Code_INVALID_PARTITIONS,
			"a topic has 1 to %d partitions, not %d", MaxPartitionsOfTopic, r.GetPartitions())
	case r.GetReplicationFactor() < 0 || r.GetReplicationFactor() > MaxReplicas:
		return api.Errorf(api.Code_INVALID_REPLICATION_FACTOR,
			"a partition has 1 to %d replicas, not %d; 0 takes the default", MaxReplicas, r.GetReplicationFactor())
	}
	if r.GetName() == api.GroupsTopic && len(r.GetConfigs()) > 0 {
		return api.Errorf(api.Code_INVALID_CONFIG,
			"topic %s holds the consumer groups, and no config of records means anything to it", api.GroupsTopic)
	}
	if factor := factorIn(r.GetConfigs()); factor > 0 && r.GetReplicationFactor() > 0 && factor != int(r.GetReplicationFactor()) {
		return api.Errorf(api.Code_INVALID_CONFIG, "the number of replicas is given twice, as %d and as a config of %d; give one", r.GetReplicationFactor(), factor)
	}
	if err := checkConfigs(r.GetConfigs()); err != nil || r.GetSegmentBytes() == 0 {
		return err
	}
	if slices.ContainsFunc(r.GetConfigs(), func(c *api.TopicConfig) bool { return c.GetName() == kinds[SegmentBytes].name }) {
		return api.Errorf(api.Code_INVALID_CONFIG, "the size of segments is given twice, as %d and as a config; give one", r.GetSegmentBytes())
	}
	return checkSegmentBytes(r.GetSegmentBytes())
}

func checkAddPartitions(r *api.AddPartitionsRequest) *api.Error {
	if r.GetPartitions() < 1 || r.GetPartitions() > MaxPartitionsOfTopic {
		return api.Errorf(api.Code_INVALID_PARTITIONS,
			"a topic has 1 to %d partitions, not %d", MaxPartitionsOfTopic, r.GetPartitions())
	}
	return checkTopicRef(r.GetTopic())
}

func checkSegmentBytes(n uint64) *api.Error {
	if n < MinSegmentBytes || n > MaxSegmentBytes {
		return api.Errorf(api.Code_INVALID_REQUEST,
			"segments have %d to %d bytes, not %d; 0 takes the default", MinSegmentBytes, MaxSegmentBytes, n)
	}
	return nil
}

// ValidName reports whether a topic may have this name. It refuses names that mean something to a
// file system, such as "..".
func ValidName(name string) bool {
	if name == "" || len(name) > maxNameBytes || name == "." || name == ".." {
		return false
	}
	for i := range len(name) {
		c := name[i]
		switch {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9':
		case c == '.', c == '_', c == '-':
		default:
			return false
		}
	}
	return true
}

func checkTopicRef(ref *api.TopicRef) *api.Error {
	if ref.GetId() == 0 && !ValidName(ref.GetName()) || len(ref.GetName()) > maxNameBytes {
		return unknownTopic(ref)
	}
	return nil
}

func checkInitProducer(r *api.InitProducerRequest) *api.Error {
	if r.GetProducerId() < 0 || r.GetEpoch() < 0 || r.GetEpoch() > math.MaxInt16 ||
		r.GetProducerId() == 0 && r.GetEpoch() != 0 {
		return api.Errorf(api.Code_INVALID_REQUEST,
			"producer %d has no epoch %d; send 0 and 0 for a new id, or an id and its epoch of 0 to %d",
			r.GetProducerId(), r.GetEpoch(), math.MaxInt16)
	}
	return nil
}

// checkIdentity checks the form of a node's token and address. It cannot check whether the node can
// be reached at this address.
func checkIdentity(token []byte, address string) *api.Error {
	if len(token) < 1 || len(token) > maxTokenBytes {
		return api.Errorf(api.Code_INVALID_REQUEST, "a node's token has 1 to %d bytes, not %d", maxTokenBytes, len(token))
	}
	ok := len(address) >= 1 && len(address) <= maxAddressBytes
	for i := 0; ok && i < len(address); i++ {
		ok = address[i] > ' ' && address[i] <= '~'
	}
	if !ok {
		return api.Errorf(api.Code_INVALID_REQUEST,
			"%s is no address of a node; give HOST:PORT of at most %d bytes", quote(address), maxAddressBytes)
	}
	return nil
}

func checkMoveReplica(r *api.MoveReplicaRequest) *api.Error {
	if r.GetFrom() == 0 && r.GetTo() == 0 {
		return api.Errorf(api.Code_INVALID_REQUEST,
			"a replica moves from a node to another; give two nodes, 0 for one of them to only add or only remove, or one node twice to renew its replica")
	}
	return checkTopicRef(r.GetTopic())
}

func checkReplicaChanged(r *api.ReplicaChangedRequest) *api.Error {
	if len(r.GetVoters()) < 1 || len(r.GetVoters()) > MaxNodes || len(r.GetLearners()) > MaxNodes {
		return api.Errorf(api.Code_INVALID_REQUEST,
			"no configuration has %d voters and %d learners", len(r.GetVoters()), len(r.GetLearners()))
	}
	return nil
}
