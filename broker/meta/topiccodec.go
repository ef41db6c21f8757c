package meta

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
)

// appendTopicChange is appendFields for the requests that change topics or settings. For others the kind is 0.
func appendTopicChange(b []byte, request *api.Request) (byte, []byte) {
	switch body := request.Body.(type) {
	case *api.Request_CreateTopic:
		r := body.CreateTopic
		b = codec.AppendBytes(b, r.GetName())
		b = appendNumbers(b, uint64(r.GetPartitions()), uint64(r.GetReplicationFactor()), r.GetSegmentBytes())
		b = appendConfigs(b, r.GetConfigs())
		if len(r.GetAssignments()) > 0 {
			return kindCreateTopicOn, appendAssignments(b, r.Assignments)
		}
		return kindCreateTopic, b
	case *api.Request_DeleteTopic:
		return kindDeleteTopic, appendTopicRef(b, body.DeleteTopic.GetTopic())
	case *api.Request_AlterTopic:
		r := body.AlterTopic
		b = appendNames(appendConfigs(appendTopicRef(b, r.GetTopic()), r.GetSet()), r.GetUnset())
		if factorIn(r.GetSet()) > 0 {
			return kindSetFactor, b
		}
		return kindAlterTopic, b
	case *api.Request_AlterGroupConfigs:
		r := body.AlterGroupConfigs
		return kindAlterGroupConfigs, appendNames(appendConfigs(codec.AppendBytes(b, r.GetGroup()), r.GetSet()), r.GetUnset())
	case *api.Request_AlterSettings:
		r := body.AlterSettings
		return kindAlterSettings, appendNames(appendConfigs(appendNumbers(b, r.GetNode()), r.GetSet()), r.GetUnset())
	case *api.Request_AddPartitions:
		r := body.AddPartitions
		b = appendNumbers(appendTopicRef(b, r.GetTopic()), uint64(r.GetPartitions()))
		if len(r.GetAssignments()) > 0 {
			return kindAddPartitionsOn, appendAssignments(b, r.Assignments)
		}
		return kindAddPartitions, b
	case *api.Request_Reassign:
		r := body.Reassign
		b = appendNumbers(appendTopicRef(b, r.GetTopic()), uint64(r.GetPartition()))
		return kindReassign, append(appendList(b, r.GetTarget().GetNodes()), flags(r.GetKeepReplicationFactor()))
	}
	return 0, b
}

func appendConfigs(b []byte, list []*api.TopicConfig) []byte {
	b = codec.AppendUvarint(b, uint64(len(list)))
	for _, c := range list {
		b = codec.AppendBytes(codec.AppendBytes(b, c.GetName()), c.GetValue())
	}
	return b
}

func appendNames(b []byte, names []string) []byte {
	b = codec.AppendUvarint(b, uint64(len(names)))
	for _, name := range names {
		b = codec.AppendBytes(b, name)
	}
	return b
}

func appendAssignments(b []byte, list []*api.Assignment) []byte {
	b = codec.AppendUvarint(b, uint64(len(list)))
	for _, a := range list {
		b = appendList(b, a.GetNodes())
	}
	return b
}

// topicChange reads a request that changes topics or settings. It returns nil for other kinds.
func (r fields) topicChange(kind byte) api.RequestBody {
	switch kind {
	case kindCreateTopic, kindCreateTopicOn:
		return &api.CreateTopicRequest{
			Name: r.String(), Partitions: r.int32(), ReplicationFactor: r.int32(), SegmentBytes: r.Uvarint(), Configs: r.configs(),
			Assignments: r.assignments(kind),
		}
	case kindDeleteTopic:
		return &api.DeleteTopicRequest{Topic: r.topicRef()}
	case kindAlterTopic, kindSetFactor:
		return &api.AlterTopicRequest{Topic: r.topicRef(), Set: r.configs(), Unset: r.names()}
	case kindAlterGroupConfigs:
		return &api.AlterGroupConfigsRequest{Group: r.String(), Set: r.configs(), Unset: r.names()}
	case kindAlterSettings:
		return &api.AlterSettingsRequest{Node: r.Uvarint(), Set: r.configs(), Unset: r.names()}
	case kindAddPartitions, kindAddPartitionsOn:
		return &api.AddPartitionsRequest{Topic: r.topicRef(), Partitions: r.int32(), Assignments: r.assignments(kind)}
	case kindReassign:
		return &api.ReassignRequest{Topic: r.topicRef(), Partition: r.int32(), Target: r.assignment(), KeepReplicationFactor: r.Byte() != 0}
	}
	return nil
}

func (r fields) configs() []*api.TopicConfig {
	const leastBytes = 2
	var list []*api.TopicConfig
	for range r.Count(leastBytes) {
		list = append(list, &api.TopicConfig{Name: r.String(), Value: r.String()})
	}
	return list
}

func (r fields) names() []string {
	var list []string
	for range r.Count(1) {
		list = append(list, r.String())
	}
	return list
}

// assignments reads the assignments of a command. One that chooses the nodes itself has none.
func (r fields) assignments(kind byte) (list []*api.Assignment) {
	if placesReplicas(kind) {
		return nil
	}
	for range r.Count(1) {
		list = append(list, &api.Assignment{Nodes: r.list()})
	}
	return list
}

// assignment reads a list of nodes, and returns nil for an empty one.
func (r fields) assignment() *api.Assignment {
	if nodes := r.list(); len(nodes) > 0 {
		return &api.Assignment{Nodes: nodes}
	}
	return nil
}
