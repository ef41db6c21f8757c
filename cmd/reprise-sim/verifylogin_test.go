package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
)

func TestPlainNeedsTLSOrItsName(t *testing.T) {
	t.Setenv("REPRISE_PASSWORD", "secret")
	for args, want := range map[string]string{"": "SCRAM-SHA-512", "--tls": "PLAIN", "--sasl-mechanism plain": "PLAIN"} {
		f, flags := &loginFlags{}, pflag.NewFlagSet("", pflag.ContinueOnError)
		f.register(flags)
		unparsed := flags.Parse(strings.Fields("--user ann " + args))
		options, refused := f.options()
		client, err := kgo.NewClient(append(options, kgo.DisableClientMetrics())...) // it connects only for a request
		if err := errors.Join(unparsed, refused, err); err != nil {
			t.Fatal(err)
		}
		client.Close()
		if all := client.OptValue(kgo.SASL).([]sasl.Mechanism); all[len(all)-1].Name() != want {
			t.Errorf("%q: the last resort is %s, want %s", args, all[len(all)-1].Name(), want)
		}
	}
}

func TestTokenNeedsTLSOrItsMechanism(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	for args, want := range map[string]bool{"": false, "--tls": true, "--sasl-mechanism oauthbearer": true, "--tls --sasl-mechanism plain": false} {
		f, flags := &loginFlags{}, pflag.NewFlagSet("", pflag.ContinueOnError)
		f.register(flags)
		if err := errors.Join(os.WriteFile(file, []byte("token"), 0o600), flags.Parse(append(strings.Fields(args), "--token-file", file))); err != nil {
			t.Fatal(err)
		}
		if _, err := f.options(); (err == nil) != want {
			t.Errorf("%q: %v", args, err)
		}
	}
}
