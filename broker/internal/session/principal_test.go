package session

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
)

func groupRule(group string, permission api.Acl_Permission) access.Rule {
	r := allow("", api.Acl_READ, "t")
	r.Principal, r.Permission = access.GroupPrefix+group, permission
	return r
}

// groupSession accepts any token as ann's, and takes it for the list of her groups.
func groupSession() *Session {
	g := gateOf(&access.View{Rules: []access.Rule{groupRule("readers", api.Acl_ALLOW), groupRule("guests", api.Acl_DENY)}})
	g.SuperUsers = []string{"Group:admins"}
	g.VerifyToken = func(token string) (Grant, *api.Error) {
		return Grant{Name: "ann", Groups: strings.Split(token, ","), End: time.Now().Add(time.Hour), Revoked: new(atomic.Bool)}, nil
	}
	s, _ := g.Open(Client{Secure: true, Gateway: true, Trust: func() {}, Answer: func(*api.Response) {}})
	return s
}

// Each token renews the one before it, so no permission may outlive its group.
func TestGroupsOfTheLatestToken(t *testing.T) {
	s := groupSession()
	for _, step := range []struct {
		groups        string
		reads, writes bool
	}{
		{"other", false, false}, {"other,readers", true, false}, {"readers,guests", false, false},
		{"admins", true, true}, {"readers", true, false}, {"ann", false, false},
	} {
		if _, err := s.Authenticate(OAuthBearer, BearerMessage(step.groups)); err != nil {
			t.Fatal(err)
		}
		if reads, writes := s.allow(read("t")) == nil, s.allow(write("t")) == nil; reads != step.reads || writes != step.writes {
			t.Errorf("in %s, ann reads: %v, and writes: %v", step.groups, reads, writes)
		}
	}
}

// An open connection notices when one of its groups gets its first ACL.
func TestAGroupsFirstACL(t *testing.T) {
	s := groupSession()
	if _, err := s.Authenticate(OAuthBearer, BearerMessage("other,late,readers")); err != nil {
		t.Fatal(err)
	}
	listing := api.NewResponse(&api.MetadataResponse{Topics: []*api.TopicInfo{{Name: "t"}}})
	want := func(allowed bool, groups ...string) {
		t.Helper()
		reads := s.allow(read("t")) == nil
		sees := len(s.filter(listing).GetMetadata().GetTopics()) == 1
		if reads != allowed || sees != allowed {
			t.Errorf("ann reads: %v, and sees the topic: %v; want %v", reads, sees, allowed)
		}
		if got := s.principalAt(s.at, s.who.Load()).Groups; !slices.Equal(got, groups) {
			t.Errorf("each question costs the groups %q, want %q", got, groups)
		}
	}
	want(true, "Group:readers")

	denial := groupRule("late", api.Acl_DENY)
	denial.Operation = api.Acl_ALL_OPERATIONS
	view := &access.View{Rules: append(s.gate.View().Rules, denial)}
	s.gate.View = func() *access.View { return view }
	want(false, "Group:late", "Group:readers")
}

func TestARenewalEndsTheFetchSession(t *testing.T) {
	s := groupSession()
	submit := func(use api.AwaitRecordsRequest_Session) api.Code {
		if err := s.allow(api.NewRequest(&api.AwaitRecordsRequest{Session: use})); err != nil {
			t.Fatal(err)
		}
		return s.allowFetchSession(use).GetCode()
	}
	s.Authenticate(OAuthBearer, BearerMessage("readers"))
	if begun, next := submit(api.AwaitRecordsRequest_REPLACE), submit(api.AwaitRecordsRequest_UPDATE); begun != api.Code_OK || next != api.Code_OK {
		t.Fatal(begun, next)
	}
	s.Authenticate(OAuthBearer, BearerMessage("other"))
	if got := submit(api.AwaitRecordsRequest_UPDATE); got != api.Code_NOT_READY {
		t.Errorf("the positions of the former token are still watched: %v", got)
	}
}

func TestMappedCertificates(t *testing.T) {
	g := gateOf(&access.View{Rules: []access.Rule{allow("app", api.Acl_READ, "t"), allow("CN=app,O=Other", api.Acl_READ, "t")}})
	g.Mapping, _ = access.ParseMapping("RULE:^CN=(.*),O=Shop$/$1/L")
	for subject, want := range map[string]api.Code{
		"CN=App,O=Shop": api.Code_OK, "CN=web,O=Shop": api.Code_TOPIC_AUTHORIZATION_FAILED,
		"CN=app,O=Other": api.Code_SASL_AUTHENTICATION_FAILED, "CN=*,O=Shop": api.Code_SASL_AUTHENTICATION_FAILED,
	} {
		c := Client{Owner: access.Principal{Name: access.UserPrefix + subject}, Secure: true, Trust: func() {}}
		s, _ := g.Open(c)
		if got := s.allow(read("t")).GetCode(); got != want {
			t.Errorf("%s: %v, want %v", subject, got, want)
		}
		caller, err := g.Identify(c, "")
		if reads := err == nil && caller.May(access.Need{Operation: api.Acl_READ, Resource: api.Acl_TOPIC, Name: "t"}); reads != (want == api.Code_OK) {
			t.Errorf("%s over HTTP reads: %v, with %v", subject, reads, err)
		}
	}
}
