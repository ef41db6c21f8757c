package session

import (
	"sync/atomic"
	"time"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
)

const (
	// A client is told that its session ends up to renewalMargin sooner than it does. Kafka's clients wait for
	// their pending fetch before they authenticate again.
	renewalMargin = 5 * time.Second
	// maxLifetime limits what a client is told, because clients compute with it in nanoseconds.
	maxLifetime = 24 * time.Hour
)

// Grant is what a valid token proves.
type Grant struct {
	// Name is the token's owner, without access.UserPrefix.
	Name string
	// Groups are the owner's groups, without access.GroupPrefix.
	Groups []string
	// End is when the token is no longer accepted.
	End time.Time
	// Revoked becomes true if the issuer removes the token's key.
	Revoked *atomic.Bool
}

// lifetimeMs returns within how many milliseconds the client should authenticate again; at least 1.
func (g *Grant) lifetimeMs() int64 {
	left := min(time.Until(g.End), maxLifetime)
	return max(1, (left - min(left/2, renewalMargin)).Milliseconds())
}

// principal returns the token's owner, with its groups.
func (g *Grant) principal() access.Principal {
	p := access.Principal{Name: access.UserPrefix + g.Name}
	for _, name := range g.Groups {
		p.Groups = append(p.Groups, access.GroupPrefix+name)
	}
	return p
}

// CheckToken returns what a token proves that came by a link with or without encryption. It may block for seconds.
func (g *Gate) CheckToken(token string, secure bool) (Grant, *api.Error) {
	if err := g.checkTakesTokens(secure); err != nil {
		return Grant{}, err
	}
	if len(token) > MaxTokenBytes {
		return Grant{}, tokenError("the token is too long; have the issuer leave claims out")
	}
	grant, err := g.VerifyToken(token)
	switch principal := access.UserPrefix + grant.Name; {
	case err != nil:
	case !access.ValidPrincipal(principal), principal == access.Everyone, principal == access.Anonymous:
		// Anonymous is often a super user, for an open listener that only the inner network can reach.
		err = tokenError("the token's principal is invalid; choose another --oauth-principal-claim")
	default:
		return grant, nil
	}
	time.Sleep(g.pause)
	return Grant{}, err
}

func (g *Gate) checkTakesTokens(secure bool) *api.Error {
	switch {
	case g.VerifyToken == nil:
		return tokenError("this node accepts no tokens; start it with --oauth-issuer, or log in as a user")
	case !secure && !g.PlainWithoutTLS:
		return tokenError("whoever reads a token can use it, so this node accepts tokens only over TLS")
	}
	return nil
}

// handleBearer handles a message of OAuthBearer, at the first login or a later one (KIP-368).
func (s *Session) handleBearer(message []byte) *api.Error {
	if len(message) == 0 && !s.client.Gateway {
		return s.gate.checkTakesTokens(s.client.Secure) // the client asks before it reveals its token
	}
	token, actAs, ok := parseBearer(string(message))
	if !ok {
		return tokenError("the message of OAUTHBEARER is malformed; see RFC 7628")
	}
	grant, err := s.gate.CheckToken(token, s.client.Secure)
	switch earlier := s.grant(); {
	case err != nil:
		return err
	case actAs != "" && actAs != grant.Name:
		return tokenError("the authorization id is not the token's principal; leave it out")
	case earlier != nil && earlier.Name != grant.Name:
		return tokenError("the new token has another principal; open a new connection for it")
	}
	s.logIn(identity{principal: grant.principal(), grant: &grant})
	s.stopExpiry()
	if s.client.Expire != nil {
		s.expiry = time.AfterFunc(time.Until(grant.End), s.expire)
	}
	return nil
}

func (s *Session) stopExpiry() {
	if s.expiry != nil {
		s.expiry.Stop()
	}
}

// grant returns nil unless the client has logged in with a token.
func (s *Session) grant() *Grant {
	if who := s.who.Load(); who != nil {
		return who.grant
	}
	return nil
}

// hasExpired reports whether the client's token has expired, or its key was removed.
func (s *Session) hasExpired() bool {
	g := s.grant()
	return g != nil && (g.Revoked.Load() || !time.Now().Before(g.End))
}

// WhyExpired says why an expired session gets nothing more.
const WhyExpired = "the token has expired, or the issuer has removed its key; authenticate with a new one"

// expire ends the link of an expired session, if its transport wants that.
func (s *Session) expire() {
	if s.client.Expire != nil {
		s.End(s.client.Expire)
	}
}

// expiredError looks like a broken link, because a client gives up after a refusal, and may have a new token.
func (s *Session) expiredError() *api.Error {
	if s.client.Gateway {
		return tokenError(WhyExpired) // the gateway hangs up at this code
	}
	return api.Errorf(api.Code_DISCONNECTED, WhyExpired)
}

// isBetweenNodes reports whether only nodes make a request.
func isBetweenNodes(q *api.Request) bool {
	missing, _ := access.Check(q, func(n access.Need) bool { return n.Operation != api.Acl_CLUSTER_ACTION })
	return missing.Operation == api.Acl_CLUSTER_ACTION
}

func tokenError(why string) *api.Error {
	return api.Errorf(api.Code_SASL_AUTHENTICATION_FAILED, "%s", why)
}
