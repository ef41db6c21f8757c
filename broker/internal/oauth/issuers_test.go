package oauth

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
)

// Each looser check admits its own kind of token, and none of the other kinds.
func TestLooserChecks(t *testing.T) {
	cases := map[string]struct {
		loosen func(*Config)
		claims Claims
	}{
		"any audience":        {func(c *Config) { c.AnyAudience = true }, Claims{"aud": nil}},
		"any issuer":          {func(c *Config) { c.AnyIssuer = true }, Claims{"iss": nil}},
		"distinguished names": {func(c *Config) { c.DistinguishedNames = true }, Claims{"sub": "uid=ann,ou=people"}},
	}
	synctest.Test(t, func(t *testing.T) {
		f, a := newFixture(t), NewSigner("a")
		f.published.Store(new(JWKS(a)))
		for allowed, c := range cases {
			f.cfg = Accepted
			c.loosen(&f.cfg)
			for needed, other := range cases {
				if _, err := f.Verify(a.Token(other.claims)); (err == nil) != (allowed == needed) {
					t.Errorf("with %s, a token that needs %s: %v", allowed, needed, err)
				}
			}
			f.want(NewSigner("a").Token(c.claims), refused)
		}
		f.cfg = Accepted
		f.cfg.AudienceClaim = "client_id"
		f.want(a.Token(Claims{"aud": nil, "client_id": "reprise"}), api.Code_OK)
		f.want(a.Token(Claims{"client_id": "shop"}), refused)
	})
}

func TestGroupsClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, a := newFixture(t), NewSigner("a")
		f.published.Store(new(JWKS(a)))
		token := a.Token(Claims{
			"groups": []string{"ops", "dev"}, "role": "Domain Admins", "scope": "read write", "empty": nil,
			"realm_access": Claims{"roles": []string{"billing"}}, "https://shop.test/roles": []string{"shop"},
			"kubernetes.io": Claims{"namespace": "prod"},
		})
		for claim, want := range map[string][]string{
			"groups": {"ops", "dev"}, "role": {"Domain Admins"}, "scope": {"read", "write"}, "realm_access.roles": {"billing"},
			"https://shop.test/roles": {"shop"}, "kubernetes.io.namespace": {"prod"}, "": nil, "empty": nil, "absent": nil, "role.name": nil,
		} {
			f.cfg.GroupsClaim = claim
			if grant, err := f.Verify(token); err != nil || !slices.Equal(grant.Groups, want) {
				t.Errorf("claim %q: %q and %v, want %q", claim, grant.Groups, err, want)
			}
		}
	})
}

// The claims have the shapes that these issuers give them.
func TestTokensAsIssuersWriteThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, a := newFixture(t), NewSigner("a")
		f.published.Store(new(JWKS(a)))
		for _, c := range []struct{ issuer, claims, audience, principal, groups, want string }{
			{"Keycloak", `{"aud":["reprise","account"],"nbf":0,"azp":"shop","resource_access":{"a.b":{"roles":["/ops"]}}}`,
				"", "azp", "resource_access.a.b.roles", "shop [/ops]"},
			{"Okta", `{"aud":"reprise","ver":1,"sub":"ann@shop.test","scp":["read","write"]}`, "", "sub", "scp", "ann@shop.test [read write]"},
			{"Entra ID", `{"aud":"reprise","oid":"1f","roles":["Ops"],"hasgroups":true}`, "", "oid", "roles", "1f [Ops]"},
			{"Auth0", `{"aud":"reprise","sub":"x@clients","permissions":["read:orders"]}`, "", "sub", "permissions", "x@clients [read:orders]"},
			{"Cognito", `{"client_id":"reprise","cognito:groups":["ops"]}`, "client_id", "sub", "cognito:groups", "ann [ops]"},
			{"Google", `{"aud":"reprise","sub":"1084","email":"app@shop.test","email_verified":true}`, "", "email", "groups", "app@shop.test []"},
			{"Kubernetes", `{"aud":["reprise"],"kubernetes.io":{"namespace":"prod","serviceaccount":{"name":"app"}}}`,
				"", "kubernetes.io.serviceaccount.name", "kubernetes.io.namespace", "app [prod]"},
			{"unused claims of other types", `{"aud":null,"azp":"reprise","jti":7,"sub":7,"name":"ann"}`, "azp", "name", "", "ann []"},
		} {
			var written map[string]json.RawMessage
			if err := json.Unmarshal([]byte(c.claims), &written); err != nil {
				t.Fatal(err)
			}
			changes := Claims{"aud": nil}
			for name, value := range written {
				changes[name] = value
			}
			f.cfg.AudienceClaim = c.audience
			f.cfg.PrincipalClaim = c.principal
			f.cfg.GroupsClaim = c.groups
			grant, err := f.Verify(a.Token(changes))
			if got := fmt.Sprint(grant.Name, " ", grant.Groups); err != nil || got != c.want {
				t.Errorf("%s: %q and %v, want %q", c.issuer, got, err, c.want)
			}
		}
	})
}

// signerWithShortX returns a key whose coordinate x begins with a zero byte, and its coordinates.
func signerWithShortX() (s Signer, x, y []byte) {
	for {
		s = NewSigner("ec")
		if point := Must(s.Key.(*ecdsa.PrivateKey).PublicKey.Bytes()); point[1] == 0 {
			return s, point[1:33], point[33:]
		}
	}
}

func TestKeysAsIssuersWriteThem(t *testing.T) {
	private := Must(rsa.GenerateKey(rand.Reader, 2048))
	rs, modulus := Signer{KeyID: "rs", Algorithm: "RS256", Key: private}, private.N.Bytes()
	ec, x, y := signerWithShortX()
	const rsaKey, ecKey = `{"kty":"RSA","alg":%q,"e":"AQAB","n":%q}`, `{"kty":"EC","crv":"P-256","x":%q,"y":%q}`
	raw, signed := base64.RawURLEncoding.EncodeToString, func(b []byte) []byte { return append([]byte{0}, b...) }
	for text, s := range map[string]Signer{
		fmt.Sprintf(rsaKey, "RS256", base64.URLEncoding.EncodeToString(modulus)):        rs,
		fmt.Sprintf(rsaKey, "RS256", base64.StdEncoding.EncodeToString(modulus)):        rs,
		fmt.Sprintf(rsaKey, "RS256", raw(signed(modulus))):                              rs,
		fmt.Sprintf(rsaKey, "RSA", raw(modulus)):                                        rs,
		`{"d":"","p":"","k":null,"x5c":[],` + fmt.Sprintf(rsaKey, "", raw(modulus))[1:]: rs,
		fmt.Sprintf(ecKey, raw(x[1:]), raw(y)):                                          ec,
		fmt.Sprintf(ecKey, raw(x), raw(signed(y))):                                      ec,
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t)
			f.published.Store(&text)
			f.want(s.Token(nil), api.Code_OK)
			f.want(s.Token(nil)+"==", api.Code_OK)
			f.want(NewSigner("ec").Token(nil), refused)
		})
	}
}

func TestAnUnusableKeyIsLoggedOnce(t *testing.T) {
	weak := Signer{KeyID: "weak", Algorithm: "RS256", Key: Must(rsa.GenerateKey(rand.Reader, 1024))}
	synctest.Test(t, func(t *testing.T) {
		f, a := newFixture(t), NewSigner("a")
		others := `[{"kid":"odd","kty":"new"},7,{"kid":"sealing","use":"enc"},`
		f.published.Store(new(strings.Replace(JWKS(a, weak), "[", others, 1)))
		time.Sleep(time.Hour)
		f.want(a.Token(nil), api.Code_OK)
		f.want(weak.Token(nil), refused)
		for text, want := range map[string]int{"is left out": 3, "key=odd": 1, `key="number 2"`: 1, `key=weak why="it has 1024 bits`: 1} {
			if got := f.log.Count(text); got != want {
				t.Errorf("the log has %q %d times, want %d", text, got, want)
			}
		}
	})
}

func FuzzKeys(f *testing.F) {
	f.Add(JWKS(NewSigner("a")))
	f.Add(NewSigner("a").pem())
	f.Add(`{"keys":[null,{"kty":"EC","crv":"P-384","x":"AA==","y":"+/"},{"kty":"RSA","n":"AA","e":"AA"}]}`)
	f.Fuzz(func(t *testing.T, text string) {
		listed, _ := parseKeys([]byte(text))
		if len(listed.leftOut) > maxLeftOut || slices.ContainsFunc(listed.keys, func(k *key) bool { return !k.equals(k) }) {
			t.Errorf("%+v", listed)
		}
	})
}

func TestKeysBehindATokenAndRedirects(t *testing.T) {
	keys := JWKS(NewSigner("a"))
	elsewhere := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			t.Error("the token went to another server")
		}
		io.WriteString(w, keys)
	})
	other, plain := httptest.NewTLSServer(elsewhere), httptest.NewServer(elsewhere)
	defer other.Close()
	defer plain.Close()
	targets := map[string]string{"/here": "/", "/other": other.URL, "/plain": plain.URL, "/circle": "/circle"}
	issuer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch target := targets[r.URL.Path]; {
		case r.Header.Get("Authorization") != "Bearer current":
			w.WriteHeader(http.StatusUnauthorized)
		case target != "":
			http.Redirect(w, r, target, http.StatusFound)
		default:
			io.WriteString(w, keys)
		}
	}))
	defer issuer.Close()
	s := Source{CA: fileOf(t, pemOf("CERTIFICATE", issuer.Certificate().Raw))}
	want := func(path, text string) {
		t.Helper()
		s.URL = issuer.URL + path
		if listed, err := s.load(t.Context()); !strings.Contains(fmt.Sprint(len(listed.keys), " keys: ", err), text) {
			t.Errorf("%s: %d keys and %v, want %q", path, len(listed.keys), err, text)
		}
	}
	want("/", "give --oauth-jwks-token-file")
	s.TokenFile = fileOf(t, "expired")
	want("/", "401")
	if err := os.WriteFile(s.TokenFile, []byte("\ufeffcurrent\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	want("/", "1 keys")
	want("/here", "--oauth-allow redirects")
	s.Redirects = true
	want("/here", "1 keys")
	want("/other", "1 keys")
	want("/circle", "302")
	want("/plain", "from https to http")
	s.HTTP = true
	want("/plain", "1 keys")

	s.URL = "http://issuer.invalid/keys" // Check only parses it.
	wantError(t, s.Check(), "whoever reads the token")
}
