package access

import (
	"cmp"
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
	minSaltBytes = 4
	maxSaltBytes = 64
)

// User is somebody with a password. At least one of the two credentials is set.
type User struct {
	Name string
	// Credential is for SCRAM-SHA-256.
	Credential
	// SHA512 is for SCRAM-SHA-512. It needs api.KafkaLevel.
	SHA512 Credential
}

// Principal returns the name by which ACLs refer to the user.
func (u User) Principal() string { return UserPrefix + u.Name }

// CredentialFor returns the user's credential for a SCRAM mechanism; the zero value if it has none.
func (u User) CredentialFor(m Mechanism) Credential {
	if m == ScramSHA512 {
		return u.SHA512
	}
	return u.Credential
}

// With returns the user with another credential for a SCRAM mechanism.
func (u User) With(m Mechanism, c Credential) User {
	if m == ScramSHA512 {
		u.SHA512 = c
	} else {
		u.Credential = c
	}
	return u
}

// HasPair reports whether both credentials were made together from one password, as Reprise's clients make
// them. It goes by their form, so that it also holds for the users of earlier releases and of backups. Kafka's
// tools make longer salts.
func (u User) HasPair() bool {
	isOurs := func(c Credential) bool { return len(c.Salt) == SaltBytes && c.Iterations == MinIterations }
	return isOurs(u.Credential) && isOurs(u.SHA512)
}

// Check returns an error if the user is not valid.
func (u User) Check() *api.Error {
	err := CheckUserName(u.Name)
	if u.SHA512.IsSet() {
		err = cmp.Or(err, ScramSHA512.Check(u.SHA512))
	}
	if u.Credential.IsSet() || !u.SHA512.IsSet() {
		err = cmp.Or(err, ScramSHA256.Check(u.Credential))
	}
	return err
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

// Decoy returns the decoy credential for SCRAM-SHA-256; see Mechanism.Decoy.
func Decoy(secret, name string) Credential { return ScramSHA256.Decoy(secret, name) }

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
