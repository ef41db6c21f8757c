package rpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/session"
)

// TokenSource returns an OAuth access token. It is called for each new link, and several times before a link's
// token expires, so it should cache its token. Calls may overlap. It must return when ctx ends.
type TokenSource func(ctx context.Context) (token string, err error)

const (
	// tokenID is the id of the requests that carry a token.
	tokenID = math.MaxUint64 - 2
	// minRenewalPause is the least time between two renewals on a link.
	minRenewalPause = 250 * time.Millisecond
)

// tokenLogin keeps one link of a client authenticated by tokens.
type tokenLogin struct {
	source TokenSource
	// due is when the node wants another token at the latest.
	due time.Time
	// answers has room for the one that renew waits for.
	answers chan *api.Response
}

// begin authenticates a new link. Its first message is empty, so that no token is sent to a node that would
// refuse it, for example for lack of TLS.
func (t *tokenLogin) begin(ctx context.Context, s Broker_LinkClient) error {
	if err := t.exchange(s, nil); err != nil {
		return err
	}
	token, err := t.source(ctx)
	switch {
	case err != nil:
		return status.Errorf(codes.Unauthenticated, "get a token: %v", err) // a status, so that the client retries
	case len(token) > session.MaxTokenBytes:
		return fmt.Errorf("the token has %d bytes, and may have %d; have the issuer leave claims out", len(token), session.MaxTokenBytes)
	}
	return t.exchange(s, session.BearerMessage(token))
}

func (t *tokenLogin) exchange(s Broker_LinkClient, message []byte) error {
	if err := s.Send(bearerRequest(message)); err != nil && !errors.Is(err, io.EOF) { // after EOF, Recv has the reason
		return err
	}
	batch, err := s.Recv()
	switch {
	case err != nil:
		return err
	case len(batch.Responses) != 1:
		return errors.New("the node does not answer the login")
	case batch.Responses[0].Error != nil:
		return refusalError{batch.Responses[0].Error}
	}
	t.extend(batch.Responses[0])
	return nil
}

// renew sends a token whenever half of the remaining time has passed, until the link ends. So the client
// need not understand tokens, and a source that fails or still has the old token is asked again in time.
func (t *tokenLogin) renew(l *link) {
	for {
		select {
		case <-time.After(max(time.Until(t.due)/2, minRenewalPause)):
		case <-l.ctx.Done():
			return
		}
		token, err := t.source(l.ctx)
		if err != nil {
			continue // if it lasts, the node ends the link, and the next one reports the error
		}
		l.out.put(encode(bearerRequest(session.BearerMessage(token))))
		select {
		case r := <-t.answers:
			t.extend(r)
		case <-l.ctx.Done():
			return
		}
	}
}

// take passes the node's answer to renew.
func (t *tokenLogin) take(r *api.Response) {
	select {
	case t.answers <- r:
	default:
	}
}

func (t *tokenLogin) extend(r *api.Response) {
	if r.GetSasl().GetDone() {
		t.due = time.Now().Add(time.Duration(r.GetSasl().LifetimeMs) * time.Millisecond)
	}
}

func bearerRequest(message []byte) *Requests {
	q := api.NewRequest(&api.SaslRequest{Mechanism: session.OAuthBearer, Data: message})
	q.Id = tokenID
	return &Requests{Requests: []*api.Request{q}}
}
