package security

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/cmd/cli"
)

func TestTokenFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	write := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	parse := func(args ...string) (rpc.Credentials, error) {
		f, set := &Flags{}, pflag.NewFlagSet("", pflag.ContinueOnError)
		f.Register(set)
		if err := errors.Join(set.Parse(args), cli.TakeVariables(set)); err != nil {
			t.Fatal(err)
		}
		return f.Credentials()
	}
	t.Setenv("REPRISE_TOKEN_FILE", file)
	t.Setenv("REPRISE_PASSWORD", "password")
	write("first")
	c, err := parse()
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"\ufeffsecond\r\n", ""} {
		write(text)
		if token, err := c.Token(t.Context()); token != "second" {
			t.Errorf("after %q: %q, %v", text, token, err)
		}
	}
	if c, err := parse("--user", "ann"); c.Token != nil || c.Login == nil {
		t.Errorf("--user does not override the variable: %v", err)
	}
	write(`{"access_token":"secret"}`)
	for _, args := range [][]string{nil, {"--token-file", "secret"}, {"--token-file", file, "--user", "ann"}} {
		if _, err := parse(args...); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%v: %v", args, err)
		}
	}
}
