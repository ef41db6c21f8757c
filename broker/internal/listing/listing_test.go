package listing

import (
	"runtime"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/reprise-mq/reprise/broker/api"
)

// withEffect has the answers that can be long, and whose requests change something or wait for others.
var withEffect = map[protoreflect.Name]bool{
	"create_topic": true, "recover_partition": true, "resolve": true, "update_node": true, "delete_acls": true, "sasl": true,
	"membership": true, "classic_join": true, "classic_sync": true, "consumer_beat": true, "remove_members": true, "delete_offsets": true,
}

func hasList(m protoreflect.MessageDescriptor) bool {
	for i := range m.Fields().Len() {
		f := m.Fields().Get(i)
		if f.IsList() || f.IsMap() || f.Kind() == protoreflect.BytesKind || f.Message() != nil && hasList(f.Message()) {
			return true
		}
	}
	return false
}

// An answer that is in no list is still charged, but is kept while there is no memory for it.
func TestEveryLongAnswerIsClassified(t *testing.T) {
	bodies := (&api.Response{}).ProtoReflect().Descriptor().Oneofs().Get(0).Fields()
	for i := range bodies.Len() {
		body, r := bodies.Get(i), &api.Response{}
		r.ProtoReflect().Mutable(body)
		classified := IsRecordPath(r) || IsRepeatable(r)
		switch {
		case classified && withEffect[body.Name()]:
			t.Errorf("%s has an effect, so it must not be dropped", body.Name())
		case !classified && !withEffect[body.Name()] && hasList(body.Message()):
			t.Errorf("%s can be long: add it to IsRepeatable if its request changes nothing, and otherwise to withEffect", body.Name())
		}
	}
}

func TestCostCoversADecodedAnswer(t *testing.T) {
	topic, offsets := &api.TopicInfo{}, &api.FetchOffsetsResponse{}
	for range 1000 {
		topic.Partitions = append(topic.Partitions, &api.PartitionInfo{Replicas: []*api.ReplicaInfo{{}, {}, {}}})
		offsets.Offsets = append(offsets.Offsets, &api.GroupOffset{Partition: &api.GroupPartition{}})
	}
	member := &api.GroupMember{Topics: make([]string, 1000)}
	for m, cost := range map[proto.Message]int{topic: TopicCost(topic) + PartitionsCost(topic), offsets: Cost(offsets), member: Cost(member)} {
		var before, after runtime.MemStats
		proto.Clone(m) // the first use builds tables
		runtime.ReadMemStats(&before)
		proto.Clone(m)
		runtime.ReadMemStats(&after)
		if used := int(after.TotalAlloc - before.TotalAlloc); used > cost {
			t.Errorf("%T takes %d bytes, and costs %d", m, used, cost)
		}
	}
}
