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
