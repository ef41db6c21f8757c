package meta

import (
	"bytes"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
)

var bySHA256, bySHA512 = access.ScramSHA256.Decoy("secret", "ann"), access.ScramSHA512.Decoy("secret", "ann")

func alterCredential(m access.Mechanism, c access.Credential) *api.Request {
	return api.NewRequest(&api.AlterCredentialRequest{Name: "ann", Mechanism: string(m), Credential: c.Message(), Decoy: make([]byte, access.KeyBytes)})
}

func putCredentials(create bool, second access.Credential) *api.Request {
	q := putUser("ann", 1, create)
	q.GetPutUser().Credential, q.GetPutUser().CredentialSha512 = bySHA256.Message(), second.Message()
	return q
}

// A user exists while it has a credential, and a new password leaves no old credential behind.
func TestTwoCredentials(t *testing.T) {
	s, none := founded(t), access.Credential{}
	s.Apply(s.EncodeRaise(Tag{}, 0, api.KafkaLevel))
	ann := func(first, second access.Credential) []access.User {
		return []access.User{{Name: "ann", Credential: first, SHA512: second}}
	}
	for i, step := range []struct {
		request *api.Request
		code    api.Code
		users   []access.User
	}{
		{alterCredential(access.ScramSHA512, none), api.Code_UNKNOWN_USER, nil},
		{alterCredential(access.ScramSHA512, bySHA512), api.Code_OK, ann(none, bySHA512)},
		{alterCredential(access.ScramSHA256, none), api.Code_UNKNOWN_USER, ann(none, bySHA512)},
		{alterCredential(access.ScramSHA256, bySHA256), api.Code_OK, ann(bySHA256, bySHA512)},
		{putCredentials(false, none), api.Code_OK, ann(bySHA256, none)},
		{alterCredential(access.ScramSHA256, none), api.Code_OK, nil},
		{putCredentials(true, bySHA512), api.Code_OK, ann(bySHA256, bySHA512)},
	} {
		r := s.Apply(encodeAt(t, api.KafkaLevel, 0, step.request)).Response
		if s = restarted(t, s); r.Error.GetCode() != step.code || !slices.Equal(s.Access().Users, step.users) {
			t.Fatalf("step %d: %v, and the users are %+v", i, r, s.Access().Users)
		}
	}
}

// Nothing that older releases do not know of users and ACLs enters a log below api.KafkaLevel.
func TestAccessWaitsForTheLevel(t *testing.T) {
	const below = api.KafkaLevel - 1
	if !bytes.Equal(encodeAt(t, below, 0, putCredentials(true, bySHA512)), encodeAt(t, below, 0, putCredentials(true, access.Credential{}))) {
		t.Error("the second credential is written too early")
	}
	create := func(change func(*api.Acl)) *api.Request {
		a := acl("User:ann", "t")
		change(a)
		return api.NewRequest(&api.CreateAclsRequest{Acls: []*api.Acl{a}, AllowIneffective: true})
	}
	for _, q := range []*api.Request{
		alterCredential(access.ScramSHA256, bySHA256),
		create(func(a *api.Acl) { a.Host = "192.0.2.1" }),
		create(func(a *api.Acl) { a.Operation = api.Acl_DESCRIBE_CONFIGS }),
		create(func(a *api.Acl) { a.Operation = api.Acl_CLUSTER_ACTION }),
		create(func(a *api.Acl) { a.Operation, a.Resource = api.Acl_ALL_OPERATIONS, api.Acl_TRANSACTIONAL_ID }),
		deleteAcls(&api.Acl{Pattern: api.Acl_MATCH}),
		deleteAcls(&api.Acl{Host: access.Any}),
	} {
		s, entry := founded(t), encodeAt(t, api.KafkaLevel, 0, q)
		s.Apply(s.EncodeRaise(Tag{}, 0, below))
		if _, err := Encode(below, Tag{}, 0, q); err == nil || !s.Apply(entry).Above {
			t.Errorf("%v is accepted at level %d", q, below)
		}
		s.Apply(s.EncodeRaise(Tag{}, 0, api.KafkaLevel))
		r := s.Apply(entry).Response
		if rules := restarted(t, s).Access().Rules; r.Error != nil || !slices.Equal(rules, rulesOf(q.GetCreateAcls().GetAcls())) {
			t.Errorf("%v: %v, and the ACLs are %v", q, r, rules)
		}
	}
}
