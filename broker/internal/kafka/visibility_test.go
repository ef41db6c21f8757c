package kafka

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
)

// visibility lists fields of an answer. Those under topic, group and id name such a resource, and are
// hidden from a client without a permission on it. Those under shown stay. Those under cluster need a
// permission on the cluster.
type visibility struct{ topic, group, id, cluster, shown string }

var namedResources = []api.Acl_Resource{api.Acl_TOPIC, api.Acl_GROUP, api.Acl_TRANSACTIONAL_ID}

func (v visibility) hidden(denied api.Acl_Resource) []string {
	return strings.Fields([]string{v.topic, v.group, v.id}[slices.Index(namedResources, denied)])
}

// answerTexts has the answers of both protocols. A row of gRPC lists each string and bytes field. A row of
// Kafka lists the fields with a name or a topic's UUID that the request has not given.
var answerTexts = map[string]visibility{
	"metadata": {
		topic: "topics.name", cluster: "settings.name settings.value",
		shown: "cluster_id nodes.address nodes.rack topics.configs.name topics.configs.value",
	},
	"fetch_offsets":     {topic: "offsets.partition.topic staged.topic", shown: "offsets.metadata"},
	"list_groups":       {group: "groups.group", shown: "groups.mode.protocol_type groups.mode.protocol groups.mode.state"},
	"list_transactions": {id: "transactions.transactional_id", topic: "transactions.partitions.topic", shown: "transactions.state"},
	"describe_group_configs": {
		group: "groups.group", shown: "defaults.name defaults.value groups.configs.name groups.configs.value",
	},
	// Kafka's DescribeGroups shows the opaque metadata and assignment of a classic member, too.
	"describe_group": {
		topic: "offsets.partition.topic members.topics members.keeps.topic members.gives.topic members.target.topic members.kafka.topics",
		shown: `offsets.metadata mode.protocol_type mode.protocol mode.state members.instance members.client
			members.kafka.member.id members.kafka.member.instance members.kafka.client.id members.kafka.client.host
			members.kafka.client.rack members.kafka.metadata members.kafka.assignment members.kafka.pattern`,
	},

	// The request has given the name that is shown.
	"describe_transaction": {topic: "transaction.partitions.topic", shown: "transaction.transactional_id transaction.state"},
	"authorize":            {shown: "resources.name"},
	"create_topic":         {shown: "configs.name configs.value"},
	"fetch":                {shown: "batches acquisition.ranges.member acquisition.refusals.error.leader_address acquisition.refusals.error.message"},

	// A member gets its own assignment, and the leader of a classic group gets all subscriptions.
	"membership":    {shown: "keeps.topic gives.topic"},
	"consumer_beat": {shown: "keeps.topic rematch"},
	"classic_sync":  {shown: "protocol_type protocol assignment"},
	"classic_join": {shown: `protocol leader former_leader members.member.id members.member.instance members.client.id
		members.client.host members.client.rack members.metadata members.assignment members.topics members.pattern`},

	// Only nodes may ask for these.
	"resolve":         {shown: "share_groups"},
	"describe_shares": {shown: "shares.group shares.ranges.member"},

	// A permission on the cluster shows all ACLs.
	"describe_acls": {shown: "acls.principal acls.name acls.host"},
	"delete_acls":   {shown: "deleted.principal deleted.name deleted.host"},

	// These name no resource.
	"copy_segment":      {shown: "data"},
	"sasl":              {shown: "data"},
	"join":              {shown: "cluster_id"},
	"update_node":       {shown: "addresses.address"},
	"describe_node":     {shown: "cluster_id version address heard.address groups.role groups.progress.state groups.compaction.stalled disk.trouble"},
	"describe_settings": {shown: "settings.name settings.value"},
	"describe_quotas":   {shown: "quotas.user quotas.client_id"},
	"describe_users": {shown: `users.name users.credential.salt users.credential.stored_key users.credential.server_key
		users.credential_sha512.salt users.credential_sha512.stored_key users.credential_sha512.server_key`},

	// Kafka's answers begin here.
	"Metadata":                   {topic: "Topics.Topic Topics.TopicID"},
	"DescribeTopicPartitions":    {topic: "Topics.Topic Topics.TopicID"},
	"ListConfigResources":        {topic: "ConfigResources.Name"},
	"DeleteTopics":               {topic: "Topics.Topic"},
	"Produce":                    {topic: "Topics.Partitions.ErrorMessage"},
	"DescribeLogDirs":            {topic: "Dirs.Topics.Topic"},
	"ElectLeaders":               {topic: "Topics.Topic"},
	"ListPartitionReassignments": {topic: "Topics.Topic"},
	"OffsetFetch":                {topic: "Topics.Topic Groups.Topics.Topic"},
	"ListGroups":                 {group: "Groups.Group"},
	"ListTransactions":           {id: "TransactionStates.TransactionalID"},
	"DescribeTransactions":       {topic: "TransactionStates.Topics.Topic"},
	"ConsumerGroupHeartbeat":     {topic: "Assignment.Topics.TopicID"},
	"ConsumerGroupDescribe": {topic: `Groups.Members.SubscribedTopics
		Groups.Members.Assignment.TopicPartitions.Topic Groups.Members.Assignment.TopicPartitions.TopicID
		Groups.Members.TargetAssignment.TopicPartitions.Topic Groups.Members.TargetAssignment.TopicPartitions.TopicID`},
	"ShareGroupDescribe": {topic: `Groups.Members.SubscribedTopicNames
		Groups.Members.Assignment.TopicPartitions.Topic Groups.Members.Assignment.TopicPartitions.TopicID`},
	"DescribeShareGroupOffsets": {topic: "Groups.Topics.Topic Groups.Topics.TopicID"},

	// These show what their counterparts in gRPC show. DeleteACLs is refused to the client of the test.
	"DescribeGroups": {shown: "Groups.Members.ProtocolMetadata Groups.Members.MemberAssignment"},
	"JoinGroup":      {shown: "Members.ProtocolMetadata"},
	"SyncGroup":      {shown: "MemberAssignment"},
	"DescribeACLs":   {shown: "Resources.ResourceName"},
	"DeleteACLs":     {topic: "Results.MatchingACLs.ResourceName"},

	// These repeat only the names of the request.
	"Fetch": {}, "ListOffsets": {}, "OffsetForLeaderEpoch": {}, "DeleteRecords": {}, "DescribeProducers": {},
	"ShareFetch": {}, "ShareAcknowledge": {}, "ShareGroupHeartbeat": {}, "AlterShareGroupOffsets": {}, "DeleteShareGroupOffsets": {},
	"FindCoordinator": {}, "Heartbeat": {}, "LeaveGroup": {}, "OffsetCommit": {}, "OffsetDelete": {}, "DeleteGroups": {},
	"InitProducerID": {}, "AddPartitionsToTxn": {}, "AddOffsetsToTxn": {}, "TxnOffsetCommit": {}, "EndTxn": {}, "WriteTxnMarkers": {},
	"CreateTopics": {}, "CreatePartitions": {}, "AlterPartitionAssignments": {}, "CreateACLs": {},
	"DescribeConfigs": {}, "AlterConfigs": {}, "IncrementalAlterConfigs": {}, "AlterReplicaLogDirs": {}, "DescribeQuorum": {},

	// These name no resource.
	"ApiVersions": {}, "DescribeCluster": {}, "AlterClientQuotas": {}, "DescribeClientQuotas": {}, "SASLHandshake": {}, "SASLAuthenticate": {},
	"DescribeUserSCRAMCredentials": {}, "AlterUserSCRAMCredentials": {},
	"CreateDelegationToken": {}, "RenewDelegationToken": {}, "ExpireDelegationToken": {}, "DescribeDelegationToken": {},
}

func TestEveryAnswerHidesWhatItsRowSays(t *testing.T) {
	bodies := new(api.Response).ProtoReflect().Descriptor().Oneofs().ByName("body").Fields()
	for i := range bodies.Len() {
		checkGRPCAnswer(t, bodies.Get(i), answerTexts[string(bodies.Get(i).Name())])
	}
	for _, key := range slices.Sorted(maps.Keys(served)) {
		row, listed := answerTexts[key.Name()]
		if !listed {
			t.Errorf("%s is served, but answerTexts lacks it; decide who may see each name in its answer", key.Name())
		}
		for _, denied := range namedResources {
			t.Run(key.Name()+"/"+denied.String(), func(t *testing.T) { newScene(t, key, denied).check(row) })
		}
	}
}

func checkGRPCAnswer(t *testing.T, body protoreflect.FieldDescriptor, row visibility) {
	paths := fillTexts(new(api.Response).ProtoReflect().Mutable(body).Message(), "", "")
	listed := strings.Fields(row.topic + " " + row.group + " " + row.id + " " + row.cluster + " " + row.shown)
	slices.Sort(paths)
	if slices.Sort(listed); !slices.Equal(paths, listed) {
		t.Errorf("%s has the texts %q, but answerTexts lists %q; decide who may see each", body.Name(), paths, listed)
	}
	for _, path := range paths {
		r := new(api.Response)
		fillTexts(r.ProtoReflect().Mutable(body).Message(), "", path)
		ofCluster := slices.Contains(strings.Fields(row.cluster), path)
		if m := r.GetMetadata(); m != nil && !ofCluster {
			m.Settings = nil // the client below never sees them
		}
		for _, denied := range namedResources {
			before := proto.CloneOf(r)
			got := access.Filter(r, func(n access.Need) bool {
				return n.Resource != api.Acl_CLUSTER && (n.Resource != denied || n.Name != "secret")
			})
			hides := ofCluster || slices.Contains(row.hidden(denied), path)
			if !proto.Equal(r, before) || hides && strings.Contains(got.String(), "secret") || !hides && !proto.Equal(got, r) {
				t.Errorf("%s with a denied %v: %v becomes %v, and is shown as %v", path, denied, before, r, got)
			}
		}
	}
}

// fillTexts sets the text at one path to "secret" and all others to "public". It returns their paths.
func fillTexts(m protoreflect.Message, prefix, secret string) (paths []string) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		path, value := prefix+string(f.Name()), protoreflect.ValueOfString("public")
		if path == secret {
			value = protoreflect.ValueOfString("secret")
		}
		switch f.Kind() {
		case protoreflect.MessageKind:
			if value = m.NewField(f); f.IsList() {
				value = value.List().NewElement()
			}
			paths = append(paths, fillTexts(value.Message(), path+".", secret)...)
		case protoreflect.BytesKind:
			paths, value = append(paths, path), protoreflect.ValueOfBytes([]byte(value.String()))
		case protoreflect.StringKind:
			paths = append(paths, path)
		default:
			continue
		}
		if f.IsList() {
			m.Mutable(f).List().Append(value)
		} else {
			m.Set(f, value)
		}
	}
	return paths
}
