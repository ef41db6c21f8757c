package session

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"strings"
	"sync"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
)

// Caller is the authenticated sender of one HTTP request. It has no link to the node, and only answers
// questions about permissions. One goroutine at a time may use it.
type Caller struct {
	session *Session
	// confirmed: the ACLs were brought up to date for this request, or unsure says why they were not.
	confirmed bool
	unsure    *api.Error
}

// Identify authenticates a request by its Authorization header, or else by the client's certificate. It may block
// for seconds. The error's code is SASL_AUTHENTICATION_FAILED unless a retry may succeed. Of the client's
// functions, only Trust is used.
func (g *Gate) Identify(c Client, authorization string) (*Caller, *api.Error) {
	s, err := g.logInCaller(c, authorization)
	if err.GetCode() == api.Code_NOT_READY {
		// The node may have just heard of the user, and few HTTP clients would try again by themselves.
		s, err = g.logInCaller(c, authorization)
	}
	if err != nil {
		s.auditFailure(mechanismOf(authorization), err)
		return nil, err
	}
	s.auditLogin()
	if g.Required {
		if err := s.refresh(); err != nil {
			return nil, err
		}
	}
	c.Trust()
	return &Caller{session: s}, nil
}

// May reports whether the caller has a permission. Like Session.allow, it waits for the latest ACLs before
// it denies anything, but only once for all questions of the request.
func (c *Caller) May(n access.Need) bool {
	s := c.session
	if !s.gate.Required || s.who.Load().super || s.isAllowed(n) {
		return true
	}
	if c.confirmed {
		return false
	}
	c.confirmed = true
	c.unsure = s.gate.Confirm()
	return s.refresh() == nil && s.isAllowed(n)
}

// Unsure returns an error if May has denied something by ACLs that may be out of date.
func (c *Caller) Unsure() *api.Error { return c.unsure }

// logInCaller returns a session that the gate does not list, because no answer of the node ever goes to it.
func (g *Gate) logInCaller(c Client, authorization string) (*Session, *api.Error) {
	s := &Session{gate: g, client: c, isCaller: true}
	scheme, credentials, _ := strings.Cut(authorization, " ")
	credentials = strings.TrimSpace(credentials)
	switch {
	case !g.Required:
		return s, nil
	case strings.EqualFold(scheme, "Basic"):
		return s, s.logInByBasic(credentials)
	case strings.EqualFold(scheme, "Bearer"):
		return s, s.authenticateStranger(OAuthBearer, BearerMessage(credentials))
	case authorization == "":
		if owner, ok := g.PrincipalOf(c.Owner, c.Address); ok {
			s.become(identity{principal: owner})
			return s, nil
		}
		if c.LoginOptional {
			s.become(anonymous)
			return s, nil
		}
	}
	return s, api.Errorf(api.Code_SASL_AUTHENTICATION_FAILED,
		"this node requires authentication: send a user and password (Basic), a token (Bearer), or a client certificate that it accepts")
}

// logInByBasic checks the credentials of HTTP's Basic scheme (RFC 7617).
func (s *Session) logInByBasic(encoded string) *api.Error {
	decoded, err := base64.StdEncoding.DecodeString(encoded)
	name, password, paired := strings.Cut(string(decoded), ":")
	switch {
	case err != nil || !paired:
		return api.Errorf(api.Code_SASL_AUTHENTICATION_FAILED, "the Authorization header is malformed; after Basic it needs USER:PASSWORD in base64")
	case !s.takesPlain():
		return api.Errorf(api.Code_SASL_AUTHENTICATION_FAILED, "Basic sends the password itself, so this node accepts it only over TLS")
	}

	if who, ok := s.gate.passwords.find(name, password); ok {
		s.become(who)
		if s.checkPassword() == nil {
			return nil
		}
	}
	if err := s.authenticateStranger(string(access.Plain), []byte("\x00"+name+"\x00"+password)); err != nil {
		return err
	}
	s.gate.passwords.keep(*s.who.Load(), password)
	return nil
}

// authenticateStranger is Authenticate within the limit that all protocols share. With the pause after a
// failure, that limit bounds the rate of guesses.
func (s *Session) authenticateStranger(mechanism string, message []byte) *api.Error {
	if !s.gate.Strangers.Enter() {
		return api.Errorf(api.Code_OVERLOADED, "too many clients are authenticating; retry after a pause")
	}
	defer s.gate.Strangers.Leave()
	_, err := s.Authenticate(mechanism, message)
	return err
}

// passwords remembers the last password that each user has proven. HTTP sends the password with every request,
// and deriving a key from it takes milliseconds. An entry counts only while the user has the credential in it.
type passwords struct {
	mu     sync.Mutex
	proven map[string]provenPassword // by the user's name; at most access.MaxUsers
}

type provenPassword struct {
	who identity
	// digest stands for the password, which is not kept.
	digest [sha256.Size]byte
}

func (p *passwords) find(name, password string) (identity, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	known, there := p.proven[name]
	given := digestOf(known.who, password)
	return known.who, there && subtle.ConstantTimeCompare(given[:], known.digest[:]) == 1
}

func (p *passwords) keep(who identity, password string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	// Only the entries of deleted users can take the map to its limit.
	if p.proven == nil || len(p.proven) >= access.MaxUsers {
		p.proven = make(map[string]provenPassword)
	}
	p.proven[who.user.Name] = provenPassword{who: who, digest: digestOf(who, password)}
}

func digestOf(who identity, password string) [sha256.Size]byte {
	return sha256.Sum256([]byte(who.user.CredentialFor(who.mechanism).Salt + password))
}
