package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// Recovery is the plan for one partition that has no majority.
type Recovery struct {
	Topic     string
	TopicID   uint64
	Partition int32
	// Plan names the log that is kept. If Plan.Replica is 0, none survives, and the partition becomes empty.
	Plan *RecoveryPlan
}

// RecoveryPlan says which log a partition keeps, and which nodes it gives up.
type RecoveryPlan = api.RecoveryPlan

// PlanRecovery returns a plan for each partition that has no majority, and changes nothing. Unless chosen
// is nil, only the partitions for which it returns true count. It needs cluster level 8.
//
// It asks the nodes that the cluster misses, and fails with INVALID_REQUEST if one answers. So does Recover.
func (c *Client) PlanRecovery(ctx context.Context, chosen func(topic string, p *api.PartitionInfo) bool) (plans []Recovery, err error) {
	m, err := c.Metadata(ctx)
	if err != nil {
		return nil, err
	}
	led := ledReplicas(c.describeNodes(ctx, m))
	for _, t := range m.GetTopics() {
		for _, p := range t.GetPartitions() {
			if chosen != nil && !chosen(t.GetName(), p) || hasPlainMajority(p, led[p.GetGroup()]) {
				continue
			}
			r := Recovery{Topic: t.GetName(), TopicID: t.GetId(), Partition: p.GetPartition()}
			if r.Plan, err = c.recoverPartition(ctx, r); err != nil {
				return nil, err
			}
			if r.Plan != nil {
				plans = append(plans, r)
			}
		}
	}
	if err := c.checkLost(ctx, plans); err != nil {
		return nil, err
	}
	return plans, nil
}

// checkLost asks the nodes that plans give up. The leader of the meta group cannot tell a lost node from one
// beyond a network partition, which may still acknowledge writes.
func (c *Client) checkLost(ctx context.Context, plans []Recovery) error {
	if len(plans) == 0 {
		return nil
	}
	m, err := c.Metadata(ctx)
	if err != nil {
		return err
	}
	refusals := make([]error, len(m.GetNodes()))
	var asking sync.WaitGroup
	for i, n := range m.GetNodes() {
		without := slices.DeleteFunc(slices.Clone(plans), func(r Recovery) bool { return !slices.Contains(r.Plan.GetLost(), n.GetId()) })
		if len(without) > 0 {
			asking.Go(func() { refusals[i] = c.checkLostNode(ctx, m, n, without) })
		}
	}
	asking.Wait()
	return cmp.Or(cmp.Or(refusals...), ctx.Err())
}

// checkLostNode returns an error if a node answers, unless it cannot open its replicas of the plans' partitions.
func (c *Client) checkLostNode(ctx context.Context, m *api.MetadataResponse, n *NodeInfo, plans []Recovery) error {
	if n.GetAddress() == "" {
		return plans[0].notLost(fmt.Sprintf("node %d may run: its address for this listener is unknown, so connect to the nodes' first listener", n.GetId()))
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(core.ProbeTime))
	defer cancel()
	result, err := c.do(ctx, request{
		op: "describe the node at " + n.GetAddress(),
		start: func(timeout env.Time, done func(core.Result)) {
			c.core.ProbeNode(env.Endpoint(n.GetAddress()), timeout, done)
		},
	})
	if _, mistrust := c.trouble(env.Endpoint(n.GetAddress())); result.Err != nil && (mistrust || core.IsSignOfLife(result.Err)) {
		return plans[0].notLost(fmt.Sprintf("node %d may run: %s refuses this client (%s)", n.GetId(), n.GetAddress(), result.Err.Message))
	}
	node := result.Response.GetDescribeNode()
	if err != nil || node.GetNodeId() != n.GetId() || node.GetClusterId() != m.GetClusterId() {
		return nil
	}
	for _, r := range plans {
		if !slices.Contains(node.GetUnopened(), r.groupIn(m)) {
			return r.notLost(fmt.Sprintf("node %d is not lost: it answers at %s", n.GetId(), n.GetAddress()))
		}
	}
	return nil
}

func (r Recovery) notLost(sign string) error {
	return &Error{
		Op: fmt.Sprintf("recover %s/%d", r.Topic, r.Partition), Code: api.Code_INVALID_REQUEST, Definite: true,
		Message: "nothing was changed, because " + sign + "; let it rejoin the others, or stop it to give its replica up; see cluster status",
	}
}

// groupIn returns the partition's raft group, or 0 if it is gone.
func (r Recovery) groupIn(m *api.MetadataResponse) uint64 {
	for _, t := range m.GetTopics() {
		if t.GetName() == r.Topic && r.Partition >= 0 && int(r.Partition) < len(t.GetPartitions()) {
			return t.GetPartitions()[r.Partition].GetGroup()
		}
	}
	return 0
}

// ledReplicas returns the ids of the replicas that know a leader, by raft group.
func ledReplicas(nodes []*api.DescribeNodeResponse) map[uint64][]uint64 {
	led := make(map[uint64][]uint64)
	for _, node := range nodes {
		for _, g := range node.GetGroups() {
			if g.GetLeaderReplica() != 0 {
				led[g.GetGroup()] = append(led[g.GetGroup()], g.GetReplica())
			}
		}
	}
	return led
}

// hasPlainMajority reports whether a partition's replicas are at rest, and most of them are led. It saves
// a request for each healthy partition; the cluster judges the others.
func hasPlainMajority(p *api.PartitionInfo, led []uint64) bool {
	present := 0
	for _, r := range p.GetReplicas() {
		if r.GetAdding() || r.GetRemoving() {
			return false
		}
		if slices.Contains(led, r.GetReplica()) {
			present++
		}
	}
	return present > len(p.GetReplicas())/2
}

// Recover carries out plans, and returns when no recovery is under way. What only the lost replicas
// have is lost for good, even if it was acknowledged. A plan is refused if its partition has a majority
// again or a better log, or misses a node that the plan does not give up. If ctx ends first, the recoveries
// that have begun continue.
func (c *Client) Recover(ctx context.Context, plans []Recovery) error {
	if err := c.checkLost(ctx, plans); err != nil {
		return err
	}
	for _, r := range plans {
		if r.Plan == nil {
			return fmt.Errorf("recover %s/%d: there is no plan; get one from PlanRecovery", r.Topic, r.Partition)
		}
		if _, err := c.recoverPartition(ctx, r); err != nil {
			return err
		}
	}
	return c.moveReplicas(ctx, nil, func(m *api.MetadataResponse) (s moveStep, _ error) {
		for _, t := range m.GetTopics() {
			if i := slices.IndexFunc(t.GetPartitions(), (*api.PartitionInfo).GetRecovering); i >= 0 {
				s.left++
				s.state = fmt.Sprintf("the recovery of %s/%d goes on; it needs its own node, and a leader in each partition of %s", t.GetName(), i, api.GroupsTopic)
			}
		}
		return s, nil
	})
}

func (c *Client) recoverPartition(ctx context.Context, r Recovery) (*api.RecoveryPlan, error) {
	result, err := c.do(ctx, request{
		op: fmt.Sprintf("recover %s/%d", r.Topic, r.Partition),
		start: func(timeout env.Time, done func(core.Result)) {
			c.core.RecoverPartition(&api.TopicRef{Name: r.Topic, Id: r.TopicID}, api.Partition(r.Partition), r.Plan, timeout, done)
		},
	})
	return result.Response.GetRecoverPartition().GetPlan(), err
}
