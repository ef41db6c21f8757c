package session

import (
	"strings"
	"time"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
)

// Authenticate handles one message of a client's authentication, and returns the answer to it.
func (s *Session) Authenticate(mechanism string, message []byte) ([]byte, *api.Error) {
	data, err := s.handleSasl(mechanism, message)
	if err != nil {
		s.refused = err
		s.gate.Report("a client is not let in", s.client.Address, err.Message)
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
	}
	if s.login == nil {
		s.login = Converse(mechanism, at.user)
	}
	data, err := s.login.Step(message)
	if err == nil && s.login.Proven() {
		u := s.login.user
		p := access.Principal{Name: u.Principal()}
		s.who.Store(&identity{principal: p, super: s.gate.IsSuperUser(p, s.client.Address), user: u})
		s.client.Trust()
		s.unregister()
		return data, nil
	}
	if err != nil || s.login.Done() {
		return nil, s.failedLoginError()
	}
	return data, nil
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
	if at := s.gate.currentView(); at != nil && name != "" {
		if c, known := at.user(name); known && c != s.login.user.Credential {
			return api.Errorf(api.Code_NOT_READY, "the node has just heard of user %+q; authenticate again", clip(name))
		}
	}
	return api.Errorf(api.Code_SASL_AUTHENTICATION_FAILED, "there is no user %+q with this password; check both, or see user list", clip(name))
}

// clip shortens a text from a client, to quote it in an error message.
func clip(text string) string {
	return strings.ToValidUTF8(text[:min(len(text), access.MaxUserBytes)], "?")
}
