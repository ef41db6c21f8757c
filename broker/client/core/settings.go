package core

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// AlterSettings sets and unsets settings of the cluster.
func (c *Client) AlterSettings(request *api.AlterSettingsRequest, timeout env.Time, done func(Result)) {
	c.start(&operation{request: api.NewRequest(request), effect: repeatable, target: targetMeta, done: done}, timeout)
}

// DescribeSettings asks for all settings of the cluster. The answer is in Response.
func (c *Client) DescribeSettings(timeout env.Time, done func(Result)) {
	c.start(&operation{request: api.NewRequest(&api.DescribeSettingsRequest{}), effect: readOnly, done: done}, timeout)
}

// AlterGroupConfigs sets and unsets configs of a group.
func (c *Client) AlterGroupConfigs(request *api.AlterGroupConfigsRequest, timeout env.Time, done func(Result)) {
	c.start(&operation{request: api.NewRequest(request), effect: repeatable, target: targetMeta, done: done}, timeout)
}

// DescribeGroupConfigs asks for the configs of a group, or with "" of all groups. The answer is in Response.
func (c *Client) DescribeGroupConfigs(group string, timeout env.Time, done func(Result)) {
	c.start(&operation{request: api.NewRequest(&api.DescribeGroupConfigsRequest{Group: group}), effect: readOnly, done: done}, timeout)
}
