package client

import (
	"context"
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// Errors of consumer groups.
var (
	// ErrUnknownGroup: there is no such group. ListGroups returns those that exist.
	ErrUnknownGroup error = &Error{Code: api.Code_UNKNOWN_GROUP}
	// ErrGroupNotEmpty: the group has members; stop them first.
	ErrGroupNotEmpty error = &Error{Code: api.Code_GROUP_NOT_EMPTY}
)

// ListGroups returns the consumer groups, sorted by name. It asks the coordinators one after the
// other, so the list is not an atomic snapshot.
func (c *Client) ListGroups(ctx context.Context) ([]*api.GroupSummary, error) {
	r, err := c.do(ctx, request{
		op:    "list the groups",
		start: func(timeout env.Time, done func(core.Result)) { c.core.ListGroups(timeout, done) },
	})
	return r.Response.GetListGroups().GetGroups(), err
}

// DescribeGroup returns a group's members, the partitions that each owns, and the committed
// offsets.
func (c *Client) DescribeGroup(ctx context.Context, group string) (*api.DescribeGroupResponse, error) {
	r, err := c.do(ctx, request{
		op:    fmt.Sprintf("describe group %q", group),
		start: func(timeout env.Time, done func(core.Result)) { c.core.DescribeGroup(group, timeout, done) },
	})
	return r.Response.GetDescribeGroup(), err
}

// DeleteGroup deletes a group and its committed offsets. The group must have no members.
func (c *Client) DeleteGroup(ctx context.Context, group string) error {
	_, err := c.do(ctx, request{
		op:    fmt.Sprintf("delete group %q", group),
		start: func(timeout env.Time, done func(core.Result)) { c.core.DeleteGroup(group, timeout, done) },
	})
	return err
}

// ResetOffsets sets the committed offsets of a group that has no members. The offset -1 deletes a
// committed offset. Partitions are named by their topic's id.
func (c *Client) ResetOffsets(ctx context.Context, group string, offsets []*api.GroupOffset) error {
	_, err := c.do(ctx, request{
		op:    fmt.Sprintf("reset offsets of group %q", group),
		start: func(timeout env.Time, done func(core.Result)) { c.core.ResetOffsets(group, offsets, timeout, done) },
	})
	return err
}

// FetchOffsets returns the committed offsets of a group in the given partitions, or in all if none
// are given. The offset -1 means that a partition has no committed offset.
func (c *Client) FetchOffsets(ctx context.Context, group string, partitions ...*api.GroupPartition) ([]*api.GroupOffset, error) {
	r, err := c.do(ctx, request{
		op: fmt.Sprintf("fetch offsets of group %q", group),
		start: func(timeout env.Time, done func(core.Result)) {
			c.core.FetchOffsets(group, partitions, timeout, c.config.History.fetchingOffsets(group, partitions, done))
		},
	})
	return r.Response.GetFetchOffsets().GetOffsets(), err
}
