package client

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// ExportUsers is DescribeUsers with the stored credentials, for a backup. Anybody but a super user gets
// ErrClusterAuthorization.
func (c *Client) ExportUsers(ctx context.Context) ([]*api.UserInfo, error) {
	const op = "read the users' credentials"
	r, err := c.do(ctx, request{
		op:    op,
		start: func(timeout env.Time, done func(core.Result)) { c.core.ExportUsers(timeout, done) },
	})
	users := r.Response.GetDescribeUsers().GetUsers()
	if len(users) > 0 && users[0].Credential == nil && users[0].CredentialSha512 == nil {
		return nil, &Error{Op: op, Code: api.Code_INVALID_REQUEST, Definite: true, Message: "a node's release is too old for that; upgrade all nodes"}
	}
	return users, err
}

// ImportAccess adds what DescribeAcls and ExportUsers have returned. Pass only users that do not exist
// yet. After an error a part may have been added, but nobody has more rights than with all of it.
func (c *Client) ImportAccess(ctx context.Context, users []*api.UserInfo, acls []*api.Acl) error {
	var denying, allowing []*api.Acl
	for _, a := range acls {
		if a.GetPermission() == api.Acl_DENY {
			denying = append(denying, a)
		} else {
			allowing = append(allowing, a)
		}
	}
	for some := range slices.Chunk(append(denying, allowing...), access.MaxAtOnce) {
		if _, err := c.do(ctx, request{
			op:    fmt.Sprintf("add %d ACLs", len(some)),
			start: func(timeout env.Time, done func(core.Result)) { c.core.ImportAcls(some, timeout, done) },
		}); err != nil {
			return err
		}
	}
	decoy := make([]byte, access.KeyBytes)
	_, _ = rand.Read(decoy) // never fails
	for _, u := range users {
		if _, err := c.do(ctx, request{
			op:    fmt.Sprintf("create user %+q", u.GetName()),
			start: func(timeout env.Time, done func(core.Result)) { c.core.ImportUser(u, decoy, timeout, done) },
		}); err != nil {
			return err
		}
	}
	return nil
}

// ImportOffsets commits offsets for a group without members. Unlike ResetOffsets, it creates the group if
// there is none.
func (c *Client) ImportOffsets(ctx context.Context, group string, offsets []*api.GroupOffset) error {
	_, err := c.do(ctx, request{
		op: fmt.Sprintf("commit offsets of group %q", group),
		start: func(timeout env.Time, done func(core.Result)) {
			c.core.CommitOffsets(&api.CommitOffsetsRequest{Group: group, Offsets: offsets}, timeout, done)
		},
	})
	return err
}

// ExportShare returns the whole progress of a share group in a partition, or nil if the group has not begun
// there. It needs a super user. What Bounds says of p applies here too.
func (c *Client) ExportShare(ctx context.Context, p TopicPartition, group string) (*api.ShareInfo, error) {
	r, err := c.do(ctx, request{
		op:    fmt.Sprintf("read the progress of share group %q in %s/%d", group, p.Topic, p.Partition),
		start: func(timeout env.Time, done func(core.Result)) { c.core.ExportShare(p, group, timeout, done) },
	})
	if shares := r.Response.GetDescribeShares().GetShares(); len(shares) > 0 {
		return shares[0], err
	}
	return nil, err
}

// ImportShare writes what ExportShare has returned, without its locks. It needs a super user. First set the
// start offset with ResetShares, which is all that a share without ranges needs. The error is ErrGroupNotEmpty
// if the group holds records of the partition, or has finished one that s has not. s must not change afterwards.
func (c *Client) ImportShare(ctx context.Context, p TopicPartition, s *api.ShareInfo) error {
	_, err := c.do(ctx, request{
		op:    fmt.Sprintf("restore the progress of share group %q in %s/%d", s.GetGroup(), p.Topic, p.Partition),
		start: func(timeout env.Time, done func(core.Result)) { c.core.ImportShare(p, s, timeout, done) },
	})
	return err
}

// RestoreRecords begins to append records at given offsets, as `reprise restore` does. It needs a super
// user. Several ranges of a partition may be under way at a time. q must not change afterwards.
func (c *Client) RestoreRecords(ctx context.Context, q *api.RestoreRecordsRequest) (wait func() (*api.RestoreRecordsResponse, error)) {
	p, err := c.begin(ctx, request{
		op:    fmt.Sprintf("restore %s/%d", q.GetTopic().GetName(), q.GetPartition()),
		start: func(timeout env.Time, done func(core.Result)) { c.core.RestoreRecords(q, timeout, done) },
	})
	return func() (*api.RestoreRecordsResponse, error) {
		if err != nil {
			return nil, err
		}
		r, err := p.wait(ctx)
		return r.Response.GetRestoreRecords(), err
	}
}
