package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
)

// Drain configures how a node's replicas move to other nodes. If a field is zero, the default in
// parentheses applies.
type Drain struct {
	// To are the nodes that may receive replicas (default: all other nodes that answer).
	To []uint64
	// Parallel is how many replicas move at the same time (default 2). Each move copies the whole
	// log.
	Parallel int
	// Progress, if set, is called with the number of replicas left, whenever it changes.
	Progress func(left int)
}

// Move is the move of a replica from one node to another.
type Move = core.Move

// drainPause is the time between two checks of the moving replicas.
const drainPause = 50 * time.Millisecond

// PlanDrain returns where a node's replicas would go. Each goes to the node with the fewest
// replicas among those that lack the partition. A move to the node that is under way is cancelled.
// Other partitions whose replicas are changing are left out. An error names the partitions that no node can take.
func (c *Client) PlanDrain(ctx context.Context, node uint64, d Drain) ([]Move, error) {
	m, err := c.Metadata(ctx)
	if err != nil {
		return nil, err
	}
	return c.planDrain(ctx, m, node, d)
}

// answerTime is how long a node may take to answer before planDrain leaves it out.
const answerTime = 2 * time.Second

// planDrain plans moves to the nodes in d.To. If d.To is empty, it uses only the nodes that answer.
// A dead node often has the fewest replicas and would be chosen first, but a move to it never ends.
func (c *Client) planDrain(ctx context.Context, m *api.MetadataResponse, node uint64, d Drain) ([]Move, error) {
	moves, err := core.PlanDrain(m, node, d.To)
	if err != nil || len(moves) == 0 || len(d.To) > 0 {
		return moves, err
	}
	var there, silent []uint64
	for _, n := range m.GetNodes() {
		switch {
		case n.GetId() == node:
		case c.answers(ctx, n.GetAddress()):
			there = append(there, n.GetId())
		default:
			silent = append(silent, n.GetId())
		}
	}
	if len(there) == 0 {
		return nil, fmt.Errorf("drain node %d: no other node answers; see cluster status", node)
	}
	moves, err = core.PlanDrain(m, node, there)
	if err != nil && len(silent) > 0 {
		err = fmt.Errorf("%w (nodes %v do not answer, and get nothing unless they are named)", err, silent)
	}
	return moves, err
}

// answers reports whether the node at an address answers.
func (c *Client) answers(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	_, err := c.DescribeNode(ctx, address)
	return err == nil || errors.Is(err, ErrClusterAuthorization)
}

// Drain moves every replica of a node, dead or alive, to other nodes, and returns when none is
// left. If ctx ends first, moves that have begun continue. Call Drain again to move the rest.
func (c *Client) Drain(ctx context.Context, node uint64, d Drain) error {
	for before := -1; ; {
		m, err := c.Metadata(ctx)
		if err != nil {
			return err
		}
		moves, err := core.PlanDrain(m, node, d.To)
		if err != nil {
			return err
		}
		left := core.CountReplicas(m, node)
		if left != before && d.Progress != nil {
			d.Progress(left)
		}
		if before = left; left == 0 {
			return nil
		}
		onTheirWay := left - len(moves)
		begin := min(len(moves), max(cmp.Or(d.Parallel, 2)-onTheirWay, 0))
		if begin > 0 {
			if moves, err = c.planDrain(ctx, m, node, d); err != nil {
				return err
			}
		}
		for _, move := range moves[:min(begin, len(moves))] {
			if err := c.MoveReplica(ctx, move.Topic, move.Partition, move.From, move.To); err != nil {
				return err
			}
		}
		select {
		case <-time.After(drainPause):
		case <-ctx.Done():
			return fmt.Errorf("drain node %d: %d replicas are left, %d of them on their way%s: %w", node, left, onTheirWay, core.Moving(m, node), ctx.Err())
		}
	}
}
