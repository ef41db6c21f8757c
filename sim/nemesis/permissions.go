package nemesis

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// AccessLost: a user or an ACL differs from the acknowledged state.
const AccessLost oracle.Name = "access-lost"

// permission tracks a user that the simulated operator created (see plan.Permit), and which changes
// to the user and its ACL were acknowledged.
type permission struct {
	user string
	// Each field is set once its change was acknowledged:
	//   - made: the user was created;
	//   - deleted: the user was deleted;
	//   - changed: the user got another password;
	//   - allowed: the ACL was created;
	//   - revoked: the ACL was deleted.
	made, deleted, changed, allowed, revoked bool
	// uncertain: a change had an unknown outcome, so it may have happened or may still happen.
	uncertain bool
}

func (p *permission) rule() access.Rule {
	return access.Rule{Principal: access.UserPrefix + p.user, Operation: api.Acl_READ, Resource: api.Acl_TOPIC,
		Name: p.user, Pattern: api.Acl_PREFIXED, Permission: api.Acl_DENY}
}

// putRequest returns the request that sets the user's password. The argument password is the byte
// that fills the fake keys: 1 for the first password, 2 for the changed one.
func (p *permission) putRequest(create bool, password byte) *api.PutUserRequest {
	key := bytes.Repeat([]byte{password}, access.KeyBytes)
	return &api.PutUserRequest{Name: p.user, Create: create, Decoy: key, Credential: &api.ScramCredential{
		Salt: key[:access.SaltBytes], Iterations: access.MinIterations, StoredKey: key, ServerKey: key,
	}}
}

// permissions creates users and ACLs, and checks at the end that every node has them.
type permissions struct {
	run     *testbed.Run
	admin   cluster.Admin
	created []*permission
}

// create creates a user and its ACL. Further steps depend on the fault's Strength:
//   - 1: delete the user;
//   - 2: change the password, and delete the ACL.
//
// Each step waits for the acknowledgement of the step before.
func (all *permissions) create(f *plan.Fault) bool {
	p := &permission{user: fmt.Sprint("user", f.Number)}
	all.created = append(all.created, p)
	all.run.LogFault(f, p.user, histories.Point)
	acls := []*api.Acl{p.rule().Acl()}
	all.admin.Do(func(c *core.Client) {
		c.PutUser(p.putRequest(true, 1), testbed.AdminTimeout, p.onAcknowledged(&p.made, func() {
			c.CreateAcls(acls, testbed.AdminTimeout, p.onAcknowledged(&p.allowed, func() {
				switch f.Strength {
				case 1:
					c.DeleteUser(p.user, testbed.AdminTimeout, p.onAcknowledged(&p.deleted, func() {}))
				case 2:
					c.PutUser(p.putRequest(false, 2), testbed.AdminTimeout, p.onAcknowledged(&p.changed, func() {
						c.DeleteAcls(acls, testbed.AdminTimeout, p.onAcknowledged(&p.revoked, func() {}))
					}))
				}
			}))
		}))
	})
	return true
}

// onAcknowledged returns the callback for a change. If the change succeeded, the callback notes
// this in *done and begins the next step.
func (p *permission) onAcknowledged(done *bool, then func()) func(core.Result) {
	return func(result core.Result) {
		if result.Err != nil {
			p.uncertain = p.uncertain || !result.Definite
			return
		}
		*done = true
		then()
	}
}

// check compares the users and ACLs of a node with the acknowledged changes.
func (all *permissions) check(n *cluster.Node) {
	view := n.Broker().Access()
	for _, p := range all.created {
		i, there := slices.BinarySearchFunc(view.Users, p.user, func(u access.User, name string) int { return bytes.Compare([]byte(u.Name), []byte(name)) })
		_, allowed := slices.BinarySearchFunc(view.Rules, p.rule(), access.Rule.Compare)
		second := there && view.Users[i].StoredKey[0] == 2
		if what := p.contradiction(there, second, allowed); what != "" {
			all.run.FailAbout(AccessLost, oracle.Subject{User: p.user}.On(n.Host.Name),
				"%s on %s, after the restart at the end of the run", what, n.Host.Name)
		}
	}
}

// contradiction names an acknowledged change that a node lacks, "" if there is none. The arguments
// say whether the node has the user, the second password, and the ACL.
func (p *permission) contradiction(there, second, allowed bool) string {
	switch {
	case !there && (p.changed || p.made && !p.deleted && !p.uncertain):
		return "the creation of " + p.user + " was acknowledged, but the user is missing"
	case p.deleted && there:
		return "the deletion of " + p.user + " was acknowledged, but the user still exists"
	case p.changed && !second:
		return "a new password of " + p.user + " was acknowledged, but the user does not have it"
	case p.allowed && !p.revoked && !p.uncertain && !allowed:
		return "the creation of the ACL of " + p.user + " was acknowledged, but the ACL is missing"
	case p.revoked && allowed:
		return "the deletion of the ACL of " + p.user + " was acknowledged, but the ACL still exists"
	}
	return ""
}
