package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// The first versions whose refusals name the leader.
const produceHintsFrom, fetchHintsFrom = 10, 16

// leaderHints finds the leaders that an answer names in its refusals (KIP-951). They come from the node's
// metadata, so a hint says what a Metadata request on the same listener would.
type leaderHints struct {
	// nodes has each leader that was named.
	nodes []kmsg.MetadataResponseBroker
	// waiting has the callbacks that wait for a topic's metadata, by topic name.
	waiting map[string][]func()
	// answers caches that metadata, so that each topic is looked up only once.
	answers map[string]*topicLeaders
}

// topicLeaders is the part of a topic's metadata that hints need. The whole would take megabytes for a large topic,
// and produces and fetches are not charged for it.
type topicLeaders struct {
	nodes []*api.NodeInfo
	// partitions has a leader of 0 where that is unknown or in doubt.
	partitions []struct{ leader, epoch int32 }
}

func leadersOf(m *api.MetadataResponse) *topicLeaders {
	t := &topicLeaders{nodes: m.GetNodes()}
	if len(m.GetTopics()) == 0 {
		return t
	}
	t.partitions = make([]struct{ leader, epoch int32 }, len(m.Topics[0].Partitions))
	for i, p := range m.Topics[0].Partitions {
		if !p.LeaderInDoubt {
			t.partitions[i].leader = int32(p.Leader)
			t.partitions[i].epoch = int32(p.LeaderTerm)
		}
	}
	return t
}

// hintLeader calls found if the node knows a partition's leader, and the client can reach it.
func (x *exchange) hintLeader(topic *api.TopicRef, partition int32, found func(leader, epoch int32)) {
	h, name := &x.hints, topic.Name
	if h.answers == nil {
		h.waiting, h.answers = make(map[string][]func()), make(map[string]*topicLeaders)
	}
	hint := func() { h.add(h.answers[name], partition, found) }
	if _, answered := h.answers[name]; answered {
		hint()
	} else if h.waiting[name] = append(h.waiting[name], hint); len(h.waiting[name]) == 1 {
		x.ask(&api.MetadataRequest{Topics: []*api.TopicRef{topic}}, func(r *api.Response) {
			h.answers[name] = leadersOf(r.GetMetadata())
			for _, hint := range h.waiting[name] {
				hint()
			}
		})
	}
}

func (h *leaderHints) add(t *topicLeaders, partition int32, found func(leader, epoch int32)) {
	if partition < 0 || int(partition) >= len(t.partitions) {
		return
	}
	p := t.partitions[partition]
	i := slices.IndexFunc(t.nodes, func(n *api.NodeInfo) bool { return int32(n.Id) == p.leader && !n.Down })
	if i < 0 {
		return
	}
	leader := brokerID(t.nodes[i])
	if !slices.ContainsFunc(h.nodes, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == leader }) {
		h.nodes = append(h.nodes, brokerOf(t.nodes[i]))
	}
	found(leader, p.epoch)
}
