package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-mq/reprise/broker/embed"
	"github.com/reprise-mq/reprise/cmd/cli"
)

// nobody is an address at which nothing listens.
const nobody = "127.0.0.1:1"

// The tests must not use a cluster that runs at the default address, nor the environment variables
// of the shell that runs them.
func init() {
	defaultAddress = nobody
	for _, name := range clientVariables() {
		os.Unsetenv(name)
	}
}

var variableName = regexp.MustCompile(`\$(REPRISE_[A-Z_]+)`)

// clientVariables returns the environment variables for the connection flags. It finds their names
// in the help texts of these flags.
func clientVariables() (list []string) {
	var c connection
	cmd := &cobra.Command{}
	c.register(cmd)
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		for _, name := range variableName.FindAllStringSubmatch(f.Usage, -1) {
			list = append(list, name[1])
		}
	})
	return list
}

// setDefault sets the default address until the test ends.
func setDefault(t *testing.T, address string) {
	defaultAddress = address
	t.Cleanup(func() { defaultAddress = nobody })
}

// A command looks for the cluster in --bootstrap, then in $REPRISE_BOOTSTRAP, and last at the
// default address.
func TestWhichCluster(t *testing.T) {
	there := embed.Run(t, embed.Config{Nodes: 1}).Bootstrap()[0]
	for _, c := range []struct{ flag, variable, byDefault string }{
		{there, nobody, nobody}, {"", there, nobody}, {"", nobody + "," + there, nobody}, {"", "", there},
	} {
		setDefault(t, c.byDefault)
		t.Setenv(bootstrapVariable, c.variable)
		for _, args := range []string{"topic list", "cluster status", "bench --callers 1 --each 1ms"} {
			args := strings.Fields(args)
			if c.flag != "" {
				args = append(args, "--bootstrap", c.flag)
			}
			if got := call(t.Context(), nil, args...); got.code != 0 {
				t.Errorf("%+v: reprise %q: %+v", c, args, got)
			}
		}
	}
}

// A connection with empty security settings does not log in, even if $REPRISE_USER is set. 'reprise
// bench --dev' relies on this: it clears the settings, because its cluster has no users.
func TestNoLoginWithoutFlags(t *testing.T) {
	t.Setenv("REPRISE_USER", "ann")
	t.Setenv("REPRISE_PASSWORD", "secret")
	if credentials, err := new(connection).security.Credentials(); err != nil || credentials.Login != nil {
		t.Errorf("%v, logs in: %v", err, credentials.Login != nil)
	}
}

// If the user has named no cluster, and none runs at the default address, the command fails at once
// and says what to do.
func TestNoClusterAtTheDefault(t *testing.T) {
	for args, code := range map[string]int{
		"topic list": cli.Failed, "produce --topic t x": cli.Failed, "consume --topic t --group g": cli.Failed,
		"cluster status": cli.Failed, "cluster status --exit-code": exitNoMajority,
	} {
		begun := time.Now()
		got := call(t.Context(), nil, strings.Fields(args)...)
		for _, says := range []string{"no node answers at " + nobody, "the default address", "reprise dev", "--bootstrap", "$REPRISE_BOOTSTRAP"} {
			if got.code != code || !strings.Contains(got.says, says) || time.Since(begun) > patience/4 {
				t.Errorf("reprise %s: %+v after %v, want %q", args, got, time.Since(begun), says)
			}
		}
	}
	got := call(t.Context(), nil, "topic", "list", "--bootstrap", nobody, "--timeout", "50ms")
	if got.code != cli.Failed || strings.Contains(got.says, "default") {
		t.Errorf("the address was given: %+v", got)
	}
}

// The error about an invalid variable names the variable. A variable is ignored if its flag is
// given.
func TestBadVariables(t *testing.T) {
	for _, c := range []struct{ variable, value, flag, good string }{
		{"REPRISE_BOOTSTRAP", "localhost", "--bootstrap", nobody + " --timeout 50ms"},
		{"REPRISE_TIMEOUT", "soon", "--timeout", "50ms"},
		{"REPRISE_TIMEOUT", "0s", "--timeout", "50ms"},
		{"REPRISE_CLIENT_TLS", "maybe", "--tls=false", ""},
		{"REPRISE_CLIENT_TLS_CA", "none.pem", "", ""},
		{"REPRISE_CLIENT_TLS_CERT", "none.pem", "", ""},
		{"REPRISE_CLIENT_TLS_KEY", "none.pem", "", ""},
	} {
		t.Run(c.variable+"="+c.value, func(t *testing.T) {
			t.Setenv(c.variable, c.value)
			if got := call(t.Context(), nil, "topic", "list"); got.code == 0 || !strings.Contains(got.says, c.variable) {
				t.Errorf("%+v", got)
			}
			if c.flag == "" {
				return
			}
			args := append([]string{"topic", "list", c.flag}, strings.Fields(c.good)...)
			if got := call(t.Context(), nil, args...); strings.Contains(got.says, c.variable+":") || strings.Contains(got.says, c.value) {
				t.Errorf("with %s: %+v", c.flag, got)
			}
		})
	}
}

// A node and a client may run with the same environment, so no variable of the client may set a
// flag of 'reprise serve'.
func TestClientVariablesAreNotTheNodes(t *testing.T) {
	list := clientVariables()
	if len(list) != 11 {
		t.Errorf("the variables are %v", list)
	}
	for _, name := range list {
		flag := strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(name, "REPRISE_"), "_", "-"))
		if newServe().Flags().Lookup(flag) != nil {
			t.Errorf("%s is also a setting of the node", name)
		}
	}
}
