package session

import (
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/audit"
)

// heldNode keeps the requests that it receives.
type heldNode struct{ requests []*api.Request }

func (n *heldNode) Receive(_ env.Endpoint, m *api.Message, _ int) bool {
	n.requests = append(n.requests, m.GetRequest())
	return true
}

func (*heldNode) Lost(env.Endpoint) {}

// A client logs in with a token, and leaves before the node has answered its change.
func TestAuditOfAClientWithAToken(t *testing.T) {
	var text strings.Builder
	node := &heldNode{}
	g := gateOf(&access.View{Users: []access.User{ann}, Rules: []access.Rule{allow("bob", api.Acl_DELETE, "t")}})
	g.node = node
	g.Audit = audit.Start(audit.Config{Handler: slog.NewTextHandler(&text, nil), Warn: slog.Default()})
	g.VerifyToken = func(token string) (Grant, *api.Error) {
		if token != "good-token" {
			return Grant{}, tokenError("wrong")
		}
		return Grant{Name: "bob", End: time.Now().Add(time.Hour), Revoked: new(atomic.Bool)}, nil
	}
	open := func() *Session {
		s, _ := g.Open(Client{Secure: true, Trust: func() {}, Answer: func(*api.Response) {}})
		return s
	}

	refused := open()
	refused.Authenticate(OAuthBearer, BearerMessage("bad-token"))
	refused.Submit(read("t")) // it gets the same error, which is no further login
	guessing := open()
	guessing.Authenticate("SCRAM-SHA-256", []byte("n,,n=ann,r=nonce"))
	guessing.Authenticate("", []byte("a wrong proof"))
	s := open()
	s.Authenticate(OAuthBearer, BearerMessage("good-token"))
	s.Submit(write("t"))
	s.Submit(api.NewRequest(&api.DeleteTopicRequest{Topic: &api.TopicRef{Name: "t"}}))
	s.Close()
	g.Answer(s.name, &api.Response{Id: node.requests[0].Id})
	g.Audit.Close()

	var got []string
	for line := range strings.Lines(text.String()) {
		_, line, _ = strings.Cut(strings.TrimSpace(line), "msg=audit ")
		line, _, _ = strings.Cut(line, " protocol=grpc")
		got = append(got, line)
	}
	want := []string{
		"event=login outcome=failed mechanism=OAUTHBEARER",
		"event=login outcome=failed principal=User:ann mechanism=SCRAM-SHA-256",
		"event=login outcome=ok principal=User:bob mechanism=OAUTHBEARER",
		"event=denial outcome=denied principal=User:bob operation=WRITE resource=topic:t",
		"event=admin outcome=ok principal=User:bob action=delete_topic resource=topic:t",
	}
	if !slices.Equal(got, want) || strings.Contains(text.String(), "-token") {
		t.Errorf("got:\n%s\nwant:\n%s", text.String(), strings.Join(want, "\n"))
	}
}
