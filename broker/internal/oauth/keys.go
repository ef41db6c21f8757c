package oauth

import (
	"bytes"
	"crypto"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// minRSABits is what RFC 7518 requires.
const minRSABits = 2048

var errNoKeys = errors.New("there is no public key for signatures: RSA of 2048 bits or more, ECDSA or Ed25519")

// key is a public key of the issuer.
type key struct {
	// id and algorithm restrict the key to tokens that name them. Either may be empty.
	id, algorithm string
	public        publicKey
	// removed is set when the issuer no longer lists the key.
	removed atomic.Bool
}

type publicKey interface{ Equal(crypto.PublicKey) bool }

func (k *key) equals(other *key) bool {
	return k.id == other.id && k.algorithm == other.algorithm && k.public.Equal(other.public)
}

// keySet has no two equal keys.
type keySet []*key

// signerOf returns the key that has signed a token, or nil. Keys and addresses in the token itself are ignored.
func (s keySet) signerOf(token *jwt.JSONWebToken) *key {
	header := token.Headers[0]
	for _, k := range s {
		named := k.id == "" || header.KeyID == "" || k.id == header.KeyID
		if named && (k.algorithm == "" || k.algorithm == header.Algorithm) && token.Claims(k.public) == nil {
			return k
		}
	}
	return nil
}

func (s keySet) hasID(id string) bool {
	return id != "" && slices.ContainsFunc(s, func(k *key) bool { return k.id == id })
}

// with adds a key, unless the set has it, or it is unfit for verifying signatures.
func (s keySet) with(k jose.JSONWebKey) keySet {
	public, ok := k.Public().Key.(publicKey)
	if r, isRSA := public.(*rsa.PublicKey); !ok || isRSA && r.N.BitLen() < minRSABits || k.Use != "" && k.Use != "sig" {
		return s
	}
	added := &key{id: k.KeyID, algorithm: k.Algorithm, public: public}
	if slices.ContainsFunc(s, added.equals) {
		return s
	}
	return append(s, added)
}

// parseKeys reads a JWKS, a single JWK, or public keys and certificates in PEM.
func parseKeys(text []byte) (keys keySet, err error) {
	var set struct {
		Keys []json.RawMessage
		Kty  string
	}
	switch err := json.Unmarshal(text, &set); {
	case err != nil && bytes.Contains(text, []byte(pemBegin)):
		return parsePEM(text)
	case err == nil && set.Kty != "":
		set.Keys = []json.RawMessage{text}
	case err != nil || set.Keys == nil:
		return nil, errors.New(`it is neither a JWKS, which is JSON with a list "keys", nor PEM`)
	}
	for _, one := range set.Keys {
		if k, err := parseJWK(one); err == nil { // RFC 7517 says to ignore the keys that one does not understand
			keys = keys.with(k)
		}
	}
	return keys, nil
}

// parseJWK ignores the key's certificates, because the library rejects a good key for a flaw in them.
func parseJWK(text []byte) (k jose.JSONWebKey, err error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(text, &fields); err != nil {
		return k, err
	}
	maps.DeleteFunc(fields, func(name string, _ json.RawMessage) bool { return strings.HasPrefix(name, "x5") })
	if text, err = json.Marshal(fields); err == nil {
		err = k.UnmarshalJSON(text)
	}
	return k, err
}

const pemBegin = "-----BEGIN"

func parsePEM(text []byte) (keys keySet, err error) {
	for range bytes.Count(text, []byte(pemBegin)) {
		var block *pem.Block
		if block, text = pem.Decode(text); block == nil {
			return nil, errors.New("a PEM block is damaged or incomplete")
		}
		public, err := parseBlock(block)
		if err != nil {
			return nil, err
		}
		keys = keys.with(jose.JSONWebKey{Key: public})
	}
	return keys, nil
}

func parseBlock(block *pem.Block) (crypto.PublicKey, error) {
	switch block.Type {
	case "PUBLIC KEY":
		return x509.ParsePKIXPublicKey(block.Bytes)
	case "RSA PUBLIC KEY":
		return x509.ParsePKCS1PublicKey(block.Bytes)
	case "CERTIFICATE":
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		return certificate.PublicKey, nil
	}
	return nil, fmt.Errorf("it has a PEM block %.32q; give only public keys (openssl pkey -pubout) or certificates", block.Type)
}
