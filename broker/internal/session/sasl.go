package session

import (
	"cmp"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"github.com/reprise-mq/reprise/broker/access"
)

// MaxSasl limits the data of one authentication message, in bytes.
const MaxSasl = 1 << 10

// errProof is the error for every wrong proof. It is always the same, so that an attacker learns
// nothing from it.
var errProof = errors.New("the proof is wrong")

// Lookup returns the user of a name, without credentials if there is no such user.
type Lookup func(name string) access.User

// Conversation is an authentication by SCRAM (RFC 5802) or PLAIN (RFC 4616), on the side that
// checks the password. It does not use the server of our SCRAM library, because that rejects the
// nonce of older releases of librdkafka.
type Conversation struct {
	// mechanism is the one that the client chose. After a successful PLAIN, it is that of the
	// credential which matched.
	mechanism access.Mechanism
	lookup    Lookup
	// decoy is the secret from which missing credentials are made up.
	decoy string
	// user is who the other side claims to be.
	user access.User
	// challenge is set between the two steps of SCRAM.
	challenge    *challenge
	done, proven bool
}

// challenge is what SCRAM's second step needs of the first.
type challenge struct {
	// header is the client's gs2-header.
	header string
	// nonce is clientNonce followed by our own.
	clientNonce, nonce string
	// transcript is the beginning of the AuthMessage, which both sides sign.
	transcript string
}

// Converse starts an authentication. A user without a credential gets a challenge that is derived
// from the secret decoy, so that an outsider cannot tell which users exist.
func Converse(m access.Mechanism, lookup Lookup, decoy string) *Conversation {
	return &Conversation{mechanism: m, lookup: lookup, decoy: decoy}
}

// Step handles a message from the other side, and returns the answer. An error is final.
func (c *Conversation) Step(message []byte) ([]byte, error) {
	reply, ok := "", false
	switch text := string(message); {
	case c.done || len(text) > MaxSasl:
	case c.mechanism == access.Plain:
		ok = c.checkPlain(text)
	case c.challenge != nil:
		reply, ok = c.finishScram(text)
	case c.mechanism.IsScram():
		if reply, ok = c.beginScram(text); ok {
			return []byte(reply), nil
		}
	}
	c.done, c.proven = true, ok
	if !ok {
		return nil, errProof
	}
	return []byte(reply), nil
}

// Fork returns a copy of the conversation that checks the proof against another credential for SCRAM-SHA-256.
// That needs the same salt and iterations, because the challenge has named them.
func (c *Conversation) Fork(other access.Credential) *Conversation {
	fork := *c
	if c.user.Credential != (access.Credential{}) {
		fork.user.Credential = other
	}
	return &fork
}

// Proven reports whether the other side knows the password of an existing user.
func (c *Conversation) Proven() bool { return c.proven }

// beginScram answers "n,[a=NAME],n=NAME,r=NONCE[,EXTENSIONS]". It ignores the extensions, which
// Java's client may send. Names need no unescaping, because no user's name has a comma or "=".
func (c *Conversation) beginScram(text string) (reply string, ok bool) {
	fields := strings.Split(text, ",")
	if len(fields) < 4 || fields[0] != "n" && fields[0] != "y" { // "p=" asks for channel binding
		return "", false
	}
	name, hasName := strings.CutPrefix(fields[2], "n=")
	clientNonce, hasNonce := strings.CutPrefix(fields[3], "r=")
	if !hasName || !hasNonce || fields[1] != "" && fields[1] != "a="+name {
		return "", false
	}
	c.user = c.lookup(name)
	stored, nonce := c.credential(c.mechanism), clientNonce+rand.Text()
	header := fields[0] + "," + fields[1] + ","
	reply = fmt.Sprintf("r=%s,s=%s,i=%d", nonce, toBase64(stored.Salt), stored.Iterations)
	c.challenge = &challenge{header, clientNonce, nonce, text[len(header):] + "," + reply}
	return reply, true
}

// finishScram answers "c=HEADER,r=NONCE[,EXTENSIONS],p=PROOF".
func (c *Conversation) finishScram(text string) (reply string, ok bool) {
	m, asked := c.mechanism, c.challenge
	signed, encoded, _ := strings.Cut(text, ",p=")
	proof, err := base64.StdEncoding.DecodeString(encoded)
	fields := strings.Split(signed, ",")
	if err != nil || len(proof) != m.KeyBytes() || len(fields) < 2 || fields[0] != "c="+toBase64(asked.header) {
		return "", false
	}
	// librdkafka 2.0.2 puts its own nonce in front once more. That allows no replay, because the
	// proof still covers our fresh nonce.
	if fields[1] != "r="+asked.nonce && fields[1] != "r="+asked.clientNonce+asked.nonce {
		return "", false
	}
	stored, transcript := c.credential(m), asked.transcript+","+signed
	clientKey := m.HMAC(stored.StoredKey, transcript)
	subtle.XORBytes(clientKey, clientKey, proof)
	return "v=" + toBase64(m.HMAC(stored.ServerKey, transcript)), c.matches(m, m.Hash(clientKey))
}

// checkPlain checks "[NAME]\0NAME\0PASSWORD" against each of the user's credentials.
func (c *Conversation) checkPlain(text string) bool {
	fields := strings.Split(text, "\x00")
	if len(fields) != 3 || fields[0] != "" && fields[0] != fields[1] {
		return false
	}
	c.user = c.lookup(fields[1])
	for _, m := range []access.Mechanism{access.ScramSHA256, access.ScramSHA512} {
		stored := c.credential(m)
		if given, err := m.Derive(fields[2], stored.Salt, stored.Iterations); err == nil && c.matches(m, []byte(given.StoredKey)) {
			c.mechanism = m
			return true
		}
	}
	return false
}

// credential returns the user's credential, or a decoy that takes as long to check.
func (c *Conversation) credential(m access.Mechanism) access.Credential {
	return cmp.Or(c.user.CredentialFor(m), m.Decoy(c.decoy, c.user.Name))
}

// matches reports whether the user has a credential with this stored key.
func (c *Conversation) matches(m access.Mechanism, storedKey []byte) bool {
	return subtle.ConstantTimeCompare(storedKey, []byte(c.user.CredentialFor(m).StoredKey)) == 1
}

func toBase64[T string | []byte](data T) string {
	return base64.StdEncoding.EncodeToString([]byte(data))
}
