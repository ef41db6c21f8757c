package access

import (
	"cmp"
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
	// Former lists the other names that older releases derived from the same certificate.
	Former []string
	// Ambiguous lists the former names that other certificates can have too, for example because they
	// omit a part of the subject. ACLs for such a name can deny access, but not allow it.
	Ambiguous []string
	// Groups lists the groups that the principal's token names, each with GroupPrefix.
	Groups []string
	// Host is the client's IP address, as HostOf returns it. It may be empty.
	Host string
}

// names returns the names under which to look up the principal's DENY ACLs (if denying is set) or
// its ALLOW ACLs. A DENY ACL may use any of the principal's names. An ALLOW ACL applies only if it
// uses a group, or a name that no other principal can have.
func (p Principal) names(denying bool) []string {
	if denying {
		return slices.Concat([]string{p.Name}, p.Former, p.Groups, p.Ambiguous)
	}
	return slices.Concat([]string{p.Name}, p.Former, p.Groups)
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
	s, err := parseSubject(c.RawSubject)
	if err != nil {
		return Principal{}, err
	}
	p := Principal{Name: UserPrefix + s.write(decodeText)}
	p.addFormer(UserPrefix+strings.ToValidUTF8(c.Subject.String(), "?"), leavesOut(c)) // cluster level 0
	p.addFormer(UserPrefix+s.write(rawText), s.readsAsOtherText())                     // levels 1 and 2
	return p, nil
}

func (p *Principal) addFormer(name string, ambiguous bool) {
	switch {
	case slices.Contains(p.names(false), name):
	case ambiguous:
		p.Ambiguous = append(p.Ambiguous, name)
	default:
		p.Former = append(p.Former, name)
	}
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

// subject is an RDNSequence.
type subject []attributeSET

func parseSubject(der []byte) (s subject, err error) {
	rest, err := asn1.Unmarshal(der, &s)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%d bytes follow it", len(rest))
	}
	if err != nil {
		return nil, fmt.Errorf("the subject of a certificate cannot be read: %w", err)
	}
	return s, nil
}

// write returns a text such as "CN=app,O=Example". With decodeText it is the text of Java 25
// (X500Principal.getName, RFC 2253). The one difference is for values that are not valid in their
// encoding: they are in hexadecimal, because Java's U+FFFD could make different subjects look equal.
func (s subject) write(decode decoder) string {
	texts := make([]string, 0, len(s))
	for _, part := range slices.Backward(s) {
		attributes := make([]string, 0, len(part))
		for _, a := range part {
			attributes = append(attributes, a.write(decode))
		}
		texts = append(texts, strings.Join(attributes, "+"))
	}
	return strings.Join(texts, ",")
}

// readsAsOtherText reports whether rawText takes a BMPString of the subject for an ordinary text.
// For example, the two characters U+6E6F U+6465 have the bytes of "node".
func (s subject) readsAsOtherText() bool {
	return slices.ContainsFunc(slices.Concat(s...), func(a attribute) bool {
		text, ok := rawText(a.Value)
		return a.Value.Tag == asn1.TagBMPString && ok && text != "" && !strings.Contains(text, "\x00")
	})
}

// textTags are the types of values that are written as text.
var textTags = []int{
	asn1.TagUTF8String, asn1.TagPrintableString, asn1.TagT61String, asn1.TagIA5String, asn1.TagGeneralString, asn1.TagBMPString,
}

// write returns KEYWORD=text, such as CN=app. If the attribute has no keyword, its numeric
// identifier is written. If its value is not a text, the value is written in hexadecimal.
func (a attribute) write(decode decoder) string {
	keyword := keywords[a.Type.String()]
	if keyword != "" && a.Value.Class == asn1.ClassUniversal && slices.Contains(textTags, a.Value.Tag) {
		if text, ok := decode(a.Value); ok {
			return keyword + "=" + escape(text)
		}
	}
	return cmp.Or(keyword, a.Type.String()) + "=#" + hex.EncodeToString(a.Value.FullBytes)
}

// decoder returns the text of a value with one of the textTags, and whether the value is valid.
type decoder func(asn1.RawValue) (text string, ok bool)

// decodeText reads a UTF8String as UTF-8, a BMPString as UCS-2, and the other types as Latin-1.
func decodeText(v asn1.RawValue) (string, bool) {
	width := 1
	switch v.Tag {
	case asn1.TagUTF8String:
		return rawText(v)
	case asn1.TagBMPString:
		width = 2
	}
	var text []rune
	for unit := range slices.Chunk(v.Bytes, width) {
		var c rune
		for _, b := range unit {
			c = c<<8 | rune(b)
		}
		if len(unit) < width || !utf8.ValidRune(c) {
			return "", false
		}
		text = append(text, c)
	}
	return string(text), true
}

// rawText reads every type as UTF-8, as older releases of Java and of Reprise do.
func rawText(v asn1.RawValue) (string, bool) { return string(v.Bytes), utf8.Valid(v.Bytes) }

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
