package oauth

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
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

// listing is what an issuer publishes.
type listing struct {
	keys keySet
	// leftOut has the first keys that are meant for signatures and cannot be used.
	leftOut []unusableKey
}

// unusableKey says why a key was left out. name is its id, or else its place in the list.
type unusableKey struct{ name, why string }

// maxLeftOut limits the warnings about one listing.
const maxLeftOut = 10

// add adds the key at a place of the list, or notes why it cannot verify signatures.
func (l *listing) add(place int, k jose.JSONWebKey) {
	public, ok := k.Public().Key.(publicKey)
	added := &key{id: k.KeyID, algorithm: k.Algorithm, public: public}
	switch r, isRSA := public.(*rsa.PublicKey); {
	case !ok:
		l.leaveOut(place, k.KeyID, "it is no public key for RSA, ECDSA or Ed25519")
	case isRSA && r.N.BitLen() < minRSABits:
		l.leaveOut(place, k.KeyID, fmt.Sprintf("it has %d bits, and RSA needs %d", r.N.BitLen(), minRSABits))
	case k.Algorithm != "" && !slices.Contains(algorithms, jose.SignatureAlgorithm(k.Algorithm)):
		l.leaveOut(place, k.KeyID, fmt.Sprintf("its algorithm %.32q is not supported", k.Algorithm))
	case !slices.ContainsFunc(l.keys, added.equals):
		l.keys = append(l.keys, added)
	}
}

func (l *listing) leaveOut(place int, id, why string) {
	if len(l.leftOut) < maxLeftOut {
		name := cmp.Or(fmt.Sprintf("%.128s", id), fmt.Sprint("number ", place+1))
		l.leftOut = append(l.leftOut, unusableKey{name, fmt.Sprintf("%.200s", why)})
	}
}

// checkUsable returns an error if there is no key.
func (l listing) checkUsable() error {
	switch {
	case len(l.keys) > 0:
		return nil
	case len(l.leftOut) > 0:
		return fmt.Errorf("%w; the key %q is left out: %s", errNoKeys, l.leftOut[0].name, l.leftOut[0].why)
	}
	return errNoKeys
}

// parseKeys reads a JWKS, a single JWK, or public keys and certificates in PEM.
func parseKeys(text []byte) (l listing, err error) {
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
		return l, errors.New(`it is neither a JWKS, which is JSON with a list "keys", nor PEM`)
	}
	for place, one := range set.Keys {
		l.addJWK(place, one)
	}
	return l, nil
}

// addJWK is no error for a key that it does not understand, because RFC 7517 says to ignore such keys.
func (l *listing) addJWK(place int, text []byte) {
	var fields jwkFields
	if json.Unmarshal(text, &fields) != nil {
		l.leaveOut(place, "", "it is no JSON object")
		return
	}
	if use := fields.text("use"); use != "" && use != "sig" {
		return
	}
	if k, err := fields.parse(); err != nil {
		l.leaveOut(place, fields.text("kid"), err.Error())
	} else {
		l.add(place, k)
	}
}

const pemBegin = "-----BEGIN"

func parsePEM(text []byte) (l listing, err error) {
	for place := range bytes.Count(text, []byte(pemBegin)) {
		var block *pem.Block
		block, text = pem.Decode(text)
		if block == nil {
			return l, errors.New("a PEM block is damaged or incomplete")
		}
		public, err := parseBlock(block)
		if err != nil {
			return l, err
		}
		l.add(place, jose.JSONWebKey{Key: public})
	}
	return l, nil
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
