package kafka

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
)

// offsetsTopic is the name by which Kafka's clients know api.GroupsTopic.
const offsetsTopic = api.OffsetsTopic

// topicRef returns the reference to a topic that a client names.
func topicRef(name string) *api.TopicRef {
	if name == offsetsTopic {
		name = api.GroupsTopic
	}
	return &api.TopicRef{Name: name}
}

// topicName returns the name that clients see. It is the inverse of topicRef.
func topicName(name string) string {
	if name == api.GroupsTopic {
		return offsetsTopic
	}
	return name
}

// topicUUID returns Kafka's id of a topic: the cluster's lineage, then the topic's id. Call it
// only after a successful answer of the node, because that names the cluster.
func (x *exchange) topicUUID(id uint64) (uuid [16]byte) {
	// The first bit is 0, so that the UUID in base64 never begins with a dash, as if it were a flag.
	order.PutUint64(uuid[:], meta.Lineage(x.conn.cluster)>>1)
	order.PutUint64(uuid[8:], id)
	return uuid
}

// topicID is the inverse of topicUUID. It does not check the cluster.
func topicID(uuid [16]byte) uint64 { return order.Uint64(uuid[8:]) }

// topicPartition names a partition as a client does.
type topicPartition struct {
	topic     string
	partition int32
}

// view is the cluster's metadata, as far as a request has asked for it.
type view struct {
	*api.MetadataResponse
	// byName has Topics, by the names that clients see. failed has the other topics that were asked for.
	byName map[string]*api.TopicInfo
	failed map[string]*api.Error
	byUUID map[[16]byte]*api.TopicInfo
	up     map[uint64]bool
	// partitions has the number of partitions of Topics, by their ids.
	partitions map[uint64]int
}

// topic returns a topic, or the reason why the view lacks it.
func (v *view) topic(name string) (*api.TopicInfo, *api.Error) {
	if t, e := v.byName[name], v.failed[name]; t != nil || e != nil {
		return t, e
	}
	// An answer may have this message for each partition, so the quote must stay short although escapes lengthen it.
	quoted := fmt.Sprintf("%+.249q", name)
	return nil, api.Errorf(api.Code_UNKNOWN_TOPIC_OR_PARTITION, "there is no topic %.251s; create it, or check the name", quoted)
}

// isUp reports whether clients are told of a node.
func (v *view) isUp(node uint64) bool { return v.up[node] }

// allTopics looks up the nodes, and all topics that the client may see.
func (x *exchange) allTopics(done func(*view)) {
	x.askStarted(&api.MetadataRequest{}, func(r *api.Response) { x.withView(r, done) })
}

// topics looks up the nodes and the named topics, which may be none.
func (x *exchange) topics(names []string, done func(*view)) {
	q := &api.MetadataRequest{OnlyNamed: true}
	if len(names) == 0 {
		x.askStarted(q, func(r *api.Response) { x.withView(r, done) })
		return
	}
	for _, name := range distinct(names) {
		q.Topics = append(q.Topics, topicRef(name))
	}
	x.ask(q, func(r *api.Response) {
		if r.GetError() == nil {
			x.withView(r, done)
			return
		}
		x.topics(nil, func(v *view) { x.addEach(v, q.Topics, done) })
	})
}

// addEach looks topics up one by one, because the node refuses a list as a whole.
func (x *exchange) addEach(v *view, refs []*api.TopicRef, done func(*view)) {
	left := len(refs)
	for _, ref := range refs {
		x.ask(&api.MetadataRequest{Topics: []*api.TopicRef{ref}}, func(r *api.Response) {
			found := r.GetMetadata().GetTopics()
			v.Topics, v.failed[topicName(ref.Name)] = append(v.Topics, found...), r.GetError()
			x.index(v, found)
			if left--; left == 0 {
				done(v)
			}
		})
	}
}

// withView makes a view of the node's answer. If the node cannot describe its cluster, the connection
// is closed: the protocol has no error for that, and the client then turns to another node.
func (x *exchange) withView(r *api.Response, done func(*view)) {
	m := r.GetMetadata()
	switch {
	case r.GetError().GetCode().Retriable():
		x.sendAway(r.GetError())
		return
	case r.GetError() != nil:
		x.hangUp(r.GetError())
		return
	case api.Level(m.GetLevel()) < api.KafkaLevel:
		x.sendAway(fmt.Errorf("the cluster is at level %d, and serves Kafka's protocol from level %d on; upgrade all nodes", m.GetLevel(), api.KafkaLevel))
		return
	case !m.GetCutOff():
		x.conn.leaveAt = 0
	}
	v := &view{
		MetadataResponse: m, byName: make(map[string]*api.TopicInfo), failed: make(map[string]*api.Error),
		byUUID: make(map[[16]byte]*api.TopicInfo), up: make(map[uint64]bool), partitions: make(map[uint64]int),
	}
	for _, node := range m.GetNodes() {
		v.up[node.GetId()] = !node.GetDown()
	}
	x.index(v, m.GetTopics())
	done(v)
}

func (x *exchange) index(v *view, topics []*api.TopicInfo) {
	for _, t := range topics {
		v.byName[topicName(t.GetName())], v.byUUID[x.topicUUID(t.GetId())] = t, t
		v.partitions[t.Id] = len(t.Partitions)
		if x.countsPartitions {
			t.Partitions = nil
		}
	}
}
