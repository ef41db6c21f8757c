package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/security"
)

var loginFlagNames = []string{"tls", "tls-ca", "tls-cert", "tls-key", "user", "password-file", "token-file", "sasl-mechanism"}

// loginFlags sets up TLS and SASL for a Kafka client.
type loginFlags struct {
	security.Flags
	mechanism string
}

func (f *loginFlags) register(flags *pflag.FlagSet) {
	f.Register(flags)
	flags.StringVar(&f.mechanism, "sasl-mechanism", "", "`name` of the SASL mechanism: SCRAM-SHA-256, SCRAM-SHA-512, PLAIN or OAUTHBEARER\n(default the first of these that the broker offers, but PLAIN and OAUTHBEARER only with TLS)")
}

func (f *loginFlags) options() ([]kgo.Opt, error) {
	config, err := f.TLS()
	if err != nil {
		return nil, err
	}
	switch source, err := f.Token(); {
	case err != nil:
		return nil, err
	case source != nil:
		return f.tokenOptions(config, source)
	}
	login, err := f.Login()
	switch {
	case err != nil:
		return nil, err
	case login == nil && f.mechanism != "":
		return nil, cli.Usagef("--sasl-mechanism needs --user or --token-file")
	case login == nil:
		return []kgo.Opt{kgo.DialTLSConfig(config)}, nil
	}
	user, password, err := login()
	salted := scram.Auth{User: user, Pass: password}
	mechanisms := []sasl.Mechanism{salted.AsSha256Mechanism(), salted.AsSha512Mechanism()}
	if config != nil || f.mechanism != "" {
		mechanisms = append(mechanisms, plain.Auth{User: user, Pass: password}.AsMechanism())
	}
	mechanisms = slices.DeleteFunc(mechanisms, func(m sasl.Mechanism) bool { return f.mechanism != "" && !strings.EqualFold(m.Name(), f.mechanism) })
	if len(mechanisms) == 0 {
		return nil, cli.Usagef("--sasl-mechanism is %q; give SCRAM-SHA-256, SCRAM-SHA-512 or PLAIN with --user", f.mechanism)
	}
	return []kgo.Opt{kgo.DialTLSConfig(config), kgo.SASL(mechanisms...)}, err
}

func (f *loginFlags) tokenOptions(config *tls.Config, source rpc.TokenSource) ([]kgo.Opt, error) {
	mechanism := oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
		token, err := source(ctx)
		return oauth.Auth{Token: token}, err
	})
	switch {
	case f.mechanism == "" && config == nil:
		return nil, cli.Usagef("whoever reads a token can use it; give --tls or --tls-ca, or --sasl-mechanism OAUTHBEARER to send it in plain text")
	case f.mechanism != "" && !strings.EqualFold(f.mechanism, mechanism.Name()):
		return nil, cli.Usagef("--sasl-mechanism is %q, and --token-file needs OAUTHBEARER", f.mechanism)
	}
	return []kgo.Opt{kgo.DialTLSConfig(config), kgo.SASL(mechanism)}, nil
}

// withAdvice adds to an error of the first connections which flags to check.
func withAdvice(err error) error {
	var advice string
	switch {
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		advice = "Check --user and the password, or --token-file. If the user has a password for only one mechanism, name it with --sasl-mechanism."
	case errors.Is(err, kerr.UnsupportedSaslMechanism), errors.Is(err, kerr.IllegalSaslState):
		advice = "Leave --user out if this listener has no logins, or choose a --sasl-mechanism. Without TLS, PLAIN is used only if you name it."
	case errors.As(err, new(*tls.CertificateVerificationError)):
		advice = "Name the brokers' CA with --tls-ca, and use a host name that their certificates have."
	case errors.Is(err, syscall.ECONNREFUSED):
		advice = "No broker listens at that address."
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, context.DeadlineExceeded),
		errors.Is(err, os.ErrDeadlineExceeded), strings.Contains(err.Error(), " tls"):
		advice = "Check the address, and whether this listener uses TLS (--tls, --tls-ca), client certificates (--tls-cert) or logins (--user)."
	default:
		return err
	}
	return fmt.Errorf("%w\n%s", err, advice)
}
