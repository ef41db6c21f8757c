package client

import (
	"context"
	"strconv"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// SettingsChange is a change of the cluster's settings. Settings that it does not name keep their values.
type SettingsChange struct {
	// Set holds new values by name, such as log.retention.ms.
	Set map[string]string
	// Unset names the settings that return to their defaults.
	Unset []string
	// Node is 0, or the node that gets values of its own. Only some settings allow that.
	Node uint64
	// ValidateOnly checks the change without making it.
	ValidateOnly bool
}

// AlterSettings changes settings of the cluster, all or none. A default of a topic config also reaches
// the existing topics that do not set the config, so a shorter retention deletes their records.
// An unknown name or an invalid value is refused with INVALID_CONFIG.
func (c *Client) AlterSettings(ctx context.Context, change SettingsChange) error {
	q := &api.AlterSettingsRequest{Node: change.Node, Set: configs(change.Set), Unset: change.Unset, ValidateOnly: change.ValidateOnly}
	_, err := c.do(ctx, request{
		op:    "change the cluster's settings",
		start: func(timeout env.Time, done func(core.Result)) { c.core.AlterSettings(q, timeout, done) },
	})
	return err
}

// Settings lists every setting of the cluster, then the nodes' own values.
func (c *Client) Settings(ctx context.Context) ([]*api.Setting, error) {
	r, err := c.do(ctx, request{
		op:    "list the cluster's settings",
		start: func(timeout env.Time, done func(core.Result)) { c.core.DescribeSettings(timeout, done) },
	})
	return r.Response.GetDescribeSettings().GetSettings(), err
}

// DefaultPartitions returns the setting num.partitions. Unlike Settings, it needs no permission.
func (c *Client) DefaultPartitions(ctx context.Context) (int32, error) {
	q := &api.MetadataRequest{Linearizable: true, OnlyNamed: true}
	r, err := c.do(ctx, request{
		op:    "look up the default number of partitions",
		start: func(timeout env.Time, done func(core.Result)) { c.core.Metadata(q, timeout, done) },
	})
	for _, s := range r.Response.GetMetadata().GetSettings() {
		if s.GetName() == "num.partitions" {
			n, err := strconv.ParseInt(s.GetValue(), 10, 32)
			return int32(n), err
		}
	}
	return 1, err
}
