package access

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"hash"

	"github.com/reprise-mq/reprise/broker/api"
)

// Credential is what a node stores instead of a password (RFC 5802). With StoredKey the node checks
// that a client knows the password. With ServerKey it proves to the client that it has the
// credential.
type Credential struct {
	Salt                 string
	Iterations           int
	StoredKey, ServerKey string
}

// CredentialOf converts an api.ScramCredential. nil gives the zero value.
func CredentialOf(c *api.ScramCredential) Credential {
	return Credential{string(c.GetSalt()), int(c.GetIterations()), string(c.GetStoredKey()), string(c.GetServerKey())}
}

// Message converts the credential to an api.ScramCredential. The zero value gives nil.
func (c Credential) Message() *api.ScramCredential {
	if !c.IsSet() {
		return nil
	}
	return &api.ScramCredential{Salt: []byte(c.Salt), Iterations: int32(c.Iterations), StoredKey: []byte(c.StoredKey), ServerKey: []byte(c.ServerKey)}
}

// IsSet reports whether c differs from the zero value, which stands for no credential.
func (c Credential) IsSet() bool { return c != Credential{} }

// Mechanism is the name of a SASL mechanism. Except for IsScram, its methods are only for
// the SCRAM mechanisms.
type Mechanism string

// The mechanisms by which a user proves a password.
const (
	ScramSHA256 Mechanism = "SCRAM-SHA-256"
	ScramSHA512 Mechanism = "SCRAM-SHA-512"
	// Plain sends the password itself (RFC 4616). A node checks it against the SCRAM credentials.
	Plain Mechanism = "PLAIN"
)

// IsScram reports whether users can have a credential for m.
func (m Mechanism) IsScram() bool { return m == ScramSHA256 || m == ScramSHA512 }

// Check returns an error if c is not a valid credential for m.
func (m Mechanism) Check(c Credential) *api.Error {
	switch size := m.KeyBytes(); {
	case c.Iterations < MinIterations || c.Iterations > MaxIterations:
		return api.Errorf(api.Code_INVALID_REQUEST, "a password is hashed %d to %d times, not %d", MinIterations, MaxIterations, c.Iterations)
	case len(c.Salt) < minSaltBytes || len(c.Salt) > maxSaltBytes || len(c.StoredKey) != size || len(c.ServerKey) != size:
		return api.Errorf(api.Code_INVALID_REQUEST, "a credential has a salt of %d to %d bytes and two keys of %d, not %d, %d and %d",
			minSaltBytes, maxSaltBytes, size, len(c.Salt), len(c.StoredKey), len(c.ServerKey))
	}
	return nil
}

// KeyBytes returns the length of the mechanism's keys and salted passwords.
func (m Mechanism) KeyBytes() int { return m.newHash().Size() }

// Derive returns the credential for the bytes of a password. It does not normalize them.
func (m Mechanism) Derive(password, salt string, iterations int) (Credential, error) {
	salted, err := pbkdf2.Key(m.newHash, password, []byte(salt), iterations, m.KeyBytes())
	if err != nil {
		return Credential{}, fmt.Errorf("derive keys of a password: %w", err)
	}
	return m.FromSalted(string(salted), salt, iterations), nil
}

// FromSalted returns the credential for a password that is already salted and hashed.
func (m Mechanism) FromSalted(salted, salt string, iterations int) Credential {
	return Credential{salt, iterations, string(m.Hash(m.HMAC(salted, "Client Key"))), string(m.HMAC(salted, "Server Key"))}
}

// Hash is the function H of RFC 5802.
func (m Mechanism) Hash(data []byte) []byte {
	h := m.newHash()
	h.Write(data)
	return h.Sum(nil)
}

// HMAC is the function HMAC of RFC 5802.
func (m Mechanism) HMAC(key, text string) []byte {
	h := hmac.New(m.newHash, []byte(key))
	h.Write([]byte(text))
	return h.Sum(nil)
}

// Decoy returns a credential for a user that has none. No password matches it. Every node gives
// the same decoy for the same name, so an attacker cannot find out which users exist.
func (m Mechanism) Decoy(secret, name string) Credential {
	of := func(what string) string { return string(m.HMAC(secret, what+"/"+name)) }
	return Credential{Salt: of("salt")[:SaltBytes], Iterations: MinIterations, StoredKey: of("stored"), ServerKey: of("server")}
}

func (m Mechanism) newHash() hash.Hash {
	if m == ScramSHA512 {
		return sha512.New()
	}
	return sha256.New()
}
