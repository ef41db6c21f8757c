package conformance_test

import (
	"cmp"
	"crypto/pbkdf2"
	"errors"
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/xdg-go/scram"
)

const (
	password = "script-secret" // of every user
	loggedIn = "logged in"
)

// login holds a SCRAM conversation, and returns how it ended.
func (r *run) login(c *conn, user string, options map[string]string) string {
	mechanism, hash := cmp.Or(options["mechanism"], "SCRAM-SHA-256"), scram.SHA256
	if mechanism == "SCRAM-SHA-512" {
		hash = scram.SHA512
	}
	client, err := hash.NewClient(user, cmp.Or(options["password"], password), "")
	r.check(err)
	bare := options["v"] == "0"
	handshake := &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism}
	if bare {
		handshake.Version = 0
	}
	var challenge []byte
	_, err = c.call(handshake)
	for conversation := client.NewConversation(); err == nil; {
		message, failure := conversation.Step(string(challenge))
		switch {
		case failure != nil:
			err = failure
		case conversation.Valid():
			return loggedIn
		case bare:
			c.write(withSize([]byte(message)))
			challenge, err = c.readFrame()
		default:
			challenge, err = r.authenticate(c, message)
		}
	}
	return err.Error()
}

func (r *run) authenticate(c *conn, message string) (challenge []byte, err error) {
	version := requests[kmsg.SASLAuthenticate].versions[r.pass]
	response, err := c.call(&kmsg.SASLAuthenticateRequest{Version: version, SASLAuthBytes: []byte(message)})
	if err != nil {
		return nil, err
	}
	answer := response.(*kmsg.SASLAuthenticateResponse)
	if answer.ErrorCode != 0 || answer.SessionLifetimeMillis != 0 {
		return nil, errors.New(r.formatFields(reflect.ValueOf(*answer)))
	}
	return answer.SASLAuthBytes, nil
}

// salt gives a new credential the password that all users have.
func (r *run) salt(u *kmsg.AlterUserSCRAMCredentialsRequestUpsertion) {
	hash := scram.SHA256
	if u.Mechanism == 2 {
		hash = scram.SHA512
	}
	u.Salt = []byte("sixteen or more bytes")
	salted, err := pbkdf2.Key(hash, password, u.Salt, int(u.Iterations), hash().Size())
	r.check(err)
	u.SaltedPassword = salted
}
