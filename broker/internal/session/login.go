package session

import (
	"net/netip"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
)

// Mechanisms lists the SASL mechanisms to offer the client. A node that requires no login offers
// them once there are users, so that clients can begin to use passwords before they have to.
func (s *Session) Mechanisms() []string {
	if view := s.gate.View(); !s.gate.Required && view != nil && len(view.Users) == 0 {
		return nil
	}
	list := []string{string(access.ScramSHA256), string(access.ScramSHA512)}
	if s.takesPlain() {
		list = append(list, string(access.Plain))
	}
	if s.gate.checkTakesTokens(s.client.Secure) == nil {
		list = append(list, OAuthBearer)
	}
	return list
}

// takesPlain is false for a single call, which could only test a password, outside the limit of Gate.Strangers.
func (s *Session) takesPlain() bool {
	return !s.client.Single && (s.client.Secure || s.gate.PlainWithoutTLS)
}

// Authenticate handles one message of a client's authentication, and returns the answer to it.
func (s *Session) Authenticate(mechanism string, message []byte) ([]byte, *api.Error) {
	data, err := s.handleSasl(mechanism, message)
	if err != nil {
		if s.grant() == nil { // after a failed renewal, the former token lasts until its end
			s.refused = err
		}
		s.gate.Report("a client is not let in", s.client.Address, s.loggable(err))
		if !s.isCaller {
			s.auditFailure(mechanism, err)
		}
	}
	return data, err
}

func (s *Session) handleSasl(mechanism string, message []byte) ([]byte, *api.Error) {
	at := s.gate.currentView()
	switch {
	case s.refused != nil:
		return nil, s.refused
	case at == nil:
		return nil, noViewError()
	case mechanism == OAuthBearer && s.login == nil:
		return nil, s.handleBearer(message)
	case s.grant() != nil:
		return nil, tokenError("this link has logged in with a token, and can only renew that")
	case access.Mechanism(mechanism) == access.Plain && !s.takesPlain():
		return nil, api.Errorf(api.Code_SASL_AUTHENTICATION_FAILED, "PLAIN sends the password itself, and is accepted only on a link over TLS; use %s", access.ScramSHA256)
	case s.login == nil:
		s.login = Converse(access.Mechanism(mechanism), at.user, at.view.Decoy)
	}
	data, err := s.login.Step(message)
	if err != nil {
		return nil, s.failedLoginError()
	}
	if u := s.login.user; s.login.Proven() {
		s.logIn(identity{principal: access.Principal{Name: u.Principal()}, user: u, mechanism: s.login.mechanism})
	}
	return data, nil
}

// answerSasl handles an authentication message that came as a request.
func (s *Session) answerSasl(q *api.Request) *api.Error {
	data, err := s.Authenticate(q.GetSasl().Mechanism, q.GetSasl().Data)
	if err == nil {
		step := &api.SaslResponse{Data: data, Done: s.login != nil && s.login.Proven()}
		if g := s.grant(); g != nil {
			step.Done, step.LifetimeMs = true, g.lifetimeMs()
		}
		r := api.NewResponse(step)
		r.Id = q.Id
		s.answer(r)
	}
	return err
}

// logIn ends a successful authentication.
func (s *Session) logIn(who identity) {
	s.become(who)
	if !s.isCaller { // Identify logs a caller's login, also if its password is remembered
		s.auditLogin()
	}
	s.client.Trust()
	s.unregister()
}

// become sets who the client is. A password or token replaces a certificate, with its cached permissions.
func (s *Session) become(who identity) {
	if from, err := netip.ParseAddrPort(s.client.Address); err == nil {
		who.principal.Host = access.HostOf(from.Addr().WithZone("").String())
	}
	who.super = s.gate.Required && s.gate.IsSuperUser(who.principal, s.client.Address)
	s.who.Store(&who)
	s.at = nil
	s.provenAt = nil
	s.watchedAt = nil // a renewed token may have fewer groups
}

// failedLoginError returns the error of a failed authentication. The error does not show whether
// the user exists. If this node has only just learnt of the user or the password, the error asks
// the client to authenticate again.
func (s *Session) failedLoginError() *api.Error {
	time.Sleep(s.gate.pause)
	if err := s.gate.Confirm(); err != nil {
		return err
	}
	name := s.login.user.Name
	if at := s.gate.currentView(); at != nil && at.user(name) != s.login.user {
		return api.Errorf(api.Code_NOT_READY, "the node has just heard of user %+q; authenticate again", clip(name))
	}
	if s.login.mechanism.IsScram() {
		return api.Errorf(api.Code_SASL_AUTHENTICATION_FAILED,
			"there is no user %+q with this password for %s; check both, and set the password again if user list lacks this mechanism", clip(name), s.login.mechanism)
	}
	return api.Errorf(api.Code_SASL_AUTHENTICATION_FAILED, "there is no user %+q with this password; check both, or see user list", clip(name))
}

// clip shortens a text from a client, to quote it in an error message.
func clip(text string) string {
	return strings.ToValidUTF8(text[:min(len(text), access.MaxUserBytes)], "?")
}
