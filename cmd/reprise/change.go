package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/security"
)

// change runs f, which changes the cluster. Then it prints what was done and in which cluster,
// because the address may come from an environment variable that the user has forgotten.
func (c *connection) change(cmd *cobra.Command, done string, f func(*client.Client) error) error {
	err := c.withClient(cmd.Context(), batch.None, f)
	if err == nil {
		c.reportChange(done)
	}
	return err
}

func (c *connection) reportChange(done string) {
	fmt.Fprintf(c.says(), "%s in %s\n", done, c.cluster())
}

func (c *connection) cluster() string { return "the cluster at " + strings.Join(c.bootstrap, ",") }

// delete asks the user to confirm a deletion. Then it runs f, and prints what was deleted.
func (c *connection) delete(cmd *cobra.Command, what string, f func(*client.Client) error) error {
	if err := c.confirm(cmd, "delete "+what); err != nil {
		return err
	}
	return c.change(cmd, "deleted "+what, f)
}

// registerYes adds the flag for commands that call confirm.
func (c *connection) registerYes(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.yes, "yes", false, "do not ask for confirmation; the command asks only in a terminal")
}

// errDeclined is returned when the user does not answer a confirmation prompt with yes.
var errDeclined = errors.New("nothing was changed; only y or yes goes on")

// confirm asks the user whether to do something that cannot be undone. Without a terminal it does
// not ask, because a script runs the command.
func (c *connection) confirm(cmd *cobra.Command, what string) error {
	in, out := cmd.InOrStdin(), cmd.ErrOrStderr()
	if c.yes || !canAsk(cmd) {
		return nil
	}
	if _, err := c.check(); err != nil {
		return err
	}
	fmt.Fprintf(out, "%s in %s? [y/N] ", what, c.cluster())
	line, _ := cli.Await(cmd.Context(), func() (string, error) { return security.FirstLine(in) }) // an error is no yes
	if answer := strings.ToLower(strings.TrimSpace(line)); answer != "y" && answer != "yes" {
		return errDeclined
	}
	return nil
}

// canAsk reports whether a person at a terminal can see a question and answer it.
func canAsk(cmd *cobra.Command) bool {
	return cli.IsTerminal(cmd.InOrStdin()) && cli.IsTerminal(cmd.ErrOrStderr())
}
