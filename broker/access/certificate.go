package access

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// Principal is the user or client behind a request, with every name that an ACL may use for it.
type Principal struct {
	// Name is the principal's name.
	Name string
	// Former is the name that older releases (cluster level 0) derived from the same certificate.
	// It is "" if it would equal Name, and for clients without a certificate.
	Former string
	// Partial is set if Former omits part of the certificate's subject, so that different
	// certificates can share that name. ACLs for Former can then deny access, but not allow it.
	Partial bool
}

// names returns the names under which to look up the principal's DENY ACLs (if denying is set) or
// its ALLOW ACLs. A DENY ACL may use any of the principal's names. An ALLOW ACL applies only if it
// uses a name that no other principal can have.
func (p Principal) names(denying bool) []string {
	if p.Former == "" || p.Partial && !denying {
		return []string{p.Name}
	}
	return []string{p.Name, p.Former}
}

// Among looks for the principal in a list of allowed principals. It returns the name that it found
// in the list, or "".
func (p Principal) Among(list []string) string {
	for _, name := range p.names(false) {
		if slices.Contains(list, name) {
			return name
		}
	}
	return ""
}

// OwnerOf returns the owner of a certificate. The owner's name is the certificate's subject,
// written as Kafka writes it.
func OwnerOf(c *x509.Certificate) (Principal, error) {
	subject, err := Subject(c.RawSubject)
	if err != nil {
		return Principal{}, err
	}
	p := Principal{Name: UserPrefix + subject, Former: UserPrefix + strings.ToValidUTF8(c.Subject.String(), "?")}
	if p.Former == p.Name {
		p.Former = ""
	}
	p.Partial = p.Former != "" && leavesOut(c)
	return p, nil
}

// leavesOut reports whether package pkix drops an attribute when it writes the certificate's
// subject. For example, it writes only the last of several common names.
func leavesOut(c *x509.Certificate) bool {
	kept := 0
	for _, part := range c.Subject.ToRDNSequence() {
		kept += len(part)
	}
	for _, a := range c.Subject.Names {
		if hasNameField(a.Type) {
			kept--
		}
	}
	return kept < 0
}

// hasNameField reports whether pkix.Name has a field for an attribute. Only these attributes can be
// missing from the output of pkix.Name.String.
func hasNameField(t asn1.ObjectIdentifier) bool {
	fields := []int{3, 5, 6, 7, 8, 9, 10, 11, 17}
	return len(t) == 4 && t[0] == 2 && t[1] == 5 && t[2] == 4 && slices.Contains(fields, t[3])
}

// keywords are the names of attributes in RFC 2253, by object identifier.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O", "2.5.4.11": "OU",
	"0.9.2342.19200300.100.1.1": "UID", "0.9.2342.19200300.100.1.25": "DC",
}

// attribute is an AttributeTypeAndValue of X.501.
type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// attributeSET is a RelativeDistinguishedName. Package asn1 decodes it as a set only because the
// name of the type ends in SET.
type attributeSET []attribute

// Subject writes a subject as Java does (X500Principal.getName, RFC 2253), such as
// "CN=app,O=Example". The one difference is for values that are not valid UTF-8: Subject writes
// them in hexadecimal, because Java's "?" could make different subjects look equal.
func Subject(der []byte) (string, error) {
	var parts []attributeSET
	rest, err := asn1.Unmarshal(der, &parts)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%d bytes follow it", len(rest))
	}
	if err != nil {
		return "", fmt.Errorf("the subject of a certificate cannot be read: %w", err)
	}
	texts := make([]string, 0, len(parts))
	for _, part := range slices.Backward(parts) {
		attributes := make([]string, 0, len(part))
		for _, a := range part {
			attributes = append(attributes, a.String())
		}
		texts = append(texts, strings.Join(attributes, "+"))
	}
	return strings.Join(texts, ","), nil
}

// String returns KEYWORD=text, such as CN=app. If the attribute has no keyword, its numeric
// identifier is written. If its value is not a text, the value is written in hexadecimal.
func (a attribute) String() string {
	keyword := keywords[a.Type.String()]
	if keyword == "" {
		return a.Type.String() + "=#" + hex.EncodeToString(a.Value.FullBytes)
	}
	const general, bmp = 27, 30
	texts := []int{asn1.TagUTF8String, asn1.TagPrintableString, asn1.TagT61String, asn1.TagIA5String, general, bmp}
	if a.Value.Class != asn1.ClassUniversal || !slices.Contains(texts, a.Value.Tag) || !utf8.Valid(a.Value.Bytes) {
		return keyword + "=#" + hex.EncodeToString(a.Value.FullBytes)
	}
	return keyword + "=" + escape(string(a.Value.Bytes))
}

// escape puts a backslash before the special characters of RFC 2253, and before blanks at both ends
// of the text.
func escape(text string) string {
	const blanks = " \r"
	begin := len(text) - len(strings.TrimLeft(text, blanks))
	end := len(strings.TrimRight(text, blanks))
	var b strings.Builder
	for i, c := range text {
		switch {
		case c == 0:
			b.WriteString(`\00`)
			continue
		case i < begin, i >= end, strings.ContainsRune(`,=+<>#;"\`, c):
			b.WriteByte('\\')
		}
		b.WriteRune(c)
	}
	return b.String()
}
