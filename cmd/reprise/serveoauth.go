package main

import (
	"slices"
	"time"

	"github.com/spf13/pflag"

	"github.com/reprise-mq/reprise/broker/server"
	"github.com/reprise-mq/reprise/cmd/cli"
)

const defaultLeeway, maxLeeway = 5 * time.Second, 5 * time.Minute

func (f *serveFlags) declareOAuth(flags *pflag.FlagSet) {
	flags.StringVar(&f.oauth.Issuer, "oauth-issuer", "", "with --auth: accept OAuth tokens whose iss claim is exactly this `text`")
	flags.StringSliceVar(&f.oauth.Audiences, "oauth-audience", nil, "comma-separated `names` that the issuer uses for this cluster; a token's audience claim must contain one of them")
	flags.StringVar(&f.oauth.AudienceClaim, "oauth-audience-claim", "aud", "`claim` that names a token's audience, such as client_id for an issuer whose tokens have no aud")
	flags.StringVar(&f.oauth.Keys.URL, "oauth-jwks-url", "", "HTTPS `address` of the issuer's public keys; they are fetched every minute, and when a token has an unknown key")
	flags.StringVar(&f.oauth.Keys.CA, "oauth-jwks-ca", "", "PEM `file` of the CA to trust for --oauth-jwks-url (default: the system's CAs)")
	flags.StringVar(&f.oauth.Keys.TokenFile, "oauth-jwks-token-file", "", "`file` with a bearer token to send to --oauth-jwks-url, as Kubernetes requires; it is read for every fetch")
	flags.StringVar(&f.oauth.Keys.File, "oauth-keys-file", "", "JWKS or PEM `file` of the issuer's public keys, instead of --oauth-jwks-url; it is read every 2 s")
	flags.StringVar(&f.oauth.PrincipalClaim, "oauth-principal-claim", "sub", "`claim` that names a token's user; the value NAME gives the principal User:NAME")
	flags.StringVar(&f.oauth.GroupsClaim, "oauth-groups-claim", "", "`claim` that lists a token's groups, such as groups or realm_access.roles; ACLs name them as Group:NAME (default: groups grant nothing)")
	flags.DurationVar(&f.oauth.Leeway, "oauth-leeway", defaultLeeway, "how far the clocks of the issuer and the node may differ, up to 5m")
	flags.StringSliceVar(&f.oauthAllow, "oauth-allow", nil, "comma-separated `checks` to loosen, each at some risk: "+looserChecks)
}

const looserChecks = "any-audience, any-issuer, distinguished-names, http, redirects"

// loosenTokenChecks applies --oauth-allow.
func (f *serveFlags) loosenTokenChecks() error {
	o := &f.oauth
	switches := map[string]*bool{
		"any-audience": &o.AnyAudience, "any-issuer": &o.AnyIssuer, "distinguished-names": &o.DistinguishedNames,
		"http": &o.Keys.HTTP, "redirects": &o.Keys.Redirects,
	}
	for _, name := range f.oauthAllow {
		on := switches[name]
		if on == nil {
			return cli.Usagef("--oauth-allow %q: choose from %s", name, looserChecks)
		}
		*on = true
	}
	return nil
}

// tokens validates the flags for OAuth. It returns nil if the node accepts no tokens.
func (f *serveFlags) tokens() (*server.OAuth, error) {
	if err := f.loosenTokenChecks(); err != nil {
		return nil, err
	}
	o, keys := &f.oauth, f.oauth.Keys
	switch {
	case o.Issuer+o.GroupsClaim+keys.File+keys.URL+keys.CA+keys.TokenFile == "" && len(o.Audiences)+len(f.oauthAllow) == 0:
		return nil, nil
	case o.Issuer == "" && !o.AnyIssuer || len(o.Audiences) == 0 && !o.AnyAudience || slices.Contains(o.Audiences, ""):
		return nil, cli.Usagef("OAuth needs --oauth-issuer and --oauth-audience: the claims iss and aud of the tokens for this cluster; if your tokens lack one, see --oauth-allow")
	case o.Issuer != "" && o.AnyIssuer:
		return nil, cli.Usagef("--oauth-issuer has no effect with --oauth-allow any-issuer; give only one of them")
	case len(o.Audiences) > 0 && o.AnyAudience:
		return nil, cli.Usagef("--oauth-audience has no effect with --oauth-allow any-audience; give only one of them")
	case (keys.File == "") == (keys.URL == ""):
		return nil, cli.Usagef("--oauth-issuer needs the issuer's keys: give either --oauth-jwks-url or --oauth-keys-file")
	case keys.CA != "" && keys.URL == "":
		return nil, cli.Usagef("--oauth-jwks-ca belongs to --oauth-jwks-url")
	case keys.TokenFile != "" && keys.URL == "":
		return nil, cli.Usagef("--oauth-jwks-token-file belongs to --oauth-jwks-url")
	case o.PrincipalClaim == "":
		return nil, cli.Usagef("--oauth-principal-claim is empty; name a claim, such as sub")
	case o.AudienceClaim == "":
		return nil, cli.Usagef("--oauth-audience-claim is empty; name a claim, such as aud")
	case o.Leeway < 0 || o.Leeway > maxLeeway:
		return nil, cli.Usagef("--oauth-leeway %v: it is from 0s to %v", o.Leeway, maxLeeway)
	case !f.auth:
		return nil, cli.Usagef("--oauth-issuer belongs to --auth: without it everyone may do everything")
	case !f.files.Given() && !f.plainWithoutTLS:
		return nil, cli.Usagef("--oauth-issuer: whoever reads a token can use it; give --tls-cert and --tls-key, or --sasl-plain-without-tls behind a proxy that ends TLS")
	}
	switch err := keys.Check(); {
	case err == nil:
		return o, nil
	case keys.File != "":
		return nil, cli.Usagef("--oauth-keys-file: %v", err)
	default:
		return nil, cli.Usagef("--oauth-jwks-url: %v", err)
	}
}
