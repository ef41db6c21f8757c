package oauth

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/session"
)

// claims is a JSON object: the claims of a token, or an object inside them.
type claims map[string]json.RawMessage

// find returns a claim, or nil. Dots in the name lead into objects, as in realm_access.roles. A name that
// has dots itself, such as a URL, comes first.
func (c claims) find(name string) json.RawMessage {
	if value, there := c[name]; there {
		return value
	}
	for dot := len(name) - 1; dot > 0; dot-- {
		var inner claims
		if name[dot] == '.' && json.Unmarshal(c[name[:dot]], &inner) == nil {
			return inner.find(name[dot+1:])
		}
	}
	return nil
}

// texts returns a claim that is a text or a list of texts. A missing claim is an empty list.
func (c claims) texts(name string) (list []string, ok bool) {
	value := c.find(name)
	if value == nil || json.Unmarshal(value, &list) == nil {
		return list, true
	}
	var text string
	if json.Unmarshal(value, &text) != nil {
		return nil, false
	}
	// Only scopes are separated by spaces (RFC 6749). The name of a group may have spaces.
	if name == "scope" || name == "scp" {
		return strings.Fields(text), true
	}
	return []string{text}, true
}

// textOf returns a JSON value, or "" if it is missing or no text.
func textOf(value json.RawMessage) (text string) {
	_ = json.Unmarshal(value, &text)
	return text
}

// distinguishedName matches a name such as CN=node, but not the padding of base64.
var distinguishedName = regexp.MustCompile(`=[^=]`)

// checkClaims returns what a token proves if its signature is good.
func (v *Verifier) checkClaims(token *jwt.JSONWebToken) (grant session.Grant, refused *api.Error) {
	// jwt.Claims would reject a token for a claim that is not used, such as "aud": null.
	var standard struct {
		Issuer    string           `json:"iss"`
		Expiry    *jwt.NumericDate `json:"exp"`
		NotBefore *jwt.NumericDate `json:"nbf"`
	}
	var all claims
	now := time.Now()
	switch {
	case token.UnsafeClaimsWithoutVerification(&standard, &all) != nil:
		return grant, refusal("has malformed claims")
	case !v.cfg.AnyIssuer && standard.Issuer != v.cfg.Issuer:
		return grant, refusal("is from another issuer; compare its claim iss with the node's --oauth-issuer")
	case standard.Expiry == nil:
		return grant, refusal("never expires; it needs the claim exp")
	case !now.Add(-v.cfg.Leeway).Before(standard.Expiry.Time()):
		return grant, refusal("has expired; get a new one")
	case now.Add(v.cfg.Leeway).Before(standard.NotBefore.Time()):
		return grant, refusal("is not valid yet; compare the clocks of the issuer and the node")
	}

	grant.Name = textOf(all.find(v.cfg.PrincipalClaim))
	switch {
	case grant.Name == "":
		return grant, refusal("has no text in the claim " + v.cfg.PrincipalClaim + ", which is the node's --oauth-principal-claim")
	case !v.cfg.DistinguishedNames && distinguishedName.MatchString(grant.Name):
		return grant, refusal("has a principal that looks like the subject of a certificate; give the node another --oauth-principal-claim, or --oauth-allow distinguished-names")
	}
	if refused := v.checkAudience(all); refused != nil {
		return grant, refused
	}
	grant.End = standard.Expiry.Time().Add(v.cfg.Leeway)
	grant.Groups, refused = v.groupsIn(all)
	return grant, refused
}

func (v *Verifier) checkAudience(all claims) *api.Error {
	claim := cmp.Or(v.cfg.AudienceClaim, "aud")
	named, _ := all.texts(claim)
	switch {
	case v.cfg.AnyAudience:
		return nil
	case len(named) == 0:
		return refusal("names no audience in the claim " + claim + "; give the node another --oauth-audience-claim, or --oauth-allow any-audience")
	case !slices.ContainsFunc(named, func(name string) bool { return slices.Contains(v.cfg.Audiences, name) }):
		return refusal("is for another audience; compare its claim " + claim + " with the node's --oauth-audience")
	}
	return nil
}

// groupsIn refuses a token whose groups it cannot tell, because an ACL may deny one of them something.
func (v *Verifier) groupsIn(all claims) ([]string, *api.Error) {
	claim := v.cfg.GroupsClaim
	if claim == "" {
		return nil, nil
	}
	// OpenID Connect lists the claims that must be fetched elsewhere. Entra ID does that above 200 groups. In tokens
	// that travel in a URL, it writes hasgroups instead, and above 5 groups.
	isElsewhere := all.find("_claim_names."+claim) != nil
	isLeftOut := claim == "groups" && all["hasgroups"] != nil && all[claim] == nil
	if isElsewhere || isLeftOut {
		return nil, refusal("only says where to fetch the claim " + claim + "; have the issuer put fewer groups into tokens")
	}
	groups, ok := all.texts(claim)
	if !ok {
		return nil, refusal("has no list of texts in the claim " + claim + ", which is the node's --oauth-groups-claim")
	}
	return groups, nil
}
