package broker

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
)

// This file handles the requests that change the metadata, and those that describe settings, users
// and ACLs.

// updateNode handles the request by which another node announces its address. The token in the
// request proves who sent it. If this node leads the meta group, it proposes the address to meta,
// but answers without waiting for the commit.
func (h *handlers) updateNode(c caller, q *api.Request) {
	r := q.GetUpdateNode()
	if _, e := meta.Encode(h.meta.state.Level(), command.Tag{}, 0, q); e != nil {
		h.refuse(c, e)
		return
	}

	if !h.meta.hasState() || h.directory.joinedLater(api.NodeID(r.GetNodeId())) {
		// The local metadata does not have the sender yet, so its token cannot be verified. The sender
		// still gets the addresses of the nodes, because this may be the only node that it can reach.
		h.announcer.introduce(env.Endpoint(r.GetAddress()))
		h.reply(c, api.NewResponse(&api.UpdateNodeResponse{Addresses: h.directory.addresses()}))
		return
	}

	node := h.meta.state.NodeByToken(r.GetToken())
	if node == nil || node.ID != api.NodeID(r.GetNodeId()) {
		h.refuse(c, api.Errorf(api.Code_UNKNOWN_NODE,
			"node %d with this token is not in the cluster, as far as node %d knows", r.GetNodeId(), h.identity.Node))
		return
	}

	h.announcer.noteAddress(node.ID, env.Endpoint(r.GetAddress()), r.GetRevision())
	h.announcer.proposeAddress(q)
	h.reply(c, api.NewResponse(&api.UpdateNodeResponse{Addresses: h.directory.addresses()}))
}

// checkJoinLevel returns an error for a node whose release does not know the cluster's level.
func (h *handlers) checkJoinLevel(q *api.JoinRequest) *api.Error {
	if level := h.meta.state.Level(); q != nil && api.Level(q.GetLevel()) < level {
		return api.Errorf(api.Code_INVALID_REQUEST,
			"the cluster is at level %d, and the release of the node that asks to join knows level %d; "+
				"start a newer release on it, without a lower --max-level", level, q.GetLevel())
	}
	return nil
}

// changeMeta proposes a request to the meta group, unless it repeats one that meta has answered.
func (h *handlers) changeMeta(c caller, q *api.Request) {
	if h.relays(q) {
		h.relay(c, q)
		return
	}
	if meta.OnlyValidates(q) {
		h.pingVoters(c, q, func([]api.NodeID) { h.validate(c, q) })
		return
	}
	if first := h.meta.state.Answer(q); first != nil {
		h.reply(c, first)
		return
	}

	if h.shutdown.asked {
		h.refuse(c, api.Errorf(api.Code_SHUTTING_DOWN, "node %d is leaving; ask another", h.identity.Node))
		return
	}
	if q.GetCreateTopic() != nil {
		if e := h.space.checkRoomForTopic(); e != nil {
			h.refuse(c, e)
			return
		}
	}
	if e := h.checkJoinLevel(q.GetJoin()); e != nil {
		h.refuse(c, e)
		return
	}

	done := func(response *api.Response) {
		if q.GetJoin() != nil {
			// Set the cluster id on errors, too: a joiner that is redirected to the leader sends
			// the id along, so that it cannot join a different cluster at that address.
			response.ClusterId = h.identity.Cluster
		}
		h.reply(c, response)
	}
	h.pingVoters(c, q, func(silent []api.NodeID) { h.meta.proposeWithout(silent, q, done) })
}

// validate answers whether a change of a topic would be accepted now.
func (h *handlers) validate(c caller, q *api.Request) {
	h.meta.group.replica.Read(func(err error) {
		if err != nil {
			h.refuse(c, h.directory.readError(api.MetaGroup, err))
			return
		}
		h.reply(c, h.meta.state.Validate(q))
	})
}

// describeSettings answers with every setting of the cluster, and the nodes' own values.
func (h *handlers) describeSettings(c caller) {
	h.meta.confirm(func(e *api.Error) {
		if e != nil {
			h.refuse(c, e)
			return
		}

		state := h.meta.state
		out := &api.DescribeSettingsResponse{}
		set := state.Settings(0)
		cluster := h.metadataNow(&api.MetadataRequest{OnlyNamed: true}).GetMetadata()
		for _, info := range meta.AllSettings(cluster) {
			out.Settings = append(out.Settings, describeSetting(info, set))
		}
		for _, n := range state.Nodes() {
			out.Settings = append(out.Settings, state.Settings(n.ID)...)
		}
		h.reply(c, api.NewResponse(out))
	})
}

func describeSetting(info meta.SettingInfo, set []*api.Setting) *api.Setting {
	i := slices.IndexFunc(set, func(s *api.Setting) bool { return s.Name == info.Name })
	switch {
	case i >= 0:
		return set[i]
	case info.Replaced, info.Name == string(meta.AutoCreate):
		return &api.Setting{Name: info.Name, IsDefault: true}
	}
	return &api.Setting{Name: info.Name, Value: info.Default, IsDefault: true}
}

func (h *handlers) describeGroupConfigs(c caller, q *api.DescribeGroupConfigsRequest) {
	h.meta.confirm(func(e *api.Error) {
		if e != nil {
			h.refuse(c, e)
			return
		}
		h.reply(c, api.NewResponse(h.meta.state.DescribeGroupConfigs(q.GetGroup())))
	})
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

func describeUsers(v access.View, q *api.DescribeUsersRequest) *api.Response {
	out := &api.DescribeUsersResponse{}
	for _, u := range v.Users {
		info := &api.UserInfo{
			Name:             u.Name,
			Iterations:       int32(u.Iterations),
			IterationsSha512: int32(u.SHA512.Iterations),
		}
		if q.GetWithCredentials() {
			info.Credential = u.Message()
			info.CredentialSha512 = u.SHA512.Message()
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
		return &api.Response{Error: api.Errorf(api.Code_INVALID_REQUEST,
			"a request asks about at most %d resources, not %d", access.MaxAtOnce, n)}
	}

	out := &api.AuthorizeResponse{}
	operations := access.OperationsOn(q.GetResource())
	for _, name := range q.GetNames() {
		out.Resources = append(out.Resources, &api.Authorized{Resource: q.Resource, Name: name, Operations: operations})
	}
	return api.NewResponse(out)
}
