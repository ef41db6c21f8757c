package session

import (
	"errors"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/xdg-go/scram"
)

// MaxSasl limits the data of one authentication message, in bytes.
const MaxSasl = 1 << 10

// Conversation is an authentication, on the side that checks the password.
type Conversation struct {
	mechanism string
	scram     *scram.ServerConversation
	// user is the user that the other side claims to be. An unknown user has a decoy credential.
	user access.User
	// known is true if the user exists.
	known bool
}

// Converse starts the server side of a SCRAM authentication. lookup returns a user's credential and
// whether the user exists. For an unknown user it must return a decoy credential, so that an
// outsider cannot tell which users exist.
func Converse(mechanism string, lookup func(name string) (c access.Credential, known bool)) *Conversation {
	c := &Conversation{mechanism: mechanism}
	server, err := scram.SHA256.NewServer(func(name string) (scram.StoredCredentials, error) {
		c.user.Name = name
		c.user.Credential, c.known = lookup(name)
		return scram.StoredCredentials{
			KeyFactors: scram.KeyFactors{Salt: c.user.Salt, Iters: c.user.Iterations},
			StoredKey:  []byte(c.user.StoredKey), ServerKey: []byte(c.user.ServerKey),
		}, nil
	})
	if err != nil {
		panic("session: " + err.Error()) // the library never returns an error here
	}
	c.scram = server.NewConversation()
	return c
}

// errProof is the error for every wrong proof. It is always the same, so that an attacker learns
// nothing from it.
var errProof = errors.New("the proof is wrong")

// Step handles a message from the other side, and returns the answer. To learn whether the
// authentication has succeeded, call Proven() afterwards.
func (c *Conversation) Step(message []byte) ([]byte, error) {
	if len(message) > MaxSasl || c.mechanism != "SCRAM-SHA-256" {
		return nil, errProof
	}
	reply, err := c.scram.Step(string(message))
	if err != nil || c.scram.AuthzID() != "" && c.scram.AuthzID() != c.user.Name {
		return nil, errProof
	}
	return []byte(reply), nil
}

// Proven reports whether the other side knows the password of an existing user.
func (c *Conversation) Proven() bool { return c.scram.Valid() && c.known }

// Done reports whether the conversation expects no further message.
func (c *Conversation) Done() bool { return c.scram.Done() }
