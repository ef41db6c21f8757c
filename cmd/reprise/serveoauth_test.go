package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// The check of the flags opens no connection.
func TestOAuthFlags(t *testing.T) {
	const good = "--auth --sasl-plain-without-tls --oauth-issuer i --oauth-audience a --oauth-jwks-url https://issuer.invalid "
	for change, want := range map[string]string{
		"":                               "<nil>",
		"--auth=false":                   "belongs to --auth",
		"--sasl-plain-without-tls=false": "give --tls-cert",
		"--oauth-issuer=":                "needs --oauth-issuer",
		"--oauth-keys-file keys":         "either",
		"--oauth-keys-file none --oauth-jwks-url=":                  "--oauth-keys-file: open none",
		"--oauth-jwks-ca none":                                      "read its CA",
		"--oauth-issuer= --oauth-allow any-issuer":                  "<nil>",
		"--oauth-allow any-issuer":                                  "give only one",
		"--oauth-allow any-audience":                                "give only one",
		"--oauth-allow everything":                                  "choose from any-audience",
		"--oauth-jwks-url http://issuer.invalid":                    "--oauth-allow http",
		"--oauth-jwks-url http://issuer.invalid --oauth-allow http": "<nil>",
		"--oauth-jwks-url file:///keys":                             "as --oauth-keys-file",
		"--oauth-jwks-token-file none":                              "read its token",
		"--oauth-leeway 1h":                                         "from 0s to 5m",
	} {
		f, cmd := &serveFlags{}, &cobra.Command{}
		f.declare(cmd)
		if err := cmd.ParseFlags(strings.Fields(good + change)); err != nil {
			t.Fatal(err)
		}
		if _, err := f.tokens(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: %v, want %q", change, err, want)
		}
	}
}
