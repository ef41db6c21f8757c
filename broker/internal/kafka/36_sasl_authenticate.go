package kafka

import (
	"errors"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var errNoHandshake = errors.New("it has to follow a SaslHandshake")

// invalidToken is the challenge by which OAUTHBEARER refuses a token. The client acknowledges it, and only
// then gets the error (RFC 7628, section 3.2.2).
const invalidToken = `{"status":"invalid_token"}`

// saslAuthenticate passes one message of a login to the session.
func saslAuthenticate(x *exchange, q *kmsg.SASLAuthenticateRequest, out *kmsg.SASLAuthenticateResponse) {
	c := x.conn
	fail := func(e *api.Error) {
		out.ErrorCode, out.ErrorMessage, x.err = codeSASLAuthenticationFailed, errorMessage(e), loginFailure(e)
	}
	switch {
	case !c.cfg.LoginRequired:
		out.ErrorCode, out.ErrorMessage = codeIllegalSASLState, new("no login is in progress on this connection")
		return
	case c.login.mechanism == "":
		x.hangUp(errNoHandshake)
		return
	case c.login.refused != nil:
		fail(c.login.refused)
		return
	}
	x.ask(&api.SaslRequest{Mechanism: c.login.mechanism, Data: q.SASLAuthBytes}, func(r *api.Response) {
		out.SASLAuthBytes = r.GetSasl().GetData()
		switch e := r.GetError(); {
		case r.GetSasl().GetDone():
			c.cfg.LoginRequired, c.login.raw = false, false
			out.SessionLifetimeMillis = r.GetSasl().LifetimeMs
			c.login.renewable = out.SessionLifetimeMillis > 0
		case e.GetCode() == api.Code_SASL_AUTHENTICATION_FAILED && !x.raw:
			if c.login.mechanism == "OAUTHBEARER" {
				out.SASLAuthBytes, c.login.refused = []byte(invalidToken), e
			} else {
				fail(e)
			}
		case e.GetCode().Retriable():
			x.sendAway(e) // clients give up on any error of a login, but try again after a closed connection
		case e != nil:
			x.hangUp(loginFailure(e)) // a bare message cannot hold an error
		}
	})
}

// loginFailure returns the reason to close a connection, which is logged. The error's own message may quote a
// password that was typed as the user's name.
func loginFailure(e *api.Error) *api.Error { return api.Errorf(e.Code, "the login has failed") }

// decodeRaw reads the frame of a bare SASL message.
func (x *exchange) decodeRaw(frame []byte) {
	x.key, x.raw, x.request = kmsg.SASLAuthenticate, true, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: frame[sizeBytes:]}
}

// encodeRaw returns the frame of a bare SASL message.
func (x *exchange) encodeRaw() []byte {
	message := x.response.(*kmsg.SASLAuthenticateResponse).SASLAuthBytes
	return append(order.AppendUint32(nil, uint32(len(message))), message...)
}
