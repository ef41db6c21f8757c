package broker

import (
	"maps"

	"github.com/reprise-mq/reprise/broker/api"
)

// TopicView is a topic's traffic and size on this node, for monitoring.
type TopicView struct {
	Topic string
	// ProducedBytes and FetchedBytes count the record batches that clients have sent and got since the
	// node's start.
	ProducedBytes, FetchedBytes uint64
	// DiskBytes is the size of the segments of the topic's replicas.
	DiskBytes int64
	// FollowerBytes is the part of FetchedBytes that this node has served as a follower.
	FollowerBytes uint64
}

// Topics returns the topics that have a replica on this node or had traffic here, ascending by id. It
// changes nothing.
func (n *Node) Topics() []TopicView {
	sizes := make(map[api.TopicID]int64)
	for _, g := range n.local.order {
		if p := n.meta.state.PartitionOf(g.id); p != nil {
			sizes[p.Topic.ID] += g.diskBytes()
		}
	}
	var views []TopicView
	for _, t := range n.meta.state.Topics() {
		bytes, used := n.handlers.traffic.topics[t.ID]
		if size, held := sizes[t.ID]; held || used {
			views = append(views, TopicView{t.Name, bytes.produced, bytes.fetched, size, bytes.followed})
		}
	}
	return views
}

// DiskBytes returns the size of the journal and of all segments. Call it only while the node serves.
func (n *Node) DiskBytes() int64 {
	sum := n.journal.Bytes()
	for _, g := range n.local.order {
		sum += g.diskBytes()
	}
	return sum
}

// diskBytes is the size of the replica's log, and of what has arrived of a log that it copies.
func (g *group) diskBytes() int64 {
	if g.replica == nil {
		return 0
	}
	size, _ := g.replica.Copying()
	if store := g.replica.Store(); store != nil {
		size += store.Bytes()
	}
	return size
}

// traffic counts the bytes that clients produce and fetch. The counts are not kept with the replicas,
// because a topic's sum would fall when one of them moves away.
type traffic struct {
	meta   *metaGroup
	topics map[api.TopicID]topicTraffic
}

type topicTraffic struct{ produced, fetched, followed uint64 }

func (t *traffic) addProduced(ref *api.TopicRef, bytes int) {
	t.add(ref, topicTraffic{produced: uint64(bytes)})
}

func (t *traffic) addFetched(ref *api.TopicRef, bytes int, follower bool) {
	more := topicTraffic{fetched: uint64(bytes)}
	if follower {
		more.followed = more.fetched
	}
	t.add(ref, more)
}

func (t *traffic) add(ref *api.TopicRef, more topicTraffic) {
	if topic, e := t.meta.state.ResolveTopic(ref); e == nil {
		sum := t.topics[topic.ID]
		t.topics[topic.ID] = topicTraffic{sum.produced + more.produced, sum.fetched + more.fetched, sum.followed + more.followed}
	}
}

// dropDeleted forgets the topics that were deleted.
func (t *traffic) dropDeleted() {
	//detvet:allow maporder the same topics are dropped in any order
	maps.DeleteFunc(t.topics, func(id api.TopicID, _ topicTraffic) bool { return t.meta.state.TopicByID(id) == nil })
}
