package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/cmd/cli"
)

// connection holds the flags of every command that connects to a cluster.
type connection struct {
	bootstrap []string
	clientID  string
	timeout   time.Duration
	// attempt is the time limit for one try in a command that keeps retrying, such as consume. If
	// it is 0, c.timeout is the limit.
	attempt  time.Duration
	security security
	// says returns where to write messages to the user. If says is nil, there are no messages.
	says    func() io.Writer
	outlook *explanation // tells the user why a command is slow; set by withClient
	flags   *pflag.FlagSet
	yes     bool // --yes: do not ask for confirmation
}

func (c *connection) register(cmd *cobra.Command) {
	c.flags, c.says = pflag.NewFlagSet("connection", pflag.ContinueOnError), cmd.ErrOrStderr
	c.flags.StringSliceVar(&c.bootstrap, "bootstrap", nil, "`HOST:PORT` of one or more nodes, else "+defaultAddress)
	cli.Variable(c.flags, "bootstrap", bootstrapVariable)
	c.flags.DurationVar(&c.timeout, "timeout", 30*time.Second, "for one operation")
	cli.Variable(c.flags, "timeout", timeoutVariable)
	c.flags.StringVar(&c.clientID, "client-id", "", "`id` by which quotas know this command")
	cli.Variable(c.flags, "client-id", "REPRISE_CLIENT_ID")
	c.security.register(c.flags)
	cli.AddFlags(cmd, "Connection", c.flags)
}

// security holds the flags for TLS and authentication.
type security struct {
	files rpc.TLS
	tls   bool // --tls: use TLS even without files, trusting the system's CAs
	// user authenticates with the password in passwordFile.
	user, passwordFile string
}

// If a flag of a client command is not given, its value comes from one of these variables. 'reprise
// serve' does not use them: it has variables of its own, such as REPRISE_TLS_CA.
const (
	bootstrapVariable    = "REPRISE_BOOTSTRAP"
	timeoutVariable      = "REPRISE_TIMEOUT"
	userVariable         = "REPRISE_USER"
	passwordVariable     = "REPRISE_PASSWORD"
	passwordFileVariable = "REPRISE_PASSWORD_FILE"
)

var tlsFlags = []string{"tls", "tls-ca", "tls-cert", "tls-key"}

func (s *security) register(flags *pflag.FlagSet) {
	flags.BoolVar(&s.tls, "tls", false, "encrypt the connections")
	flags.StringVar(&s.files.CA, "tls-ca", "", "PEM `file` of the nodes' CA, else the system's")
	flags.StringVar(&s.files.Cert, "tls-cert", "", "PEM `file` to show to nodes")
	flags.StringVar(&s.files.Key, "tls-key", "", "PEM `file` of its key")
	for _, name := range tlsFlags {
		cli.Variable(flags, name, cli.VariableName("REPRISE_CLIENT_", name))
	}
	flags.StringVar(&s.user, "user", "", "`name` to log in with")
	cli.Variable(flags, "user", userVariable)
	flags.StringVar(&s.passwordFile, "password-file", "", "`file` with the password ($"+passwordFileVariable+", $"+passwordVariable+")")
}

func (c *connection) credentials() (credentials rpc.Credentials, err error) {
	if s := c.security; s.tls || s.files.Given() {
		if credentials, err = s.files.ClientCredentials(); err != nil {
			return credentials, c.nameVariables(err)
		}
	}
	credentials.Login, err = c.security.login()
	return credentials, err
}

// login returns a function that gives the user and password. Without a user it returns nil. The
// function reads the password file for each connection, because the password may change.
func (s *security) login() (rpc.Login, error) {
	file, password := cmp.Or(s.passwordFile, os.Getenv(passwordFileVariable)), os.Getenv(passwordVariable)
	switch {
	case s.user == "" && s.passwordFile != "":
		return nil, cli.Usagef("--password-file needs --user: whose password it is")
	case s.user == "":
		return nil, nil
	case s.passwordFile == "" && password != "":
		return rpc.Password(s.user, password), nil
	case file == "":
		return nil, cli.Usagef("the password of user %q is missing: name a file that has it with --password-file, or set $%s", s.user, passwordVariable)
	}
	file, err := cli.Path(file) // a flag has done this already, but not the variable
	if err != nil {
		return nil, cli.Usagef("%s: %v", passwordFileVariable, err)
	}
	login := func() (string, string, error) {
		password, err := readPassword("--password-file", file)
		return s.user, password, err
	}
	_, _, err = login()
	return login, err
}

// check validates the flags, and returns the credentials for connections. If the user has named no
// cluster, check looks for one at the default address.
func (c *connection) check() (rpc.Credentials, error) {
	if c.timeout <= 0 {
		return rpc.Credentials{}, cli.Usagef("%s %v: it must be above 0", cli.Origin(c.flags, "timeout"), c.timeout)
	}
	for _, address := range c.bootstrap {
		if err := rpc.CheckAddress(address); err != nil {
			return rpc.Credentials{}, cli.Usagef("%s: %v", cli.Origin(c.flags, "bootstrap"), err)
		}
	}
	credentials, err := c.credentials()
	if err == nil && len(c.bootstrap) == 0 {
		c.bootstrap, err = []string{defaultAddress}, tryDefaultAddress(c.timeout)
	}
	return credentials, err
}

// nameVariables adds to an error about TLS the names of the environment variables that were used.
// The user may have forgotten that they are set.
func (c *connection) nameVariables(err error) error {
	var names []string
	for _, flag := range tlsFlags {
		if name := cli.Origin(c.flags, flag); name != "--"+flag {
			names = append(names, "$"+name)
		}
	}
	if len(names) == 0 {
		return err
	}
	return fmt.Errorf("%w (see %s)", err, strings.Join(names, ", "))
}

// withClient makes a client, calls f, and closes the client. If f takes long because the cluster
// has a problem, the user is told.
func (c *connection) withClient(ctx context.Context, compression batch.Compression, f func(*client.Client) error) error {
	credentials, err := c.check()
	if err != nil {
		return err
	}
	cl, err := client.New(client.Config{
		Bootstrap: c.bootstrap, Timeout: cmp.Or(c.attempt, c.timeout), Compression: compression, Credentials: credentials,
		SparseBatches: true, ClientID: c.clientID,
	})
	if err != nil {
		return err
	}
	explained := c.explain(ctx, credentials)
	err = f(cl)
	explained()
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.timeout)
	defer cancel()
	if closeErr := cl.Close(closing); err == nil {
		err = closeErr
	}
	return err
}
