package oauth

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/reprise-mq/reprise/broker/api"
)

// The exported names of this file are also for the tests with a real node.

func Must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

var Accepted = Config{Issuer: "issuer", Audiences: []string{"old", "reprise"}, AudienceClaim: "aud", PrincipalClaim: "sub", GroupsClaim: "groups"}

type Claims map[string]any

// Signer is a private key of an issuer.
type Signer jose.JSONWebKey

func NewSigner(id string) Signer {
	return Signer{KeyID: id, Algorithm: "ES256", Key: Must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))}
}

// Token returns a token for ann that is valid for an hour, but for the changes.
func (s Signer) Token(changes Claims) string {
	claims := Claims{"iss": "issuer", "aud": "reprise", "sub": "ann", "exp": time.Now().Unix() + 3600}
	maps.Copy(claims, changes)
	if claims["aud"] == nil {
		delete(claims, "aud")
	}
	signer := Must(jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(s.Algorithm), Key: jose.JSONWebKey(s)}, nil))
	return Must(Must(signer.Sign(Must(json.Marshal(claims)))).CompactSerialize())
}

func (s Signer) jwk() string { return string(Must(json.Marshal((*jose.JSONWebKey)(&s).Public()))) }

func (s Signer) pem() string {
	return pemOf("PUBLIC KEY", Must(x509.MarshalPKIXPublicKey(s.Key.(crypto.Signer).Public())))
}

func pemOf(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func JWKS(signers ...Signer) string {
	var keys []string
	for _, s := range signers {
		keys = append(keys, s.jwk())
	}
	return `{"keys":[` + strings.Join(keys, ",") + `]}`
}

// BadTokens maps tokens to what their refusal says.
func (s Signer) BadTokens() map[string]string {
	good, other := strings.Split(s.Token(nil), "."), strings.Split(s.Token(Claims{"sub": "admin"}), ".")
	none := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`))
	symmetric := Signer{KeyID: s.KeyID, Algorithm: "HS256", Key: []byte(s.pem())}
	return map[string]string{
		s.Token(Claims{"exp": time.Now().Unix() - 60}):            "has expired",
		s.Token(Claims{"exp": nil}):                               "never expires",
		s.Token(Claims{"exp": "tomorrow"}):                        "malformed",
		s.Token(Claims{"nbf": time.Now().Unix() + 600}):           "not valid yet",
		s.Token(Claims{"iss": "issuer/"}):                         "another issuer",
		s.Token(Claims{"aud": []string{"shop"}}):                  "another audience",
		s.Token(Claims{"aud": nil}):                               "names no audience",
		s.Token(Claims{"groups": 7}):                              "no list of texts",
		s.Token(Claims{"_claim_names": Claims{"groups": "src1"}}): "where to fetch",
		s.Token(Claims{"hasgroups": true}):                        "where to fetch",
		s.Token(Claims{"sub": "ANONYMOUS"}):                       "principal is invalid",
		s.Token(Claims{"sub": nil}):                               "no text in the claim sub",
		s.Token(Claims{"sub": "*"}):                               "principal is invalid",
		s.Token(Claims{"sub": "CN=node"}):                         "subject of a certificate",
		NewSigner(s.KeyID).Token(nil):                             "not signed by a current key",
		NewSigner("foreign").Token(nil):                           "not signed by a current key",
		good[0] + "." + other[1] + "." + good[2]:                  "not signed by a current key",
		good[0] + "." + good[1] + ".":                             "signed",
		none + "." + good[1] + ".":                                "not signed with",
		symmetric.Token(nil):                                      "not signed with",
		"eyJ-opaque":                                              "not a signed JWT",
	}
}

// Log collects lines.
type Log struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *Log) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *Log) Count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), text)
}

// fixture is a verifier with the pace of an address, for virtual time. Its issuer is down while it publishes nothing.
type fixture struct {
	*Verifier
	t         *testing.T
	published atomic.Pointer[string]
	lookups   atomic.Int64
	log       Log
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t}
	f.Verifier = &Verifier{Accepted, newKeyring(func(context.Context) (listing, error) {
		f.lookups.Add(1)
		if text := f.published.Load(); text != nil {
			return parseKeys([]byte(*text))
		}
		return listing{}, errors.New("down")
	}, slog.New(slog.NewTextHandler(&f.log, nil)))}
	go f.ring.follow(t.Context(), Source{}.pace())
	return f
}

func (f *fixture) want(token string, want api.Code) {
	f.t.Helper()
	if _, err := f.Verify(token); err.GetCode() != want {
		f.t.Errorf("%v, want %v", err, want)
	}
}

const refused = api.Code_SASL_AUTHENTICATION_FAILED

func TestRotationAndOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, a, b := newFixture(t), NewSigner("a"), NewSigner("b")
		f.want(a.Token(nil), api.Code_NOT_READY)
		f.published.Store(new(JWKS(a)))
		f.want(a.Token(nil), api.Code_OK)
		grant, _ := f.Verify(a.Token(nil))
		for _, outage := range []*string{nil, new("<html>"), new(`{"error":"busy"}`)} {
			f.published.Store(outage)
			time.Sleep(time.Hour)
			f.want(a.Token(nil), api.Code_OK)
			f.want(b.Token(nil), api.Code_NOT_READY)
			f.want(NewSigner("a").Token(nil), refused)
		}
		f.published.Store(new(JWKS(b, a)))
		if f.want(b.Token(nil), api.Code_OK); grant.Revoked.Load() {
			t.Error("a key that stays is revoked")
		}
		f.published.Store(new(JWKS(b)))
		if time.Sleep(61 * time.Second); !grant.Revoked.Load() {
			t.Error("a removed key is not revoked")
		}
		f.want(a.Token(nil), refused)
		f.published.Store(new(JWKS()))
		time.Sleep(61 * time.Second)
		f.want(b.Token(nil), refused)
	})
}

func TestUnknownKeysCauseFewLookups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		var logins sync.WaitGroup
		for range 200 {
			logins.Go(func() { f.want(NewSigner(rand.Text()).Token(nil), api.Code_NOT_READY) })
			time.Sleep(50 * time.Millisecond)
		}
		logins.Wait()
		if lookups, warnings := f.lookups.Load(), f.log.Count("cannot be read"); lookups != 6 || warnings != 1 {
			t.Errorf("%d lookups and %d warnings in 10 s, want 6 and 1", lookups, warnings)
		}
	})
}

func TestLeewayAndPrincipalClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, a := newFixture(t), NewSigner("a")
		f.published.Store(new(JWKS(a)))
		f.want(a.Token(Claims{"aud": []string{"shop", "old"}}), api.Code_OK)
		now := time.Now().Unix()
		f.cfg.Leeway = 5 * time.Second
		f.want(a.Token(Claims{"exp": now - 5}), refused)
		f.want(a.Token(Claims{"nbf": now + 6}), refused)
		f.cfg.PrincipalClaim = "azp"
		f.want(a.Token(nil), refused)
		if grant, err := f.Verify(a.Token(Claims{"exp": now - 4, "nbf": now + 5, "azp": "shop"})); grant.Name != "shop" || grant.End.Unix() != now+1 {
			t.Errorf("%+v, %v", grant, err)
		}
	})
}

func fileOf(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestKeyFiles(t *testing.T) {
	private := Must(rsa.GenerateKey(rand.Reader, 2048))
	ec, rs := NewSigner("ec"), Signer{Algorithm: "RS256", Key: private}
	ed := Signer{Algorithm: "EdDSA", Key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))}
	certificate := Must(x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, private.Public(), private))
	for text, s := range map[string]Signer{
		"\ufeff" + JWKS(ec, rs): rs,
		"\xff\xfe" + strings.Join(strings.Split(JWKS(ed), ""), "\x00") + "\x00": ed,
		`{"x5t":"?",` + ec.jwk()[1:]:                                            ec,
		`{"keys":[{"kty":"new"},` + ec.jwk() + "]}":                             ec,
		strings.ReplaceAll("# old\n"+ed.pem()+"# new\n"+ec.pem(), "\n", "\r\n"): ec,
		pemOf("RSA PUBLIC KEY", x509.MarshalPKCS1PublicKey(&private.PublicKey)): rs,
		pemOf("CERTIFICATE", certificate):                                       rs,
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg := Accepted
			cfg.Keys.File = fileOf(t, text)
			f := &fixture{t: t, Verifier: Start(t.Context(), cfg, slog.New(slog.DiscardHandler))}
			f.want(s.Token(nil), api.Code_OK)
			if err := os.WriteFile(cfg.Keys.File, []byte(NewSigner("").pem()), 0o600); err != nil {
				t.Fatal(err)
			}
			time.Sleep(3 * time.Second)
			f.want(s.Token(nil), refused)
		})
	}
	for text, want := range map[string]string{
		"":                             "neither",
		ec.pem() + rs.pem()[:99]:       "incomplete",
		pemOf("PRIVATE KEY", nil):      "only public keys",
		`{"kty":"oct","k":"c2VjcmV0"}`: "no public key",
		`{"use":"enc",` + ec.jwk()[1:]: "no public key",
		Signer{Key: Must(rsa.GenerateKey(rand.Reader, 1024))}.pem(): "no public key",
	} {
		wantError(t, Source{File: fileOf(t, text)}.Check(), want)
	}
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%v, want %q", err, want)
	}
}

func TestKeysByHTTPS(t *testing.T) {
	issuer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/moved":
			http.Redirect(w, r, "/", http.StatusFound)
		case "/large":
			w.Write(make([]byte, 2*maxSourceBytes))
		default:
			io.WriteString(w, JWKS(NewSigner("a")))
		}
	}))
	defer issuer.Close()
	ca := fileOf(t, pemOf("CERTIFICATE", issuer.Certificate().Raw))
	if listed, err := (Source{URL: issuer.URL, CA: ca}).load(t.Context()); len(listed.keys) != 1 {
		t.Errorf("%d keys, %v", len(listed.keys), err)
	}
	for want, s := range map[string]Source{
		"certificate": {URL: issuer.URL}, "302": {URL: issuer.URL + "/moved", CA: ca}, "more than": {URL: issuer.URL + "/large", CA: ca},
	} {
		_, err := s.load(t.Context())
		wantError(t, err, want)
	}
	// Check only parses these.
	wantError(t, Source{URL: "http://issuer.invalid/keys"}.Check(), "use https")
	wantError(t, Source{URL: strings.Replace(issuer.URL, "//", "//ann:secret@", 1)}.Check(), "without user")
}
