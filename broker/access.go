package broker

import (
	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
)

// Users and ACLs are part of meta's state. The node itself checks no permissions: package session
// does that, with the view that Access returns.

// AccessVersion returns the version of the users and ACLs that this node knows. ok is false while
// this node has no state of its cluster.
func (n *Node) AccessVersion() (version uint64, ok bool) {
	return n.meta.state.Access().Version, n.Serves() && n.meta.hasState()
}

// Access returns the users and ACLs as this node knows them. A returned view never changes.
func (n *Node) Access() access.View { return n.meta.state.Access() }

// ConfirmAccess waits until this node knows every change of users and ACLs that was committed
// before the call. Then it calls done(nil). If it cannot find out what was committed, done gets an
// error.
func (n *Node) ConfirmAccess(done func(*api.Error)) {
	n.meta.confirm(done)
}

func describeUsers(v access.View, q *api.DescribeUsersRequest) *api.Response {
	out := &api.DescribeUsersResponse{}
	for _, u := range v.Users {
		info := &api.UserInfo{Name: u.Name, Iterations: int32(u.Iterations), IterationsSha512: int32(u.SHA512.Iterations)}
		if q.GetWithCredentials() {
			info.Credential, info.CredentialSha512 = u.Message(), u.SHA512.Message()
		}
		out.Users = append(out.Users, info)
	}
	return api.NewResponse(out)
}

func describeAcls(v access.View, filter access.Rule) *api.Response {
	out := &api.DescribeAclsResponse{}
	for _, r := range v.Rules {
		if filter.Fits(r) {
			out.Acls = append(out.Acls, r.Acl())
		}
	}
	return api.NewResponse(out)
}

// authorize allows every operation. The client's session removes what its ACLs do not allow.
func authorize(q *api.AuthorizeRequest) *api.Response {
	if n := len(q.GetNames()); n > access.MaxAtOnce {
		return &api.Response{Error: api.Errorf(api.Code_INVALID_REQUEST, "a request asks about at most %d resources, not %d", access.MaxAtOnce, n)}
	}
	out, operations := &api.AuthorizeResponse{}, access.OperationsOn(q.GetResource())
	for _, name := range q.GetNames() {
		out.Resources = append(out.Resources, &api.Authorized{Resource: q.Resource, Name: name, Operations: operations})
	}
	return api.NewResponse(out)
}

// describeAccess answers a request that lists permissions, users or ACLs. A list of users or ACLs
// includes every change that was committed before the request. For any other request,
// describeAccess returns false.
func (h *handlers) describeAccess(c caller, q *api.Request) bool {
	var answer func(access.View) *api.Response
	switch body := q.GetBody().(type) {
	case *api.Request_Authorize:
		h.reply(c, authorize(body.Authorize))
		return true
	case *api.Request_DescribeUsers:
		answer = func(v access.View) *api.Response { return describeUsers(v, body.DescribeUsers) }
	case *api.Request_DescribeAcls:
		filter := access.RuleOf(body.DescribeAcls.GetFilter())
		if e := filter.CheckFilter(); e != nil {
			h.refuse(c, e)
			return true
		}
		answer = func(v access.View) *api.Response { return describeAcls(v, filter) }
	default:
		return false
	}
	h.meta.confirm(func(e *api.Error) {
		if e != nil {
			h.refuse(c, e)
			return
		}
		h.reply(c, answer(h.meta.state.Access()))
	})
	return true
}
