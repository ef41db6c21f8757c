package kafka

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// login is the state of SASL on a connection. Passwords and tokens are checked by the connection's session.
type login struct {
	// mechanism is the one that the client chose; empty before the handshake.
	mechanism string
	// raw: the client's frames hold bare SASL messages, from a handshake of version 0 until the
	// login is done.
	raw bool
	// renewable: the login is done, and its lifetime is limited.
	renewable bool
	// refused is why a token was refused. It is the answer to the client's next message.
	refused *api.Error
}

// saslHandshake chooses the mechanism. Only a login with a token can be repeated (KIP-368),
// because one with a password lasts until the password changes.
func saslHandshake(x *exchange, q *kmsg.SASLHandshakeRequest, out *kmsg.SASLHandshakeResponse) {
	c := x.conn
	renews := c.login.renewable && q.Mechanism == c.login.mechanism && q.Version > 0
	if len(c.cfg.Mechanisms) == 0 || c.login.mechanism != "" && !renews {
		out.ErrorCode = codeIllegalSASLState
		return
	}
	out.SupportedMechanisms = c.cfg.Mechanisms
	if !slices.Contains(c.cfg.Mechanisms, q.Mechanism) {
		out.ErrorCode = codeUnsupportedSASLMechanism
		x.err = fmt.Errorf("client %+.64q asks for the SASL mechanism %+.32q; this connection offers %s, and PLAIN needs TLS or --sasl-plain-without-tls, and OAUTHBEARER also --oauth-issuer",
			x.clientID, q.Mechanism, strings.Join(c.cfg.Mechanisms, ", "))
		c.cfg.Witness.Refused(x.err)
		return
	}
	c.login, c.cfg.LoginRequired = login{mechanism: q.Mechanism, raw: q.Version == 0}, true
}
