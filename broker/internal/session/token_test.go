package session

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
)

// tokenSession accepts the token "secret", for a minute.
func tokenSession(c Client) *Session {
	g := gateOf(&access.View{Rules: []access.Rule{allow("a,b", api.Acl_READ, "t")}})
	g.VerifyToken = func(token string) (Grant, *api.Error) {
		if token != "secret" {
			return Grant{}, tokenError("wrong")
		}
		return Grant{Name: "a,b", End: time.Now().Add(time.Minute), Revoked: new(atomic.Bool)}, nil
	}
	c.Trust, c.Answer = func() {}, func(*api.Response) {}
	s, _ := g.Open(c)
	return s
}

// bearerMessages says which messages log in. | stands for the separator.
var bearerMessages = map[string]bool{
	"n,,|auth=Bearer secret||":                        true,
	"y,a=a=2Cb,|host=h|auth=bearer  secret|a=b,|c=||": true,
	"n,a=bob,|auth=Bearer secret||":                   false,
	"p=tls-unique,,|auth=Bearer secret||":             false,
	"n,,|auth=Bearer secret|":                         false,
	"n,,|auth=Basic secret||":                         false,
	"n,,|auth=Bearer x|auth=Bearer secret||":          false,
	"n,,|auth=Bearer secret|x||":                      false,
	"n,|auth=Bearer secret||":                         false,
	"|":                                               false,
	"":                                                false,
}

func FuzzBearerMessage(f *testing.F) {
	for message := range bearerMessages {
		f.Add(message)
	}
	f.Fuzz(func(t *testing.T, message string) {
		s := tokenSession(Client{Secure: true, Gateway: true})
		_, err := s.Authenticate(OAuthBearer, []byte(strings.ReplaceAll(message, "|", "\x01")))
		in := !s.IsAnonymous()
		if want, known := bearerMessages[message]; known && in != want || in != (err == nil) ||
			in && !strings.Contains(message, "secret") || strings.Contains(err.GetMessage(), "secret") {
			t.Errorf("%q: logged in: %v, error %v", message, in, err)
		}
	})
}

func TestTokenOfASuperUserCopiesShares(t *testing.T) {
	s, ranges := tokenSession(Client{Secure: true}), []*api.ShareRange{{}}
	s.Authenticate(OAuthBearer, BearerMessage("secret"))
	for q, copies := range map[api.RequestBody]bool{
		&api.DescribeSharesRequest{}:                         true,
		&api.AlterShareRequest{Ranges: ranges}:               true,
		&api.AlterShareRequest{Ranges: ranges, Epoch: 1}:     false,
		&api.AlterShareRequest{Ranges: ranges, Delete: true}: false,
		&api.AlterShareRequest{}:                             false,
		&api.JoinRequest{}:                                   false,
	} {
		for _, super := range []bool{false, true} {
			s.who.Load().super = super
			if err := s.allow(api.NewRequest(q)); (err == nil) != (super && copies) {
				t.Errorf("%T %v, super user %v: %v", q, q, super, err)
			}
		}
	}
}

func TestTokensNeedTLS(t *testing.T) {
	for _, allowed := range []bool{false, true} {
		s := tokenSession(Client{})
		s.gate.PlainWithoutTLS = allowed
		_, err := s.Authenticate(OAuthBearer, BearerMessage("secret"))
		if (err == nil) != allowed || slices.Contains(s.Mechanisms(), OAuthBearer) != allowed {
			t.Errorf("allowed: %v, but the login gives %v, and %v are offered", allowed, err, s.Mechanisms())
		}
	}
}

func TestLifeOfATokenSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ended atomic.Bool
		s := tokenSession(Client{Secure: true, Expire: func() { ended.Store(true) }})
		want := func(when string, alive bool) {
			if err := s.allow(read("t")); (err == nil) != alive || ended.Swap(false) == alive {
				t.Errorf("%s: %v", when, err)
			}
		}
		for range 2 {
			if _, err := s.Authenticate(OAuthBearer, BearerMessage("secret")); err != nil || s.grant().lifetimeMs() != 55_000 {
				t.Fatalf("%v, %+v", err, s.grant())
			}
			time.Sleep(59 * time.Second)
		}
		want("after a renewal", true)
		q := write("t")
		if s.Submit(q); q.User != "a,b" {
			t.Errorf("quotas apply to user %q", q.User)
		}
		s.Authenticate(OAuthBearer, BearerMessage("wrong"))
		want("after a failed renewal", true)
		if _, err := s.Authenticate("SCRAM-SHA-256", []byte("n,,n=ann,r=nonce")); err == nil {
			t.Error("a password may follow a token")
		}
		s.grant().Revoked.Store(true)
		want("without its key", false)
		s.grant().Revoked.Store(false)
		time.Sleep(time.Second)
		want("at its end", false)
	})
}
