// Package oauth verifies OAuth access tokens, which are signed JWTs (RFC 7519), and keeps the keys of their
// issuer up to date. It never sends a token anywhere, and its errors quote no part of one.
package oauth

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/session"
)

// algorithms has only asymmetric ones. With HMAC, whoever can verify a token can also make one.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// Config says which tokens are valid.
type Config struct {
	// Issuer has to equal the claim iss.
	Issuer string
	// Audiences has to share an element with the claim that AudienceClaim names, or else with aud.
	Audiences     []string
	AudienceClaim string
	// AnyIssuer and AnyAudience turn these two checks off.
	AnyIssuer, AnyAudience bool
	// PrincipalClaim is the claim that names the token's owner.
	PrincipalClaim string
	// DistinguishedNames accepts an owner such as CN=app, which may also be the subject of a certificate.
	DistinguishedNames bool
	// GroupsClaim, if not empty, is the claim that lists the owner's groups.
	GroupsClaim string
	// Leeway is how far the clocks of issuer and node may differ.
	Leeway time.Duration
	// Keys says where the issuer's public keys are.
	Keys Source
}

// Verifier checks tokens. Any goroutine may use it.
type Verifier struct {
	cfg  Config
	ring *keyring
}

// Start returns a verifier that follows the issuer's keys until ctx ends. It does not wait for them.
func Start(ctx context.Context, cfg Config, log *slog.Logger) *Verifier {
	v := &Verifier{cfg, newKeyring(cfg.Keys.load, log.With("from", cfg.Keys.File+cfg.Keys.URL))}
	go v.ring.follow(ctx, cfg.Keys.pace())
	return v
}

// Verify implements session.Guard.VerifyToken. It waits up to maxLookupWait if no known key fits.
func (v *Verifier) Verify(token string) (session.Grant, *api.Error) {
	parsed, err := jwt.ParseSigned(strings.TrimRight(token, "="), algorithms) // some issuers pad the signature
	if errors.As(err, new(*jose.ErrUnexpectedSignatureAlgorithm)) {
		return session.Grant{}, refusal("is not signed with RSA, ECDSA or Ed25519")
	} else if err != nil {
		return session.Grant{}, refusal("is not a signed JWT")
	}
	// The claims come first, so that expired and foreign tokens cause no lookup.
	grant, refused := v.checkClaims(parsed)
	if refused != nil {
		return session.Grant{}, refused
	}
	signer, refused := v.findSigner(parsed)
	if refused != nil {
		return session.Grant{}, refused
	}
	grant.Revoked = &signer.removed
	return grant, nil
}

// findSigner returns the key that has signed a token. Clients give up after a refusal, so an unknown key is
// refused only by a lookup that began after the token had arrived.
func (v *Verifier) findSigner(token *jwt.JSONWebToken) (*key, *api.Error) {
	if k := v.ring.current().signerOf(token); k != nil {
		return k, nil
	}
	fresh := v.ring.awaitLookup()
	keys := v.ring.current()
	switch k := keys.signerOf(token); {
	case k != nil:
		return k, nil
	case fresh || keys.hasID(token.Headers[0].KeyID):
		return nil, refusal("is not signed by a current key of the issuer")
	}
	return nil, api.Errorf(api.Code_NOT_READY, "the node does not know the token's key, and cannot read the issuer's keys; retry after a pause, or see the node's log")
}

func refusal(why string) *api.Error {
	return api.Errorf(api.Code_SASL_AUTHENTICATION_FAILED, "the token %s", why)
}
