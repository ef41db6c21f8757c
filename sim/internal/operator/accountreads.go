package operator

import (
	"fmt"
	"strings"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// read lists the users or some ACLs. It also looks at one node as a server does before it denies a
// request.
func (a *account) read(c *core.Client) {
	since := a.ledger.settled
	if a.random.Chance(1, 2) {
		c.DescribeUsers(testbed.AdminTimeout, answered(func(r *api.Response) {
			var seen []permission
			for _, u := range r.GetDescribeUsers().GetUsers() {
				seen = append(seen, permission{user: u.Name, password: byte(u.Iterations - access.MinIterations)})
			}
			a.ledger.judge("the list of users", since, only(seen, a.owns), func(p permission) bool { return p.user != "" })
		}))
	} else {
		filter := a.drawFilter()
		c.DescribeAcls(filter.Acl(), testbed.AdminTimeout, answered(func(r *api.Response) {
			a.ledger.judge("a list of ACLs", since, factsOf(r.GetDescribeAcls().GetAcls()), matching(filter))
		}))
	}
	a.run.BeforeHeal(0, func() {
		if nodes := a.cluster.Members(); len(nodes) > 0 {
			a.confirmAt(pick(a.random, nodes...), since)
		}
	})
}

func (a *account) confirmAt(n *cluster.Node, since int) {
	n.Host.Do(func(env.Process) {
		if _, serves := n.Broker().AccessVersion(); serves {
			n.Broker().ConfirmAccess(func(e *api.Error) {
				if e == nil {
					a.checkNode(n, since)
				}
			})
		}
	})
}

// checkNode judges the users and ACLs of a node, and the decisions that follow from them. The node
// must know every change up to the state since.
func (a *account) checkNode(n *cluster.Node, since int) {
	view := n.Broker().Access()
	var seen []permission
	for _, u := range view.Users {
		p := permission{user: u.Name, password: byte(u.Iterations - access.MinIterations)}
		if key := strings.Repeat(string([]byte{p.password}), access.KeyBytes); u.StoredKey != key || u.ServerKey != key || u.Salt != key[:access.SaltBytes] {
			p.password = 0 // no password that was set
		}
		seen = append(seen, p)
	}
	seen = append(seen, factsOf(aclsOf(view.Rules))...)
	a.ledger.judge(string(n.Host.Name), since, only(seen, a.owns), all)

	// A server takes over a new view only if its version is another.
	about, contents := oracle.Subject{User: a.name}.On(n.Host.Name), fmt.Sprintf("%v, decoy %x", seen, view.Decoy)
	if before, known := a.views[view.Version]; known && before != contents {
		a.run.FailAbout(AccessLost, about, "version %d of the users and ACLs was %s, but on %s it is %s", view.Version, before, n.Host.Name, contents)
	}
	a.views[view.Version] = contents

	for _, user := range a.users() {
		d := decider{rules: view.Rules, principal: access.UserPrefix + user}
		if what := d.compare(access.NewIndex(view.Rules), a.resources()); what != "" {
			a.run.FailAbout(WrongPermission, about, "on %s, for %s %s; the ACLs are %v", n.Host.Name, user, what, view.Rules)
		}
	}
}
