package access

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/reprise-mq/reprise/broker/api"
)

// answerTexts lists each string and bytes field of each answer. Those under topic, group and id name
// such a resource, and Filter must hide them without DESCRIBE on it. Those under shown stay.
var answerTexts = map[protoreflect.Name]struct{ topic, group, id, shown string }{
	"metadata":          {topic: "topics.name", shown: "cluster_id nodes.address nodes.rack topics.configs.name topics.configs.value"},
	"fetch_offsets":     {topic: "offsets.partition.topic staged.topic", shown: "offsets.metadata"},
	"list_groups":       {group: "groups.group", shown: "groups.mode.protocol_type groups.mode.protocol groups.mode.state"},
	"list_transactions": {id: "transactions.transactional_id", topic: "transactions.partitions.topic", shown: "transactions.state"},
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

	// A member gets its own assignment, and the leader of a classic group gets all subscriptions.
	"membership":    {shown: "keeps.topic gives.topic"},
	"consumer_beat": {shown: "keeps.topic rematch"},
	"classic_sync":  {shown: "protocol_type protocol assignment"},
	"classic_join": {shown: `protocol leader former_leader members.member.id members.member.instance members.client.id
		members.client.host members.client.rack members.metadata members.assignment members.topics members.pattern`},

	// A permission on the cluster shows all ACLs.
	"describe_acls": {shown: "acls.principal acls.name acls.host"},
	"delete_acls":   {shown: "deleted.principal deleted.name deleted.host"},

	// These name no resource.
	"fetch":         {shown: "batches"},
	"copy_segment":  {shown: "data"},
	"sasl":          {shown: "data"},
	"join":          {shown: "cluster_id"},
	"update_node":   {shown: "addresses.address"},
	"describe_node": {shown: "cluster_id version address heard.address groups.role groups.progress.state groups.compaction.stalled"},
	"describe_users": {shown: `users.name users.credential.salt users.credential.stored_key users.credential.server_key
		users.credential_sha512.salt users.credential_sha512.stored_key users.credential_sha512.server_key`},
}

func TestEveryAnswerHidesWhatItsRowSays(t *testing.T) {
	bodies := new(api.Response).ProtoReflect().Descriptor().Oneofs().ByName("body").Fields()
	for i := range bodies.Len() {
		body := bodies.Get(i)
		row := answerTexts[body.Name()]
		paths := fillTexts(new(api.Response).ProtoReflect().Mutable(body).Message(), "", "")
		listed := strings.Fields(row.topic + " " + row.group + " " + row.id + " " + row.shown)
		slices.Sort(paths)
		if slices.Sort(listed); !slices.Equal(paths, listed) {
			t.Errorf("%s has the texts %q, but answerTexts lists %q; decide who may see each", body.Name(), paths, listed)
		}
		for _, path := range paths {
			r := new(api.Response)
			fillTexts(r.ProtoReflect().Mutable(body).Message(), "", path)
			check := func(denied api.Acl_Resource, hidden string) {
				before := proto.CloneOf(r)
				got := Filter(r, func(n Need) bool {
					return n.Resource != api.Acl_CLUSTER && (n.Resource != denied || n.Name != "secret")
				})
				hides := slices.Contains(strings.Fields(hidden), path)
				if !proto.Equal(r, before) || hides && strings.Contains(got.String(), "secret") || !hides && !proto.Equal(got, r) {
					t.Errorf("%s with a denied %v: %v becomes %v, and is shown as %v", path, denied, before, r, got)
				}
			}
			check(api.Acl_TOPIC, row.topic)
			check(api.Acl_GROUP, row.group)
			check(api.Acl_TRANSACTIONAL_ID, row.id)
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

func TestConfigsNeedDescribeConfigs(t *testing.T) {
	r := api.NewResponse(&api.MetadataResponse{Topics: []*api.TopicInfo{{
		Name: "t", SegmentBytes: 1, Configs: []*api.TopicConfig{{Name: "cleanup.policy"}, {Name: "max.message.bytes"}, {Name: "retention.ms"}},
	}}})
	for _, c := range []struct {
		allowed      Need
		configs      int
		segmentBytes uint64
	}{
		{topic(api.Acl_DESCRIBE, "t"), 0, 0},
		{cluster(api.Acl_ALTER), 0, 0},
		{topic(api.Acl_DELETE, "t"), 1, 0},
		{topic(api.Acl_WRITE, "t"), 2, 0},
		{topic(api.Acl_DESCRIBE_CONFIGS, "t"), 3, 1},
	} {
		got := Filter(r, func(n Need) bool { return n == c.allowed || n.Operation == api.Acl_DESCRIBE }).GetMetadata().Topics[0]
		if !slices.Equal(got.Configs, r.GetMetadata().Topics[0].Configs[:c.configs]) || got.SegmentBytes != c.segmentBytes {
			t.Errorf("%+v shows %v", c.allowed, got)
		}
	}
}
