package session

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/subtle"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/xdg-go/scram"
)

var mechanisms = []access.Mechanism{access.Plain, access.ScramSHA256, access.ScramSHA512}

// hashes are those of an independent implementation of SCRAM.
var hashes = map[access.Mechanism]scram.HashGeneratorFcn{access.ScramSHA256: scram.SHA256, access.ScramSHA512: scram.SHA512}

// bob returns a user with the password "right" for the given mechanisms.
func bob(t *testing.T, list ...access.Mechanism) access.User {
	u := access.User{Name: "bob"}
	for _, m := range list {
		c, err := m.Derive("right", "some salt", access.MinIterations)
		if err != nil {
			t.Fatal(err)
		}
		u = u.With(m, c)
	}
	return u
}

func open(view *access.View, c Client) *Session {
	c.Trust = func() {}
	s, _ := gateOf(view).Open(c)
	return s
}

// logIn reports whether bob and the node accept each other.
func logIn(s *Session, m access.Mechanism, password string) bool {
	if m == access.Plain {
		_, err := s.Authenticate(string(m), []byte("\x00bob\x00"+password))
		return err == nil
	}
	client, _ := hashes[m].NewClient("bob", password, "")
	mine := client.NewConversation()
	for say, err := mine.Step(""); err == nil && !mine.Done(); {
		reply, _ := s.Authenticate(string(m), []byte(say))
		say, err = mine.Step(string(reply))
	}
	return mine.Valid()
}

// SCRAM needs the credential of its hash. PLAIN needs TLS, and takes either credential.
func TestMechanismsAndCredentials(t *testing.T) {
	for _, has := range [][]access.Mechanism{nil, {access.ScramSHA256}, {access.ScramSHA512}} {
		view := &access.View{Users: []access.User{bob(t, has...)}}
		for _, m := range mechanisms {
			s, want := open(view, Client{Secure: true}), slices.Contains(has, m) || m == access.Plain && has != nil
			if logIn(s, m, "right") != want || s.IsAnonymous() == want {
				t.Errorf("%s with credentials for %v: want %v", m, has, want)
			}
			if s := open(view, Client{Secure: true}); logIn(s, m, "wrong") || logIn(s, m, "right") || !s.IsAnonymous() {
				t.Errorf("%s accepts a wrong password, or a second attempt", m)
			}
		}
		if logIn(open(view, Client{}), access.Plain, "right") {
			t.Error("PLAIN works without TLS")
		}
	}
}

func TestPlainBehindAProxy(t *testing.T) {
	view := &access.View{Users: []access.User{bob(t, access.ScramSHA256)}}
	for _, allowed := range []bool{false, true} {
		for _, password := range []string{"right", "wrong"} {
			s := open(view, Client{})
			s.gate.PlainWithoutTLS = allowed
			offered, accepted := slices.Contains(s.Mechanisms(), "PLAIN"), logIn(s, access.Plain, password)
			if offered != allowed || accepted != (allowed && password == "right") {
				t.Errorf("allowed %t, the %s password: offered %t, accepted %t", allowed, password, offered, accepted)
			}
		}
	}
}

// Each client knows the password and signs what it sends. NONCE stands for that of the challenge.
func TestScramDialects(t *testing.T) {
	const m = access.ScramSHA256
	user := bob(t, m)
	salted, _ := pbkdf2.Key(sha256.New, "right", []byte(user.Salt), user.Iterations, m.KeyBytes())
	for what, test := range map[string]struct {
		header, first, final string
		want                 bool
	}{
		"the standard":             {"n,,", "n=bob,r=abc", "c=biws,r=NONCE", true},
		"librdkafka 2.0.2":         {"n,,", "n=bob,r=abc", "c=biws,r=abcNONCE", true},
		"extensions":               {"n,,", "n=bob,r=abc,tokenauth=false", "c=biws,r=NONCE,x=1", true},
		"acting as oneself":        {"y,a=bob,", "n=bob,r=abc", "c=" + toBase64("y,a=bob,") + ",r=NONCE", true},
		"acting as another":        {"n,a=ann,", "n=bob,r=abc", "c=" + toBase64("n,a=ann,") + ",r=NONCE", false},
		"a changed header":         {"y,,", "n=bob,r=abc", "c=biws,r=NONCE", false},
		"another prefix":           {"n,,", "n=bob,r=abc", "c=biws,r=xNONCE", false},
		"the client's nonce alone": {"n,,", "n=bob,r=abc", "c=biws,r=abc", false},
		"a mandatory extension":    {"n,,", "m=x,n=bob,r=abc", "c=biws,r=NONCE", false},
		"channel binding":          {"p=tls-unique,,", "n=bob,r=abc", "c=" + toBase64("p=tls-unique,,") + ",r=NONCE", false},
	} {
		c := Converse(m, func(string) access.User { return user }, "")
		reply, _ := c.Step([]byte(test.header + test.first))
		nonce, _, _ := strings.Cut(strings.TrimPrefix(string(reply), "r="), ",")
		final := strings.ReplaceAll(test.final, "NONCE", nonce)
		proof := m.HMAC(user.StoredKey, test.first+","+string(reply)+","+final)
		subtle.XORBytes(proof, proof, m.HMAC(string(salted), "Client Key"))
		if _, err := c.Step([]byte(final + ",p=" + toBase64(proof))); c.Proven() != test.want {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// A session lasts as long as the credential that it has proven.
func TestOnlyTheProvenCredentialCounts(t *testing.T) {
	for _, m := range []access.Mechanism{access.Plain, access.ScramSHA512} {
		s := open(&access.View{Users: []access.User{bob(t, access.ScramSHA512)}}, Client{Secure: true})
		logIn(s, m, "right")
		for _, u := range []access.User{bob(t, access.ScramSHA256, access.ScramSHA512), bob(t, access.ScramSHA256)} {
			s.gate.View = gateOf(&access.View{Users: []access.User{u}}).View
			if err := s.allow(&api.Request{}); (err == nil) != u.SHA512.IsSet() {
				t.Errorf("%s, and the credential is still there: %v: %v", m, u.SHA512.IsSet(), err)
			}
		}
	}
}

func TestPasswordDropsTheCertificatesPermissions(t *testing.T) {
	rule := allow("CN=app", api.Acl_READ, "t")
	rule.Host = "fe80:0:0:0:0:0:0:1"
	view := &access.View{Users: []access.User{bob(t, access.ScramSHA256)}, Rules: []access.Rule{rule}}
	s := open(view, Client{Address: "[fe80::1%eth0]:5000", Owner: access.Principal{Name: rule.Principal}})
	if err := s.allow(read("t")); err != nil {
		t.Fatal(err)
	}
	logIn(s, access.ScramSHA256, "right")
	if err := s.allow(read("t")); err.GetCode() != api.Code_TOPIC_AUTHORIZATION_FAILED {
		t.Errorf("bob reads what the certificate may: %v", err)
	}
}

func TestSingleCallTestsNoPassword(t *testing.T) {
	s := open(&access.View{Users: []access.User{bob(t, access.ScramSHA256)}}, Client{Secure: true, Single: true})
	if logIn(s, access.Plain, "right") {
		t.Error("a single call has logged in by PLAIN")
	}
}
