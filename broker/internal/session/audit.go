package session

import (
	"cmp"
	"strings"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/audit"
)

// This file tells the audit log of logins. The session's audit.Trail has the denials and changes.

// The mechanisms of the audit log besides those of SASL.
const (
	// ByCertificate is a login by the certificate of a TLS handshake.
	ByCertificate = "certificate"
	// ByNothing stands for a client that has shown nothing by which it could log in.
	ByNothing = "none"
)

// Trail returns the client's part of the audit log.
func (s *Session) Trail() *audit.Trail { return s.trail }

// Principal returns the client's name. Any goroutine may call it.
func (s *Session) Principal() string {
	if who := s.who.Load(); who != nil {
		return who.principal.Name
	}
	return access.Anonymous
}

// AuditRefusal logs that the transport sends the client away before a login. Any goroutine may call it.
func (s *Session) AuditRefusal(why string) {
	s.gate.Audit.Write(audit.Line{Event: audit.Login, Outcome: audit.Failed, Source: s.source(), Mechanism: ByNothing, Error: why})
}

// beginTrail follows a session that the gate has opened.
func (s *Session) beginTrail() {
	s.trail = s.gate.Audit.Follow(s.source(), s.client.Origin)
	s.auditLogin()
}

func (s *Session) source() audit.Source {
	source := audit.Source{Address: s.client.Address, Listener: s.client.Listener, Protocol: audit.GRPC}
	switch {
	case s.client.Gateway:
		source.Protocol = audit.Kafka
	case s.isCaller:
		source.Protocol = audit.HTTP
	}
	return source
}

// auditLogin logs who the client has proven to be, if anybody.
func (s *Session) auditLogin() {
	who := s.who.Load()
	line := audit.Line{Event: audit.Login, Outcome: audit.OK, Source: s.source(), Principal: s.Principal()}
	switch {
	case who == nil:
		return
	case who.grant != nil:
		line.Mechanism = OAuthBearer
	case who.user.Name != "":
		line.Mechanism = s.passwordMechanism()
	case line.Principal != access.Anonymous:
		line.Mechanism = ByCertificate
	default:
		return
	}
	if s.client.Single || s.isCaller {
		s.gate.Audit.WriteOnce(line)
	} else {
		s.gate.Audit.Write(line)
	}
}

// passwordMechanism does not trust the name that the client sends with each step.
func (s *Session) passwordMechanism() string {
	if s.login == nil || s.login.challenge == nil {
		return string(access.Plain)
	}
	return string(s.login.mechanism)
}

// auditFailure logs a failed login. It logs an error once, although each later request of the link gets it too.
// mechanism is the one that the client has named, if any.
func (s *Session) auditFailure(mechanism string, err *api.Error) {
	repeated := s.audited == err
	s.audited = err
	// A node that knows no users yet has not looked at what the client has shown.
	if repeated || s.gate.currentView() == nil {
		return
	}
	if s.login != nil {
		mechanism = string(s.login.mechanism) // only the first step has to name it
	}
	line := audit.Line{Event: audit.Login, Outcome: audit.Failed, Source: s.source(), Mechanism: ByNothing, Error: s.loggable(err)}
	if m := access.Mechanism(mechanism); m.IsScram() || m == access.Plain || mechanism == OAuthBearer {
		line.Mechanism = mechanism
	}
	if u := s.claimedUser(); u != nil {
		line.Principal = u.Principal()
	} else if s.grant() != nil {
		line.Principal = s.Principal()
	}
	s.gate.Audit.Write(line)
}

// mechanismOf returns the mechanism of SASL that stands for the scheme of an Authorization header.
func mechanismOf(authorization string) string {
	scheme, _, _ := strings.Cut(authorization, " ")
	return map[string]string{"basic": string(access.Plain), "bearer": OAuthBearer}[strings.ToLower(scheme)]
}

// claimedUser returns the user that the client has named in its login, or nil if there is no such user.
func (s *Session) claimedUser() *access.User {
	if s.login == nil || !cmp.Or(s.login.user.Credential, s.login.user.SHA512).IsSet() {
		return nil
	}
	return &s.login.user
}

// loggable returns the reason of a failed login for any log. That must not quote the name of an unknown user,
// which may be a password that was typed into the wrong field.
func (s *Session) loggable(err *api.Error) string {
	if s.login != nil && s.claimedUser() == nil {
		return "the client names no user that exists; the name is not logged, because it may be a password"
	}
	return err.Message
}

// Audit logs a line about the request, with the caller's name and address.
func (c *Caller) Audit(line audit.Line) {
	line.Principal = c.session.Principal()
	line.Source = c.session.source()
	c.session.gate.Audit.Write(line)
}
