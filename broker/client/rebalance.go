package client

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
)

// ReplicaRebalance configures how replicas are spread over racks and nodes.
type ReplicaRebalance struct {
	// Exclude lists nodes that neither get nor lose replicas, in addition to the drained ones. All
	// other nodes must answer.
	Exclude []uint64
	// Parallel is how many replicas move at the same time (default: as many as have 128 MiB of logs
	// together, from 2 to 128). Each move copies the whole log.
	Parallel int
	// Progress, if set, is called with the number of moves left, whenever it changes.
	Progress func(left int)
}

// PlanRebalance returns the moves that Rebalance would begin.
func (c *Client) PlanRebalance(ctx context.Context, r ReplicaRebalance) ([]Move, error) {
	m, err := c.Metadata(ctx)
	if err != nil {
		return nil, err
	}
	if m, err = c.probeNodes(ctx, m, func(*NodeInfo) bool { return true }); err != nil {
		return nil, err
	}
	var disks diskSurvey
	disks.refresh(ctx, c, m)
	return (&core.Rebalancer{Exclude: r.Exclude, Full: disks.full}).Plan(m)
}

// Rebalance spreads each partition over the racks, and evens out the nodes' numbers of replicas, in all
// and of each topic, as far as racks allow.
//
// It returns when all moves are complete. If ctx ends first, or a node fails or has no
// space for its share, moves that have begun continue. Call Rebalance again to do the rest.
func (c *Client) Rebalance(ctx context.Context, r ReplicaRebalance) error {
	if r.Parallel < 0 {
		return fmt.Errorf("rebalance: Parallel is %d; at least 1 replica moves at a time", r.Parallel)
	}
	steps, first := core.Rebalancer{Exclude: r.Exclude, Parallel: r.Parallel}, true
	var disks diskSurvey
	return c.moveReplicas(ctx, r.Progress, func(m *api.MetadataResponse) (s moveStep, err error) {
		m, err = c.probeNodes(ctx, m, func(n *NodeInfo) bool {
			return first || n.GetDown() && !n.GetDraining() && !slices.Contains(r.Exclude, n.GetId())
		})
		if first = false; err != nil {
			return s, err
		}
		disks.refresh(ctx, c, m)
		steps.Full, steps.Sizes = disks.full, disks.sizes
		s.begin, s.left, err = steps.Next(m)
		s.state = fmt.Sprintf("rebalance: %d moves are left; those under way go on", s.left)
		return s, err
	})
}

// diskSurvey is what the nodes have lately said of their disks.
type diskSurvey struct {
	taken time.Time
	// full has the nodes that are low on disk space.
	full  []uint64
	sizes core.LogSizes
}

// surveyPause is the time between two surveys during a drain or a rebalance.
const surveyPause = 5 * time.Second

func (s *diskSurvey) refresh(ctx context.Context, c *Client, m *api.MetadataResponse) {
	if time.Since(s.taken) < surveyPause {
		return
	}
	nodes := c.describeNodes(ctx, m)
	*s = diskSurvey{taken: time.Now(), sizes: core.SizesOf(nodes)}
	for _, node := range nodes {
		if node.GetLowSpace() {
			s.full = append(s.full, node.GetNodeId())
		}
	}
}

// describeNodes asks all nodes at once. Those that are down or do not answer are nil in the result.
func (c *Client) describeNodes(ctx context.Context, m *api.MetadataResponse) []*api.DescribeNodeResponse {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	nodes := make([]*api.DescribeNodeResponse, len(m.GetNodes()))
	var probes sync.WaitGroup
	for i, n := range m.GetNodes() {
		if !n.GetDown() {
			probes.Go(func() { nodes[i], _ = c.DescribeNode(ctx, n.GetAddress()) })
		}
	}
	probes.Wait()
	return nodes
}

// probeNodes returns the topics and nodes of m. The chosen nodes are down if they do not answer
// now. The cluster itself takes some seconds to notice.
func (c *Client) probeNodes(ctx context.Context, m *api.MetadataResponse, chosen func(*NodeInfo) bool) (*api.MetadataResponse, error) {
	probed := &api.MetadataResponse{Topics: m.GetTopics()}
	var probes sync.WaitGroup
	for _, n := range m.GetNodes() {
		if chosen(n) {
			n = proto.CloneOf(n)
			probes.Go(func() { n.Down = !c.answers(ctx, n.GetAddress()) })
		}
		probed.Nodes = append(probed.Nodes, n)
	}
	probes.Wait()
	return probed, ctx.Err()
}
