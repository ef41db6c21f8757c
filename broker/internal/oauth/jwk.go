package oauth

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"
)

// coordinateBytes is the length of a point's coordinates on each curve.
var coordinateBytes = map[string]int{"P-256": 32, "P-384": 48, "P-521": 66}

// jwkFields are the members of a JSON Web Key.
type jwkFields map[string]json.RawMessage

// text returns a member, or "" if it is missing or no text.
func (f jwkFields) text(name string) string { return textOf(f[name]) }

// publicMembers are all that it takes to verify a signature.
var publicMembers = []string{"kty", "kid", "alg", "crv", "n", "e", "x", "y"}

// parse takes the key as leniently as Kafka does. No step here changes which signatures the key verifies.
func (f jwkFields) parse() (k jose.JSONWebKey, err error) {
	// The library rejects a good key for a flaw in its certificates, or for empty members of a private key.
	maps.DeleteFunc(f, func(name string, _ json.RawMessage) bool { return !slices.Contains(publicMembers, name) })
	if f.text("alg") == f.text("kty") { // "RSA" names no algorithm
		delete(f, "alg")
	}
	for _, name := range []string{"n", "e", "x", "y"} {
		if number, ok := decodeNumber(f.text(name), coordinateBytes[f.text("crv")]); ok {
			f[name] = json.RawMessage(`"` + base64.RawURLEncoding.EncodeToString(number) + `"`)
		}
	}
	text, err := json.Marshal(f)
	if err == nil {
		err = k.UnmarshalJSON(text)
	}
	return k, err
}

// toURLAlphabet turns base64 with padding and line breaks into the form that RFC 7515 requires.
var toURLAlphabet = strings.NewReplacer("+", "-", "/", "_", "=", "", "\r", "", "\n", "")

// decodeNumber reads a number in any base64. If width is not 0, it adds or removes leading zeros to give the
// number that many bytes, because issuers drop them or add one for the sign.
func decodeNumber(text string, width int) (number []byte, ok bool) {
	number, err := base64.RawURLEncoding.DecodeString(toURLAlphabet.Replace(text))
	if err != nil || len(number) == 0 {
		return nil, false
	}
	if width == 0 {
		return number, true
	}
	number = bytes.TrimLeft(number, "\x00")
	return append(make([]byte, max(0, width-len(number))), number...), true
}
