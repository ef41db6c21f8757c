package access

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/hex"
	"math/big"
	"os"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

// A certificate's subject is written as Java's X500Principal.getName writes it.
// testdata/subjects.txt holds Java's output.
func TestSubjectsAsInJava(t *testing.T) {
	data, err := os.ReadFile("testdata/subjects.txt")
	if err != nil {
		t.Fatal(err)
	}
	checked := 0
	for line := range strings.Lines(string(data)) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "#") {
			continue
		}
		line, unreadable := strings.CutPrefix(line, "! ")
		der, quoted, _ := strings.Cut(line, " ")
		raw, err := hex.DecodeString(der)
		if err != nil {
			t.Fatal(err)
		}
		want, err := strconv.Unquote(quoted)
		if err != nil {
			t.Fatalf("%s: %v", quoted, err)
		}
		s, err := parseSubject(raw)
		got := s.write(decodeText)
		if unreadable && err == nil && strings.Contains(got, "=#") && !strings.Contains(got, "\ufffd") {
			want = got
		}
		if err != nil || got != want {
			t.Errorf("%s is %q, in Java %q (%v)", der, got, want, err)
		}
		checked++
	}
	if checked < 60 {
		t.Errorf("only %d subjects were compared", checked)
	}
	if _, err := parseSubject([]byte("nonsense")); err == nil {
		t.Error("nonsense is a subject")
	}
}

func part(number int, value string) []pkix.AttributeTypeAndValue {
	return []pkix.AttributeTypeAndValue{{Type: asn1.ObjectIdentifier{2, 5, 4, number}, Value: value}}
}

// owner returns the owner of a certificate with the given subject.
func owner(t *testing.T, subject pkix.RDNSequence) Principal {
	t.Helper()
	raw, err := asn1.Marshal(subject)
	if err != nil {
		t.Fatal(err)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), RawSubject: raw}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	c, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	p, err := OwnerOf(c)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

const cn, organization, unit = 3, 10, 11

// Certificates with different subjects are different principals. Former releases derived the name
// differently (Principal.Former), and could drop a part of the subject. An ACL that denies the
// former name always applies. An ACL that allows it applies only if the former name has the whole
// subject.
func TestOwnersOfCertificates(t *testing.T) {
	app := owner(t, pkix.RDNSequence{part(organization, "Example"), part(cn, "app")})
	root := owner(t, pkix.RDNSequence{part(organization, "Example"), part(cn, "root"), part(cn, "app")})
	units := owner(t, pkix.RDNSequence{part(organization, "Example"), part(unit, "a"), part(unit, "b"), part(cn, "app")})
	encoded := func(tag int, text string) Principal {
		name := part(cn, "")
		name[0].Value = asn1.RawValue{Tag: tag, Bytes: []byte(text)}
		return owner(t, pkix.RDNSequence{name})
	}
	wide, disguised := encoded(asn1.TagBMPString, "\x00a\x00b"), encoded(asn1.TagBMPString, "node")
	for _, c := range []struct{ got, want Principal }{
		{app, Principal{Name: "User:CN=app,O=Example"}},
		{root, Principal{Name: "User:CN=app,CN=root,O=Example", Ambiguous: []string{app.Name}}},
		{units, Principal{Name: "User:CN=app,OU=b,OU=a,O=Example", Former: []string{"User:CN=app,OU=a+OU=b,O=Example"}}},
		{wide, Principal{Name: "User:CN=ab", Former: []string{`User:CN=\00a\00b`}}},
		{disguised, Principal{Name: "User:CN=\u6e6f\u6465", Ambiguous: []string{"User:CN=node"}}},
		{encoded(asn1.TagT61String, "\xfc"), Principal{Name: "User:CN=ü", Former: []string{"User:CN=#1401fc"}}},
	} {
		if !reflect.DeepEqual(c.got, c.want) {
			t.Fatalf("%+v, want %+v", c.got, c.want)
		}
	}
	for _, c := range []struct {
		who  Principal
		list string
		want string
	}{
		{app, app.Name, app.Name}, {root, app.Name, ""}, {root, root.Name, root.Name},
		{units, units.Name, units.Name}, {units, units.Former[0], units.Former[0]}, {units, app.Name, ""},
	} {
		if got := c.who.Among([]string{c.list}); got != c.want {
			t.Errorf("%+v is among %s by %q, want %q", c.who, c.list, got, c.want)
		}
	}
	for _, c := range []struct {
		who            Principal
		name           string
		allows, denies bool
	}{
		{app, app.Name, true, true}, {root, app.Name, false, true}, {root, root.Name, true, true},
		{units, units.Name, true, true}, {units, units.Former[0], true, true}, {units, app.Name, false, false},
		{wide, wide.Former[0], true, true}, {disguised, "User:CN=node", false, true},
	} {
		rule := Rule{c.name, api.Acl_WRITE, api.Acl_TOPIC, "t", api.Acl_LITERAL, api.Acl_ALLOW, ""}
		every := Rule{Everyone, api.Acl_WRITE, api.Acl_TOPIC, "t", api.Acl_LITERAL, api.Acl_ALLOW, ""}
		denied := rule
		denied.Permission = api.Acl_DENY
		for _, n := range []Need{{Operation: api.Acl_WRITE, Resource: api.Acl_TOPIC, Name: "t"}, {Operation: api.Acl_WRITE, Resource: api.Acl_TOPIC, Some: true}} {
			if got := NewIndex([]Rule{rule}).AllowsOwner(c.who, n); got != c.allows {
				t.Errorf("%+v is allowed %+v by %v: %v", c.who, n, rule, got)
			}
			if got := NewIndex([]Rule{every, denied}).AllowsOwner(c.who, n); got == c.denies {
				t.Errorf("%+v is allowed %+v in spite of %v: %v", c.who, n, denied, got)
			}
		}
	}
}
