package kafkaclient

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// This file has what current clients add to produces and fetches: topic ids (KIP-516), and leader hints
// (KIP-951). The rest of the package knows topics by name in every version.

// idsFrom has the first version with topic ids.
var idsFrom = map[kmsg.Key]int16{kmsg.Metadata: 10, kmsg.Produce: 13, kmsg.Fetch: 13}

// narrow returns the part of a range of versions that fits the client's way to name topics.
func (p *process) narrow(key kmsg.Key, low, high int16) (int16, int16) {
	switch first, has := idsFrom[key]; {
	case has && p.usesIDs && high >= first:
		return max(low, first), high
	case has && key != kmsg.Metadata:
		return low, min(high, first-1)
	}
	return low, high
}

// addIDs gives the topics of a request their ids. The client has learned them with the leaders.
func (p *process) addIDs(request kmsg.Request) {
	switch q := request.(type) {
	case *kmsg.ProduceRequest:
		for i, t := range q.Topics {
			q.Topics[i].TopicID = p.idOf[t.Topic]
		}
	case *kmsg.FetchRequest:
		for i, t := range q.Topics {
			q.Topics[i].TopicID = p.idOf[t.Topic]
		}
		for i, t := range q.ForgottenTopics {
			q.ForgottenTopics[i].TopicID = p.idOf[t.Topic]
		}
	}
}

// addNames gives the topics of an answer their names, if it has only ids.
func (p *process) addNames(answer kmsg.Response) {
	if answer.GetVersion() < idsFrom[kmsg.Key(answer.Key())] {
		return
	}
	switch a := answer.(type) {
	case *kmsg.ProduceResponse:
		for i, t := range a.Topics {
			a.Topics[i].Topic = p.nameOf[t.TopicID]
		}
	case *kmsg.FetchResponse:
		for i, t := range a.Topics {
			a.Topics[i].Topic = p.nameOf[t.TopicID]
		}
	}
}

// hint is the leader that a refusal names.
type hint struct {
	partition   place
	node, epoch int32
}

// followHint judges a hint, and takes it in place of new metadata if it is newer than the leader that was asked.
func (r *router) followHint(c *conn, h hint, asked leader, nodes []kmsg.MetadataResponseBroker) {
	i := slices.IndexFunc(nodes, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == h.node })
	switch led := r.Run.Oracle.LeaderIn(r.Run.GroupOf(h.partition), api.Term(h.epoch)); {
	case i < 0:
		c.reject("names node %d as the leader of %v, but not its address", h.node, h.partition)
	case led != 0 && int32(led) != h.node && !r.Run.Plan.Unrestricted:
		c.reject("names node %d as the leader of %v in the epoch %d, in which node %d has led", h.node, h.partition, h.epoch, led)
	case asked.epoch > 0 && h.epoch > asked.epoch:
		r.leaders[h.partition] = leader{address(nodes[i].Host, nodes[i].Port), h.epoch}
	}
}

func brokerOf[B kmsg.ProduceResponseBroker | kmsg.FetchResponseBroker](b B) kmsg.MetadataResponseBroker {
	return kmsg.MetadataResponseBroker(b)
}
