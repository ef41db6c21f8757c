package rpc

import (
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/session"
	"github.com/xdg-go/scram"
)

// Mechanism is the SASL mechanism by which users and nodes prove that they know a password (RFC
// 5802, RFC 7677). The password is never sent. The node also proves that it knows the user.
const Mechanism = "SCRAM-SHA-256"

// Login returns the user and password for a new link.
type Login func() (user, password string, err error)

// Password returns a Login that always gives the same user and password.
func Password(user, password string) Login {
	return func() (string, string, error) { return user, password, nil }
}

// NewUser makes the request that creates a user. To change a user's password, set Create to false
// in the request. The request does not contain the password, only keys that are derived from it.
func NewUser(name, password string) (*api.PutUserRequest, error) {
	if err := access.CheckUserName(name); err != nil {
		return nil, err
	}
	sha256, err := derive(name, password, randomBytes(access.SaltBytes))
	if err != nil {
		return nil, err
	}
	// Most of Kafka's clients do not normalize a password (SASLprep), and ours does. Each kind of
	// client gets one credential that works even if normalizing changes the password.
	sha512, err := access.ScramSHA512.Derive(password, randomBytes(access.SaltBytes), access.MinIterations)
	if err != nil {
		return nil, err
	}
	return &api.PutUserRequest{
		Name: name, Create: true, Decoy: []byte(randomBytes(access.KeyBytes)),
		Credential: sha256.Message(), CredentialSha512: sha512.Message(),
	}, nil
}

func randomBytes(n int) string {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never fails
	return string(b)
}

// derive returns the credential for SCRAM-SHA-256 of a normalized password.
func derive(name, password, salt string) (access.Credential, error) {
	client, err := scramClient(name, password)
	if err != nil {
		return access.Credential{}, err
	}
	c, err := client.GetStoredCredentialsWithError(scram.KeyFactors{Salt: salt, Iters: access.MinIterations})
	if err != nil {
		return access.Credential{}, fmt.Errorf("derive keys of a password: %w", err)
	}
	return access.Credential{Salt: salt, Iterations: c.Iters, StoredKey: string(c.StoredKey), ServerKey: string(c.ServerKey)}, nil
}

func scramClient(name, password string) (*scram.Client, error) {
	if password == "" {
		return nil, errors.New("the password is empty; give one of at least one character")
	}
	client, err := scram.SHA256.NewClient(name, password, "")
	if err != nil {
		return nil, fmt.Errorf("user %+q: the name or the password has characters that none may have: %w", name, err)
	}
	return client, nil
}

// refusalError is an error that the other side has sent.
type refusalError struct{ cause *api.Error }

func (e refusalError) Error() string { return e.cause.Error() }

// prove authenticates this process, and checks that the other side knows the password, too. A
// refusalError means that the other side has refused. After any other error, the other side cannot
// be reached or trusted.
func prove(user, password string, send func(*Sasl) error, receive func() (*Sasl, error)) error {
	client, err := scramClient(user, password)
	if err != nil {
		return err
	}
	mine := client.WithMinIterations(access.MinIterations).NewConversation()
	said := ""
	for first := true; ; first = false {
		say, err := mine.Step(said)
		if err != nil {
			return fmt.Errorf("the node does not prove that it knows the password of user %+q: %w", user, err)
		}
		if mine.Done() {
			return nil
		}
		m := &Sasl{Data: []byte(say)}
		if first {
			m.Mechanism = Mechanism
		}
		sendErr := send(m) // if the link has ended, receive returns the reason
		answer, err := receive()
		switch {
		case err != nil:
			return err
		case sendErr != nil:
			return sendErr
		case answer.GetError() != nil:
			return refusalError{answer.Error}
		case len(answer.GetData()) > session.MaxSasl || tooSlow(string(answer.GetData())):
			return errors.New("the node asks for a proof that no node of this version asks for")
		}
		said = string(answer.GetData())
	}
}

// tooSlow reports whether a challenge asks for more hash iterations than allowed.
func tooSlow(challenge string) bool {
	for _, attribute := range strings.Split(challenge, ",") {
		if text, ok := strings.CutPrefix(attribute, "i="); ok {
			n, err := strconv.Atoi(text)
			return err != nil || n > access.MaxIterations
		}
	}
	return false
}
