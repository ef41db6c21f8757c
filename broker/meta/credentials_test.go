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

// A password that Reprise's clients have set ends for both mechanisms at once. Kafka's tools still set and delete
// their own credentials one after the other.
func TestAPairOfCredentialsEndsTogether(t *testing.T) {
	ofKafka := func(m access.Mechanism, password string) access.Credential {
		c := m.Decoy(password, "ann")
		c.Salt = "a salt as long as Java's"
		return c
	}
	var none access.Credential
	new256, new512 := ofKafka(access.ScramSHA256, "new"), ofKafka(access.ScramSHA512, "new")
	newer256, newer512 := ofKafka(access.ScramSHA256, "newer"), ofKafka(access.ScramSHA512, "newer")
	set256 := func(c access.Credential) *api.Request { return alterCredential(access.ScramSHA256, c) }
	set512 := func(c access.Credential) *api.Request { return alterCredential(access.ScramSHA512, c) }
	for name, c := range map[string]struct {
		level          api.Level
		requests       []*api.Request
		sha256, sha512 access.Credential
	}{
		"change SHA-256":       {api.SafetyLevel, []*api.Request{set256(new256)}, new256, none},
		"change SHA-512":       {api.SafetyLevel, []*api.Request{set512(new512)}, none, new512},
		"delete SHA-256":       {api.SafetyLevel, []*api.Request{set256(none)}, none, none},
		"delete SHA-512":       {api.SafetyLevel, []*api.Request{set512(none)}, none, none},
		"set the same again":   {api.SafetyLevel, []*api.Request{set512(bySHA512)}, bySHA256, bySHA512},
		"change both":          {api.SafetyLevel, []*api.Request{set512(new512), set256(new256)}, new256, new512},
		"change one then both": {api.SafetyLevel, []*api.Request{set512(new512), set256(newer256), set512(newer512)}, newer256, newer512},
		"delete one of Kafka":  {api.SafetyLevel, []*api.Request{set512(new512), set256(new256), set256(none)}, none, new512},
		"below the level":      {api.SafetyLevel - 1, []*api.Request{set512(new512)}, bySHA256, new512},
	} {
		t.Run(name, func(t *testing.T) {
			s := founded(t)
			s.Apply(s.EncodeRaise(Tag{}, 0, api.KafkaLevel))
			s.Apply(encodeAt(t, api.KafkaLevel, 0, putCredentials(true, bySHA512)))
			s.Apply(s.EncodeRaise(Tag{}, 0, c.level))
			for _, q := range c.requests {
				s = restarted(t, s)
				if r := s.Apply(encodeAt(t, c.level, 0, q)).Response; r.Error != nil {
					t.Fatal(r.Error)
				}
			}
			var want []access.User
			if c.sha256.IsSet() || c.sha512.IsSet() {
				want = []access.User{{Name: "ann", Credential: c.sha256, SHA512: c.sha512}}
			}
			if got := s.Access().Users; !slices.Equal(got, want) {
				t.Errorf("the users are %+v, want %+v", got, want)
			}
		})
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
