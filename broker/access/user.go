package access

import (
	"crypto/hmac"
	"crypto/sha256"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
)

// Limits for users. The range of SCRAM iterations is the same as in Kafka.
const (
	MaxUserBytes  = 64
	MinIterations = 4096
	MaxIterations = 16384
	// KeyBytes is the length of a key of SCRAM-SHA-256, and of the secret in View.Decoy.
	KeyBytes = sha256.Size
	// SaltBytes is the length of the salts that Reprise generates.
	SaltBytes    = 16
	minSaltBytes = 8
	maxSaltBytes = 64
)

// User is somebody with a password.
type User struct {
	Name string
	Credential
}

// Credential is what a node stores instead of a password (RFC 5802). With StoredKey the node checks
// that a client knows the password. With ServerKey it proves to the client that it has the
// credential.
type Credential struct {
	Salt                 string
	Iterations           int
	StoredKey, ServerKey string
}

// Principal returns the name by which ACLs refer to the user.
func (u User) Principal() string { return UserPrefix + u.Name }

// Check returns an error if the user is not valid.
func (u User) Check() *api.Error {
	switch {
	case CheckUserName(u.Name) != nil:
		return CheckUserName(u.Name)
	case u.Iterations < MinIterations || u.Iterations > MaxIterations:
		return api.Errorf(api.Code_INVALID_REQUEST, "a password is hashed %d to %d times, not %d", MinIterations, MaxIterations, u.Iterations)
	case len(u.Salt) < minSaltBytes || len(u.Salt) > maxSaltBytes || len(u.StoredKey) != KeyBytes || len(u.ServerKey) != KeyBytes:
		return api.Errorf(api.Code_INVALID_REQUEST, "a credential has a salt of %d to %d bytes and two keys of %d, not %d, %d and %d",
			minSaltBytes, maxSaltBytes, KeyBytes, len(u.Salt), len(u.StoredKey), len(u.ServerKey))
	}
	return nil
}

// CheckUserName returns an error if a user cannot have the name. Only a few ASCII characters are
// allowed, so that there is only one way to write a name (RFC 4013).
func CheckUserName(name string) *api.Error {
	const others = "._-@"
	ok := len(name) >= 1 && len(name) <= MaxUserBytes
	for i := 0; ok && i < len(name); i++ {
		c := name[i]
		ok = 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || strings.IndexByte(others, c) >= 0
	}
	if !ok {
		return api.Errorf(api.Code_INVALID_REQUEST,
			"%+q cannot name a user; use 1 to %d of the characters a-z A-Z 0-9 . _ - @", clip(name), MaxUserBytes)
	}
	return nil
}

// Decoy returns a credential for a user that does not exist. No password matches it. Every node
// gives the same decoy for the same name, so an attacker cannot find out which users exist.
func Decoy(secret, name string) Credential {
	of := func(what string) string {
		h := hmac.New(sha256.New, []byte(secret))
		h.Write([]byte(what + "/" + name))
		return string(h.Sum(nil))
	}
	return Credential{Salt: of("salt")[:SaltBytes], Iterations: MinIterations, StoredKey: of("stored"), ServerKey: of("server")}
}

// View is what a node knows of users and ACLs at one moment. Its contents never change.
type View struct {
	// Version counts the changes of users and ACLs. Views of one cluster with the same version are
	// equal.
	Version uint64
	// Users are in the order of their names, and Rules in the order of Rule.Compare.
	Users []User
	Rules []Rule
	// Decoy is the secret from which nodes derive fake credentials for unknown user names, so that
	// a login attempt does not reveal whether a user exists.
	Decoy string
}
