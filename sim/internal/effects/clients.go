package effects

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
)

// This file has the rules for what meta knows of clients: users, ACLs, the configs of groups, and producer ids.

// clients is the part of a catalog that concerns them.
type clients struct {
	users map[string]access.User
	// acls has each ACL under its text.
	acls map[string]access.Rule
	// groupConfigs has the configs that groups have set, under keys such as billing/share.isolation.level.
	groupConfigs map[string]string
}

func clientsOf(s *meta.State) clients {
	c := clients{map[string]access.User{}, map[string]access.Rule{}, map[string]string{}}
	for _, u := range s.Access().Users {
		c.users[u.Name] = u
	}
	for _, rule := range s.Access().Rules {
		c.acls[rule.String()] = rule
	}
	for _, g := range s.DescribeGroupConfigs("").Groups {
		c.setGroupConfigs(g.Group, g.Configs)
	}
	return c
}

func (c *clients) setGroupConfigs(group string, configs []*api.TopicConfig) {
	values := newTopic(0, configs).configs
	for _, name := range slices.Sorted(maps.Keys(values)) {
		c.groupConfigs[group+"/"+name] = values[name]
	}
}

func (s *metaStep) changeClients(q *api.Request) {
	want := &s.want.clients
	switch body := q.Body.(type) {
	case *api.Request_PutUser:
		r := body.PutUser
		if _, exists := want.users[r.Name]; exists == r.Create {
			s.fail("user %s existed: %t, but the request is accepted with create: %t", r.Name, exists, r.Create)
		}
		want.users[r.Name] = access.User{Name: r.Name, Credential: access.CredentialOf(r.Credential), SHA512: access.CredentialOf(r.CredentialSha512)}
	case *api.Request_AlterCredential:
		want.alterCredential(body.AlterCredential, s.before.Level())
	case *api.Request_DeleteUser:
		delete(want.users, body.DeleteUser.Name)
	case *api.Request_CreateAcls:
		for _, acl := range body.CreateAcls.Acls {
			want.acls[access.RuleOf(acl).String()] = access.RuleOf(acl)
		}
	case *api.Request_DeleteAcls:
		want.deleteAcls(body.DeleteAcls.Filters)
	case *api.Request_AlterGroupConfigs:
		r := body.AlterGroupConfigs
		for _, name := range r.Unset {
			delete(want.groupConfigs, r.Group+"/"+name)
		}
		want.setGroupConfigs(r.Group, r.Set)
	case *api.Request_AlterSettings:
		// The cluster's settings bound the values of groups, so these may change. None comes or goes.
		for _, key := range slices.Sorted(maps.Keys(want.groupConfigs)) {
			want.groupConfigs[key] = s.got.clients.groupConfigs[key]
		}
	}
}

// alterCredential removes a user together with its last credential. Of a pair that has the form of
// Reprise's own, neither half outlives the other.
func (c *clients) alterCredential(r *api.AlterCredentialRequest, level api.Level) {
	was := c.users[r.Name]
	u := was
	u.Name = r.Name
	if access.Mechanism(r.Mechanism) == access.ScramSHA512 {
		u.SHA512 = access.CredentialOf(r.Credential)
	} else {
		u.Credential = access.CredentialOf(r.Credential)
	}
	paired := len(was.Salt) == 16 && len(was.SHA512.Salt) == 16 && was.Iterations == 4096 && was.SHA512.Iterations == 4096
	if paired && u != was && level >= api.SafetyLevel {
		if u.SHA512 == was.SHA512 {
			u.SHA512 = access.Credential{}
		} else {
			u.Credential = access.Credential{}
		}
	}
	c.users[r.Name] = u
	if !u.Credential.IsSet() && !u.SHA512.IsSet() {
		delete(c.users, r.Name)
	}
}

func (c *clients) deleteAcls(filters []*api.Acl) {
	for _, text := range slices.Sorted(maps.Keys(c.acls)) {
		if slices.ContainsFunc(filters, func(f *api.Acl) bool { return access.RuleOf(f).Fits(c.acls[text]) }) {
			delete(c.acls, text)
		}
	}
}

// checkAccessVersion checks that open connections will notice a change of users or ACLs.
func (s *metaStep) checkAccessVersion() {
	was, is := s.before.Access(), s.after.Access()
	changed := !slices.Equal(was.Users, is.Users) || !slices.Equal(was.Rules, is.Rules)
	if changed && is.Version <= was.Version {
		s.fail("users or ACLs change but keep their version, so no open connection learns of that")
	}
}

// checkProducer checks that no producer id is given out twice with one epoch. r may be nil.
func (s *metaStep) checkProducer(r *api.InitProducerResponse) {
	if r == nil {
		return
	}
	if latest, known := s.epochs[r.ProducerId]; known && r.Epoch <= latest {
		s.fail("producer %d gets epoch %d, although it has had epoch %d", r.ProducerId, r.Epoch, latest)
	}
	s.epochs[r.ProducerId] = r.Epoch
}
