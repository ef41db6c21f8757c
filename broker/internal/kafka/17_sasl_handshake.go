package kafka

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// login is the state of SASL on a connection. The passwords are checked by the connection's session.
type login struct {
	// mechanism is the one that the client chose; empty before the handshake.
	mechanism string
	// raw: the client's frames hold bare SASL messages, from a handshake of version 0 until the
	// login is done.
	raw bool
}

// saslHandshake chooses the mechanism. A connection logs in only once: clients repeat a login only
// if its lifetime is limited, and ours lasts until the password changes.
func saslHandshake(x *exchange, q *kmsg.SASLHandshakeRequest, out *kmsg.SASLHandshakeResponse) {
	c := x.conn
	if len(c.cfg.Mechanisms) == 0 || c.login.mechanism != "" {
		out.ErrorCode = codeIllegalSASLState
		return
	}
	out.SupportedMechanisms = c.cfg.Mechanisms
	if !slices.Contains(c.cfg.Mechanisms, q.Mechanism) {
		out.ErrorCode = codeUnsupportedSASLMechanism
		x.err = fmt.Errorf("client %+.64q asks for the SASL mechanism %+.32q; this connection offers %s, and PLAIN needs TLS or --sasl-plain-without-tls",
			x.clientID, q.Mechanism, strings.Join(c.cfg.Mechanisms, ", "))
		return
	}
	c.login, c.cfg.LoginRequired = login{mechanism: q.Mechanism, raw: q.Version == 0}, true
}
