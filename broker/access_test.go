package broker_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// someUser is a user whose credential matches no password.
func someUser(name string, create bool) *api.PutUserRequest {
	key := bytes.Repeat([]byte{7}, access.KeyBytes)
	return &api.PutUserRequest{Name: name, Create: create, Decoy: key, Credential: &api.ScramCredential{
		Salt: key[:16], Iterations: access.MinIterations, StoredKey: key, ServerKey: key,
	}}
}

func describeUsers() *api.Request {
	return api.NewRequest(&api.DescribeUsersRequest{})
}

// users lists the users that a node returns.
func (c *cluster) users(at env.Endpoint) string {
	var names []string
	for _, u := range c.askUntilFinal(describeUsers, at).GetDescribeUsers().GetUsers() {
		names = append(names, u.GetName())
	}
	return strings.Join(names, " ")
}

// The test creates the user ann and an ACL, and deletes the first user, root. Every node must
// report these changes, even after all nodes restart. root must not come back, because
// Config.FirstUser creates a user only if the cluster has none.
func TestUsersAndACLs(t *testing.T) {
	c := newCluster(t, 1, three...)
	c.waitFor("the cluster", func() bool { return len(c.metadata(three...).GetNodes()) == 3 })
	first := func(cfg *broker.Config) { cfg.FirstUser = someUser("root", false) }
	c.Hosts[three[0]].Kill()
	c.Start(three[0], first)
	c.waitFor("the first user", func() bool { return c.users(three[1]) == "root" })
	c.ok(func() *api.Request { return api.NewRequest(someUser("ann", true)) }, three...)
	rule := access.Rule{Principal: "User:ann", Operation: api.Acl_READ, Resource: api.Acl_TOPIC, Name: "t", Pattern: api.Acl_LITERAL, Permission: api.Acl_ALLOW}
	c.ok(func() *api.Request {
		return api.NewRequest(&api.CreateAclsRequest{Acls: []*api.Acl{rule.Acl()}})
	}, three...)
	c.ok(func() *api.Request {
		return api.NewRequest(&api.DeleteUserRequest{Name: "root"})
	}, three...)
	describe := func(filter *api.Acl) func() *api.Request {
		return func() *api.Request {
			return api.NewRequest(&api.DescribeAclsRequest{Filter: filter})
		}
	}
	check := func(when string) {
		for _, at := range three {
			if users := c.users(at); users != "ann" {
				t.Errorf("%s node %s knows the users %s", when, at, users)
			}
			if r := c.askUntilFinal(describe(nil), at); fmt.Sprint(r.GetDescribeAcls().GetAcls()) != fmt.Sprint([]*api.Acl{rule.Acl()}) {
				t.Errorf("%s node %s knows the ACLs %v", when, at, r)
			}
			view := c.Nodes[at].Access()
			if version, ok := c.Nodes[at].AccessVersion(); !ok || version != view.Version || len(view.Users) != 1 || len(view.Rules) != 1 {
				t.Errorf("%s node %s shows %+v of version %d", when, at, view, version)
			}
		}
	}
	check("at first")
	for _, at := range three {
		c.Hosts[at].Kill()
	}
	for _, at := range three {
		c.Start(at, first)
	}
	c.Run(5 * env.Second)
	check("after all have lost power")
	if r := c.askUntilFinal(describe(&api.Acl{Name: "u"}), three[1]); len(r.GetDescribeAcls().GetAcls()) != 0 {
		t.Errorf("another topic has %v", r)
	}
	if r := c.askUntilFinal(describe(&api.Acl{Operation: -1}), three[1]); r.GetError().GetCode() != api.Code_INVALID_REQUEST {
		t.Errorf("a filter that makes no sense: %v", r)
	}
}

// A node that cannot reach a majority of the meta group refuses to list users, because its own list
// may be outdated.
func TestUsersWithoutAMajority(t *testing.T) {
	c := newCluster(t, 2, three...)
	c.waitFor("three voters", func() bool {
		voters := 0
		for _, n := range c.metadata(three...).GetNodes() {
			if n.GetMetaVoter() {
				voters++
			}
		}
		return voters == 3
	})
	c.Hosts[three[1]].Kill()
	c.Hosts[three[2]].Kill()
	c.Run(3 * env.Second)
	if r := c.ask(three[0], describeUsers()); r.GetError().GetCode() != api.Code_META_UNAVAILABLE {
		t.Errorf("without a majority: %v", r)
	}
	var confirmed *api.Error
	c.Nodes[three[0]].ConfirmAccess(func(e *api.Error) { confirmed = e })
	c.Run(10 * env.Second)
	if confirmed.GetCode() != api.Code_META_UNAVAILABLE {
		t.Errorf("confirmed without a majority: %v", confirmed)
	}
	c.Hosts[three[0]].Kill()
	c.Start(three[0], func(*broker.Config) {})
	c.Nodes[three[0]].ConfirmAccess(func(e *api.Error) { confirmed = e })
	if _, ok := c.Nodes[three[0]].AccessVersion(); ok || confirmed.GetCode() != api.Code_NOT_READY {
		t.Errorf("a node that has just begun says %v, and knows users: %v", confirmed, ok)
	}
}

// A request that commits offsets has the id and the name of each topic. ACLs look only at the name,
// so the request is refused if the name belongs to another topic.
func TestCommitsNameTheirTopics(t *testing.T) {
	c := newGroupCluster(t, 3, 1)
	nobody := &api.MembershipResponse{}
	for name, want := range map[string]api.Code{"t": api.Code_OK, "": api.Code_OK, "u": api.Code_UNKNOWN_TOPIC_OR_PARTITION} {
		at := &api.GroupPartition{TopicId: c.id("t"), Topic: name}
		if r := c.askUntilFinal(committing(nobody, 3, at), three...); r.GetError().GetCode() != want {
			t.Errorf("a commit to %q: %v, want %v", name, r, want)
		}
	}
}
