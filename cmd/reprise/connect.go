package main

import (
	"cmp"
	"context"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/security"
)

// connection holds the flags of every command that connects to a cluster.
type connection struct {
	bootstrap []string
	clientID  string
	timeout   time.Duration
	// attempt is the time limit for one try in a command that keeps retrying, such as consume. If
	// it is 0, c.timeout is the limit.
	attempt  time.Duration
	security security.Flags
	// credentials are set by withClient. They are read only once, because a token may come from a pipe.
	credentials rpc.Credentials
	// says returns where to write messages to the user. If says is nil, there are no messages.
	says    func() io.Writer
	outlook *explanation // tells the user why a command is slow; set by withClient
	flags   *pflag.FlagSet
	yes     bool // --yes: do not ask for confirmation
}

func (c *connection) register(cmd *cobra.Command) {
	c.flags, c.says = pflag.NewFlagSet("connection", pflag.ContinueOnError), cmd.ErrOrStderr
	c.flags.StringSliceVar(&c.bootstrap, "bootstrap", nil, "comma-separated `HOST:PORT` addresses of one or more nodes; by default "+defaultAddress)
	cli.Variable(c.flags, "bootstrap", bootstrapVariable)
	c.flags.DurationVar(&c.timeout, "timeout", 30*time.Second, "how long one operation may take, with its retries")
	cli.Variable(c.flags, "timeout", timeoutVariable)
	c.flags.StringVar(&c.clientID, "client-id", "", "client `id` of this command, which decides what quota applies to it")
	cli.Variable(c.flags, "client-id", "REPRISE_CLIENT_ID")
	c.security.Register(c.flags)
	cli.AddFlags(cmd, "Connection (shared by all commands that connect to a cluster)", c.flags)
}

// If a flag of a client command is not given, its value comes from one of these variables. 'reprise
// serve' does not use them: it has variables of its own, such as REPRISE_TLS_CA.
const (
	bootstrapVariable = "REPRISE_BOOTSTRAP"
	timeoutVariable   = "REPRISE_TIMEOUT"
)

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
	credentials, err := c.security.Credentials()
	if err == nil && len(c.bootstrap) == 0 {
		c.bootstrap, err = []string{defaultAddress}, tryDefaultAddress(c.timeout)
	}
	return credentials, err
}

// withClient makes a client, calls f, and closes the client. If f takes long because the cluster
// has a problem, the user is told.
func (c *connection) withClient(ctx context.Context, compression batch.Compression, f func(*client.Client) error) error {
	credentials, err := c.check()
	if err != nil {
		return err
	}
	c.credentials = credentials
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
