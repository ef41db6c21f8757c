package core

import (
	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// PutUser creates a user, or changes a user's password.
func (c *Client) PutUser(request *api.PutUserRequest, timeout env.Time, done func(Result)) {
	o := &operation{
		request: api.NewRequest(request),
		effect:  repeatable, target: targetMeta, done: done,
	}
	if request.Create {
		o.effect = notRepeatable
	}
	c.startChecked(access.CheckUserName(request.Name), o, timeout)
}

// DeleteUser deletes a user.
func (c *Client) DeleteUser(name string, timeout env.Time, done func(Result)) {
	c.startChecked(access.CheckUserName(name), &operation{
		request: api.NewRequest(&api.DeleteUserRequest{Name: name}),
		effect:  repeatable, target: targetMeta, done: done,
	}, timeout)
}

// DescribeUsers asks for the list of users. The answer is in Response.
func (c *Client) DescribeUsers(timeout env.Time, done func(Result)) {
	c.start(&operation{
		request: api.NewRequest(&api.DescribeUsersRequest{}),
		effect:  readOnly, done: done,
	}, timeout)
}

// CreateAcls adds ACLs, all or none.
func (c *Client) CreateAcls(list []*api.Acl, timeout env.Time, done func(Result)) {
	c.startChecked(checkAcls(list, access.Rule.Check), &operation{
		request: api.NewRequest(&api.CreateAclsRequest{Acls: list}),
		effect:  repeatable, target: targetMeta, done: done,
	}, timeout)
}

// DeleteAcls deletes every ACL that matches one of the filters. Response has the deleted ACLs.
// Below api.IdempotencyLevel some may be missing there after a retry, because an earlier attempt
// has deleted them.
func (c *Client) DeleteAcls(filters []*api.Acl, timeout env.Time, done func(Result)) {
	c.startChecked(checkAcls(filters, access.Rule.CheckFilter), &operation{
		request: api.NewRequest(&api.DeleteAclsRequest{Filters: filters}),
		effect:  repeatable, target: targetMeta, done: done,
	}, timeout)
}

// DescribeAcls asks for the ACLs that match a filter. The answer is in Response.
func (c *Client) DescribeAcls(filter *api.Acl, timeout env.Time, done func(Result)) {
	c.startChecked(access.RuleOf(filter).CheckFilter(), &operation{
		request: api.NewRequest(&api.DescribeAclsRequest{Filter: filter}),
		effect:  readOnly, done: done,
	}, timeout)
}

// startChecked starts an operation, or fails it if the validation of its arguments gave an error.
// The client validates arguments itself, because protobuf cannot encode invalid UTF-8.
func (c *Client) startChecked(wrong *api.Error, o *operation, timeout env.Time) {
	if wrong != nil {
		c.refuse(o.done, wrong)
		return
	}
	c.start(o, timeout)
}

func checkAcls(list []*api.Acl, check func(access.Rule) *api.Error) *api.Error {
	for _, a := range list {
		if err := check(access.RuleOf(a)); err != nil {
			return err
		}
	}
	return nil
}

// answersAccessRequest reports whether a response has the body that a request about users or ACLs
// asks for.
func answersAccessRequest(request *api.Request, response *api.Response) bool {
	switch request.Body.(type) {
	case *api.Request_PutUser:
		return response.GetPutUser() != nil
	case *api.Request_AlterCredential:
		return response.GetAlterCredential() != nil
	case *api.Request_DeleteUser:
		return response.GetDeleteUser() != nil
	case *api.Request_DescribeUsers:
		return response.GetDescribeUsers() != nil
	case *api.Request_CreateAcls:
		return response.GetCreateAcls() != nil
	case *api.Request_DeleteAcls:
		return response.GetDeleteAcls() != nil
	case *api.Request_DescribeAcls:
		return response.GetDescribeAcls() != nil
	}
	return false
}
