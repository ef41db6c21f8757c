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
	answers map[string]*api.MetadataResponse
}

// hintLeader calls found if the node knows a partition's leader, and the client can reach it.
func (x *exchange) hintLeader(topic *api.TopicRef, partition int32, found func(leader, epoch int32)) {
	h, name := &x.hints, topic.Name
	if h.answers == nil {
		h.waiting, h.answers = make(map[string][]func()), make(map[string]*api.MetadataResponse)
	}
	hint := func() { h.add(h.answers[name], partition, found) }
	if _, answered := h.answers[name]; answered {
		hint()
	} else if h.waiting[name] = append(h.waiting[name], hint); len(h.waiting[name]) == 1 {
		x.ask(&api.MetadataRequest{Topics: []*api.TopicRef{topic}}, func(r *api.Response) {
			h.answers[name] = r.GetMetadata()
			for _, hint := range h.waiting[name] {
				hint()
			}
		})
	}
}

func (h *leaderHints) add(m *api.MetadataResponse, partition int32, found func(leader, epoch int32)) {
	if len(m.GetTopics()) == 0 || partition < 0 || int(partition) >= len(m.Topics[0].Partitions) {
		return
	}
	p := m.Topics[0].Partitions[partition]
	i := slices.IndexFunc(m.Nodes, func(n *api.NodeInfo) bool { return n.Id == p.Leader && !n.Down })
	if i < 0 || p.LeaderInDoubt {
		return
	}
	if !slices.ContainsFunc(h.nodes, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == int32(p.Leader) }) {
		h.nodes = append(h.nodes, brokerOf(m.Nodes[i]))
	}
	found(int32(p.Leader), int32(p.LeaderTerm))
}
