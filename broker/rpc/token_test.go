package rpc

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/session"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// tokenAsker is a client whose source of tokens fails at the second call.
type tokenAsker struct {
	*asker
	asked, verified atomic.Int64
}

func newTokenAsker(t *testing.T, withoutTLS bool, life time.Duration) *tokenAsker {
	a, d := &tokenAsker{}, &doorkeeper{}
	d.view.Store(&access.View{})
	g := d.guard()
	g.PlainWithoutTLS, g.VerifyToken = withoutTLS, func(token string) (session.Grant, *api.Error) {
		a.verified.Add(1)
		return session.Grant{Name: token, End: time.Now().Add(life), Revoked: new(atomic.Bool)}, nil
	}
	a.asker = serveGuarded(t, g).answerAll().asker(nil)
	a.token = func(context.Context) (string, error) {
		if a.asked.Add(1) == 2 {
			return "", errors.New("the issuer is down")
		}
		return "root", nil
	}
	return a
}

func TestNodeThatNeedsTLSIsSentNoToken(t *testing.T) {
	a := newTokenAsker(t, false, time.Hour)
	if a.want("without TLS", read("t"), api.Code_SASL_AUTHENTICATION_FAILED); a.asked.Load() != 0 {
		t.Error("the client has sent its token")
	}
}

// A link outlasts its first token. A busy machine may miss a renewal, so each further attempt has longer tokens.
func TestLinkRenewsItsToken(t *testing.T) {
	t.Parallel()
	for life := 2 * time.Second; life < time.Minute; life *= 2 {
		a := newTokenAsker(t, true, life)
		first := a.ask(read("t"))
		lost := a.losses()
		time.Sleep(life)
		later := a.ask(read("t"))
		if first == nil && later == nil && a.losses() == lost {
			return
		}
		t.Logf("%d tokens of %v: %d broken links, errors %v and %v", a.verified.Load(), life, a.losses(), first, later)
	}
	t.Error("no link has outlasted its first token")
}

// The node answers a produce only after its client's login has ended. The link ends after that answer, and does
// not wait for a fetch.
func TestEndingLinkAnswersItsProduce(t *testing.T) {
	t.Parallel()
	for _, byToken := range []bool{true, false} {
		d, revoked := &doorkeeper{}, new(atomic.Bool)
		d.view.Store(&access.View{Users: users(t, "root")})
		g := d.guard()
		g.PlainWithoutTLS, g.VerifyToken = true, func(string) (session.Grant, *api.Error) {
			return session.Grant{Name: "root", End: time.Now().Add(time.Hour), Revoked: revoked}, nil
		}
		s := serveGuarded(t, g)
		link, login := s.link(), &Sasl{Mechanism: string(access.Plain), Data: []byte("\x00root\x00toor")}
		if byToken {
			login = &Sasl{Mechanism: session.OAuthBearer, Data: session.BearerMessage("token")}
		}
		exchange := func(m *Requests) []*api.Response {
			if err := link.Send(m); err != nil {
				t.Fatal(err)
			}
			got, err := link.Recv()
			if err != nil {
				t.Fatalf("token %v: %v", byToken, err)
			}
			return got.Responses
		}
		exchange(&Requests{Sasl: login, Requests: []*api.Request{read("t"), produce(1, api.Acks_ALL)}})
		s.await("both requests", func() bool { return s.count() == 2 })
		revoked.Store(true)
		d.view.Store(&access.View{})
		if got := exchange(&Requests{Requests: []*api.Request{produce(2, api.Acks_ALL)}}); got[0].Error == nil || s.count() != 2 {
			t.Errorf("token %v: a later produce is admitted: %v", byToken, got)
		}
		time.Sleep(2 * refusalTime)
		s.Send(s.sender(1), answer(1))
		if got, err := link.Recv(); err != nil || got.Responses[0].Id != 1 || got.Responses[0].Error != nil {
			t.Errorf("token %v: the produce gets %v, %v", byToken, got, err)
		}
		if got, err := link.Recv(); err == nil || status.Code(err) == codes.DeadlineExceeded {
			t.Errorf("token %v: the link goes on: %v, %v", byToken, got, err)
		}
	}
}
