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

// A link renews its token without breaking, also if the source fails once. A node that needs TLS is sent no token.
func TestLinkRenewsItsToken(t *testing.T) {
	t.Parallel()
	var asked, verified atomic.Int64
	connect := func(withoutTLS bool) *asker {
		d := &doorkeeper{}
		d.view.Store(&access.View{})
		g := d.guard()
		g.PlainWithoutTLS, g.VerifyToken = withoutTLS, func(token string) (session.Grant, *api.Error) {
			verified.Add(1)
			return session.Grant{Name: token, End: time.Now().Add(5 * time.Second), Revoked: new(atomic.Bool)}, nil
		}
		a := serveGuarded(t, g).answerAll().asker(nil)
		a.token = func(context.Context) (string, error) {
			if asked.Add(1) == 2 {
				return "", errors.New("the issuer is down")
			}
			return "root", nil
		}
		return a
	}
	if connect(false).want("without TLS", read("t"), api.Code_SASL_AUTHENTICATION_FAILED); asked.Load() != 0 {
		t.Error("the client has sent its token")
	}
	a := connect(true)
	a.want("at first", read("t"), api.Code_OK)
	lost := a.losses()
	if !waitUntil(func() bool { return verified.Load() >= 3 }) || a.losses() > lost {
		t.Errorf("%d tokens, %d broken links", verified.Load(), a.losses())
	}
	a.want("after renewals", read("t"), api.Code_OK)
}
