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
	flags.StringSliceVar(&f.oauth.Audiences, "oauth-audience", nil, "comma-separated `names` that the issuer uses for this cluster; a token's aud claim must contain one of them")
	flags.StringVar(&f.oauth.Keys.URL, "oauth-jwks-url", "", "HTTPS `address` of the issuer's public keys; they are fetched every minute, and when a token has an unknown key")
	flags.StringVar(&f.oauth.Keys.CA, "oauth-jwks-ca", "", "PEM `file` of the CA to trust for --oauth-jwks-url (default: the system's CAs)")
	flags.StringVar(&f.oauth.Keys.File, "oauth-keys-file", "", "JWKS or PEM `file` of the issuer's public keys, instead of --oauth-jwks-url; it is read every 2 s")
	flags.StringVar(&f.oauth.PrincipalClaim, "oauth-principal-claim", "sub", "`claim` that names a token's user; the value NAME gives the principal User:NAME")
	flags.DurationVar(&f.oauth.Leeway, "oauth-leeway", defaultLeeway, "how far the clocks of the issuer and the node may differ, up to 5m")
}

// tokens validates the flags for OAuth. It returns nil if the node accepts no tokens.
func (f *serveFlags) tokens() (*server.OAuth, error) {
	o, keys := &f.oauth, f.oauth.Keys
	switch {
	case o.Issuer+keys.File+keys.URL+keys.CA == "" && len(o.Audiences) == 0:
		return nil, nil
	case o.Issuer == "" || len(o.Audiences) == 0 || slices.Contains(o.Audiences, ""):
		return nil, cli.Usagef("OAuth needs --oauth-issuer and --oauth-audience: the claims iss and aud of the tokens for this cluster")
	case (keys.File == "") == (keys.URL == ""):
		return nil, cli.Usagef("--oauth-issuer needs the issuer's keys: give either --oauth-jwks-url or --oauth-keys-file")
	case keys.CA != "" && keys.URL == "":
		return nil, cli.Usagef("--oauth-jwks-ca belongs to --oauth-jwks-url")
	case o.PrincipalClaim == "":
		return nil, cli.Usagef("--oauth-principal-claim is empty; name a claim, such as sub")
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
