package client

import (
	"context"
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// GroupChange is a change of a group's configs. Configs that it does not name keep their values.
type GroupChange struct {
	// Set holds new values by name, such as consumer.session.timeout.ms.
	Set map[string]string
	// Unset names the configs that return to their defaults.
	Unset []string
	// ValidateOnly checks the change without making it.
	ValidateOnly bool
}

// AlterGroupConfigs changes configs of a group, all or none. The group need not exist. The configs apply to
// Kafka's clients. An unknown name or an invalid value is refused with INVALID_CONFIG.
func (c *Client) AlterGroupConfigs(ctx context.Context, group string, change GroupChange) error {
	q := &api.AlterGroupConfigsRequest{Group: group, Set: configs(change.Set), Unset: change.Unset, ValidateOnly: change.ValidateOnly}
	_, err := c.do(ctx, request{
		op:    fmt.Sprintf("change the configs of group %q", group),
		start: func(timeout env.Time, done func(core.Result)) { c.core.AlterGroupConfigs(q, timeout, done) },
	})
	return err
}

// GroupConfigs lists the configs that a group sets, and the defaults of all configs. With an empty name it lists
// every group that sets any.
func (c *Client) GroupConfigs(ctx context.Context, group string) (groups []*api.GroupConfigs, defaults []*api.TopicConfig, err error) {
	r, err := c.do(ctx, request{
		op:    "list group configs",
		start: func(timeout env.Time, done func(core.Result)) { c.core.DescribeGroupConfigs(group, timeout, done) },
	})
	out := r.Response.GetDescribeGroupConfigs()
	return out.GetGroups(), out.GetDefaults(), err
}
