package operator

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// account is a subject: two users, their ACLs, and the ACLs of everyone on the account's resources.
// The names of the resources and of the second user begin with that of the first user and a dot.
type account struct {
	*Operator
	name   string
	random *prng.Stream
	ledger *ledger[permission]
	// script has the first changes. Further ones are drawn.
	script []change[permission]
}

// permission is a fact of an account: a user with its password, or an ACL.
type permission struct {
	user string
	// password is the byte that fills the user's keys. Its iterations are the least plus this.
	password byte
	rule     access.Rule
}

// String names the user or the ACL.
func (p permission) String() string {
	if p.user == "" {
		return fmt.Sprintf("the ACL %v", p.rule)
	}
	return fmt.Sprintf("%s with password %d", p.user, p.password)
}

// Permit carries out a fault of that kind.
func (o *Operator) Permit(f *plan.Fault) bool {
	e := &errand{Operator: o, random: o.random(f), left: f.Strength}
	open := func(suffix string) *account {
		a := &account{Operator: o, name: fmt.Sprint("user", f.Number, suffix), random: e.random}
		a.ledger = newLedger[permission](func(what string) { o.run.FailAbout(AccessLost, oracle.Subject{User: a.name}, "%s", what) })
		o.accounts = append(o.accounts, a)
		return a
	}
	e.open = func(suffix string) subject { return open(suffix) }
	a := open("")
	o.run.LogFault(f, a.name, histories.Point)
	rule := access.Rule{Principal: access.UserPrefix + a.name, Operation: api.Acl_READ, Resource: api.Acl_TOPIC,
		Name: a.name, Pattern: api.Acl_PREFIXED, Permission: api.Acl_DENY}
	a.script = []change[permission]{putUser(a.name, 1, true), createAcls(rule)}
	switch f.Strength {
	case 1:
		a.script = append(a.script, deleteUser(a.name))
	case 2:
		a.script = append(a.script, putUser(a.name, 2, false), deleteAcls(rule))
	}
	e.left = max(e.left, int64(len(a.script)))
	e.step(a)
	return true
}

func (a *account) change(c *core.Client, done func(over bool)) {
	if len(a.script) == 0 {
		a.script = append(a.script, a.drawChange())
	}
	ch := a.script[0]
	a.script = a.script[1:]
	a.ledger.apply(c, ch, done)
}

func (a *account) drawChange() change[permission] {
	s := a.random
	switch user := pick(s, a.users()...); s.Below(8) {
	case 0, 1:
		return putUser(user, byte(s.Between(1, 255)), s.Chance(1, 2))
	case 2:
		return deleteUser(user)
	case 3:
		return deleteAcls(a.drawFilter(), a.drawFilter())
	}
	rules := make([]access.Rule, s.Between(1, 4))
	for i := range rules {
		rules[i] = a.drawRule()
	}
	return createAcls(rules...)
}

func (a *account) users() []string { return []string{a.name, a.name + ".b"} }

// resources returns the names of topics and groups. One is a prefix of another.
func (a *account) resources() []string {
	return []string{a.name + ".a", a.name + ".ab", a.name + ".b"}
}

// owns reports whether a fact belongs to the account.
func (a *account) owns(p permission) bool {
	return slices.Contains(a.users(), p.user+strings.TrimPrefix(p.rule.Principal, access.UserPrefix)) ||
		slices.Contains(a.resources(), p.rule.Name)
}

// operations lists what an ACL can name on each kind of resource.
var operations = [...][]api.Acl_Operation{
	api.Acl_TOPIC: {api.Acl_ALL_OPERATIONS, api.Acl_READ, api.Acl_WRITE, api.Acl_CREATE, api.Acl_DELETE, api.Acl_ALTER,
		api.Acl_DESCRIBE, api.Acl_ALTER_CONFIGS},
	api.Acl_GROUP:   {api.Acl_ALL_OPERATIONS, api.Acl_READ, api.Acl_DELETE, api.Acl_DESCRIBE},
	api.Acl_CLUSTER: {api.Acl_ALL_OPERATIONS, api.Acl_CREATE, api.Acl_ALTER, api.Acl_DESCRIBE, api.Acl_CLUSTER_ACTION},
}

// drawRule draws an ACL of the account. It may exist already.
func (a *account) drawRule() access.Rule {
	s := a.random
	if state := a.ledger.now(); len(state) > 0 && s.Chance(1, 3) {
		if p := pick(s, state...); p.user == "" {
			return p.rule
		}
	}
	r := access.Rule{
		Principal: access.UserPrefix + pick(s, a.users()...), Name: pick(s, a.resources()...),
		Resource: pick(s, api.Acl_TOPIC, api.Acl_TOPIC, api.Acl_TOPIC, api.Acl_GROUP, api.Acl_GROUP, api.Acl_CLUSTER),
		Pattern:  pick(s, api.Acl_LITERAL, api.Acl_PREFIXED), Permission: pick(s, api.Acl_ALLOW, api.Acl_ALLOW, api.Acl_DENY),
	}
	r.Operation = pick(s, operations[r.Resource]...)
	switch {
	case r.Resource == api.Acl_CLUSTER:
		r.Name, r.Pattern = access.ClusterName, api.Acl_LITERAL
	case s.Chance(1, 5):
		r.Name, r.Pattern = access.Any, api.Acl_LITERAL
	case s.Chance(1, 5):
		r.Principal = access.Everyone
	}
	return r
}

// drawFilter draws a filter that matches only ACLs of the account.
func (a *account) drawFilter() access.Rule {
	s, r := a.random, a.drawRule()
	f := access.Rule{
		Principal: pick(s, "", r.Principal), Operation: pick(s, 0, r.Operation), Resource: pick(s, 0, r.Resource),
		Name: pick(s, "", r.Name), Pattern: pick(s, 0, r.Pattern), Permission: pick(s, 0, r.Permission),
	}
	if !a.owns(permission{rule: f}) {
		f.Principal, f.Name = r.Principal, r.Name
	}
	return f
}

// matching returns a function that reports whether a fact is an ACL that matches a filter.
func matching(filters ...access.Rule) func(permission) bool {
	return func(p permission) bool {
		return p.user == "" && slices.ContainsFunc(filters, func(f access.Rule) bool {
			r := p.rule
			return fits(f.Principal, r.Principal) && fits(f.Operation, r.Operation) && fits(f.Resource, r.Resource) &&
				fits(f.Name, r.Name) && fits(f.Pattern, r.Pattern) && fits(f.Permission, r.Permission)
		})
	}
}

func fits[T comparable](filter, value T) bool {
	var unset T
	return filter == unset || filter == value
}

func putUser(name string, password byte, create bool) change[permission] {
	key := bytes.Repeat([]byte{password}, access.KeyBytes)
	q := &api.PutUserRequest{Name: name, Create: create, Decoy: key, Credential: &api.ScramCredential{
		Salt: key[:access.SaltBytes], Iterations: access.MinIterations + int32(password), StoredKey: key, ServerKey: key,
	}}
	is := func(p permission) bool { return p.user == name }
	ch := change[permission]{
		name: "a new password of " + name, remove: is, add: []permission{{user: name, password: password}},
		send:    func(c *core.Client, done func(core.Result)) { c.PutUser(q, testbed.AdminTimeout, done) },
		refusal: unless(is, api.Code_UNKNOWN_USER),
	}
	if create {
		ch.name, ch.refusal = "the creation of "+name, func(state []permission) api.Code {
			if slices.ContainsFunc(state, is) {
				return api.Code_USER_ALREADY_EXISTS
			}
			return api.Code_OK
		}
	}
	return ch
}

func deleteUser(name string) change[permission] {
	is := func(p permission) bool { return p.user == name }
	return change[permission]{
		name: "the deletion of " + name, remove: is, refusal: unless(is, api.Code_UNKNOWN_USER),
		send: func(c *core.Client, done func(core.Result)) { c.DeleteUser(name, testbed.AdminTimeout, done) },
	}
}

func createAcls(rules ...access.Rule) change[permission] {
	list := aclsOf(rules)
	return change[permission]{
		name: "the creation of ACLs", add: factsOf(list),
		send: func(c *core.Client, done func(core.Result)) { c.CreateAcls(list, testbed.AdminTimeout, done) },
	}
}

func deleteAcls(filters ...access.Rule) change[permission] {
	return change[permission]{
		name: "the deletion of ACLs", remove: matching(filters...),
		send: func(c *core.Client, done func(core.Result)) {
			c.DeleteAcls(aclsOf(filters), testbed.AdminTimeout, done)
		},
		removed: func(r *api.Response) []permission { return factsOf(r.GetDeleteAcls().GetDeleted()) },
	}
}

func aclsOf(rules []access.Rule) (list []*api.Acl) {
	for _, r := range rules {
		list = append(list, r.Acl())
	}
	return list
}

func factsOf(list []*api.Acl) (facts []permission) {
	for _, acl := range list {
		facts = append(facts, permission{rule: access.RuleOf(acl)})
	}
	return facts
}
