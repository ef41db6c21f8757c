package effects

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/prng"
)

// The rules of this file are those of "The intended size" in docs/guides/operations.md.

const sizeSetting = "cluster.size"

func sizeOf(s *meta.State) int {
	size, _ := strconv.Atoi(settingsOf(s, 0)[sizeSetting])
	return max(size, 1)
}

// members counts the nodes that are not being removed.
func (c *catalog) members() (count int) {
	for _, n := range c.nodes { //detvet:allow maporder a count has no order
		if !n.removing {
			count++
		}
	}
	return count
}

// sharesAddress reports whether another member has a node's address.
func (c *catalog) sharesAddress(n *node) bool {
	return slices.ContainsFunc(slices.Sorted(maps.Keys(c.nodes)), func(id api.NodeID) bool {
		other := c.nodes[id]
		return other != n && !other.removing && other.address == n.address
	})
}

// expectGrowth is for a new topic that a larger cluster would have given three replicas, and that has got fewer.
func (s *metaStep) expectGrowth(t *topic, got int) {
	if full := min(sizeOf(s.before), defaultFactor); got < full {
		t.regrow = full
	}
}

// resizing returns the change of settings that a request makes or implies, or nil. It is called before the request's
// effect is in s.want.
func (s *metaStep) resizing(q *api.Request) *api.AlterSettingsRequest {
	n, size := s.want.nodes[api.NodeID(q.GetRemoveNode().GetNode())], sizeOf(s.before)
	if n != nil && !n.removing && s.want.members() == size && !s.want.sharesAddress(n) {
		return &api.AlterSettingsRequest{Set: []*api.TopicConfig{{Name: sizeSetting, Value: fmt.Sprint(size - 1)}}}
	}
	return q.GetAlterSettings()
}

// followSize lets topics stop waiting for the nodes that a smaller size gives up. checkSettings judges the size itself.
func (s *metaStep) followSize() {
	if size := sizeOf(s.after); size < sizeOf(s.before) {
		for _, t := range s.before.Topics() {
			if want := s.want.topics[t.Name]; want != nil {
				want.regrow = min(want.regrow, max(size, s.want.members()))
			}
		}
	}
}

// drawSizes draws commands for a cluster that has a size: it lacks nodes for a new topic, and is then shrunk.
func drawSizes(state *meta.State, node uint64, random *prng.Stream) []api.RequestBody {
	if sizeOf(state) == 1 {
		return nil
	}
	resize := func(size int) api.RequestBody {
		return &api.AlterSettingsRequest{Set: []*api.TopicConfig{{Name: sizeSetting, Value: fmt.Sprint(size)}}}
	}
	nodes := len(state.Nodes())
	// Only a node without replicas can be removed, so one joins for that. It may take the address of a member.
	address := oneOf(random, "late:1", "late:1", "late:1", state.Nodes()[0].Address)
	return []api.RequestBody{
		&api.AlterSettingsRequest{Unset: []string{factorSetting}},
		resize(nodes + oneOf(random, 0, 0, 1)),
		&api.DrainNodeRequest{Node: node},
		&api.CreateTopicRequest{Name: "early", Partitions: 2, ReplicationFactor: oneOf[int32](random, 0, 0, 1, 2), Spare: random.Chance(1, 2)},
		&api.JoinRequest{Token: []byte("a node that is late"), Address: address, Level: uint64(state.Level())},
		resize(catalogOf(state).members() + oneOf(random, 0, 1, 1, 1, 2)),
		&api.RemoveNodeRequest{Node: uint64(state.LastNode() + 1)},
		resize(oneOf(random, 1, 2, nodes)),
	}
}
