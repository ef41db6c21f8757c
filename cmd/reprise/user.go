package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/security"
	"github.com/spf13/cobra"
)

func newUser() *cobra.Command {
	cmd := cli.Group("user", "Create, alter, delete and list users",
		newUserPut("create", "Create a user with a password", "created user %q", (*client.Client).CreateUser),
		newUserAlter(), newUserDelete(), newUserList())
	cmd.Long = `Manage the users that authenticate with a password, which Kafka calls SCRAM credentials. Nodes require
authentication only if they run with 'reprise serve --auth'. To give a user permissions, use
'reprise acl add'.`
	return cmd
}

func newUserAlter() *cobra.Command {
	var create bool
	alter := func(cl *client.Client, ctx context.Context, name, password string) error {
		if create {
			return setPassword(ctx, cl, name, password)
		}
		return cl.AlterUser(ctx, name, password)
	}
	cmd := newUserPut("alter", "Change a user's password, and close the user's connections", "changed the password of user %q", alter)
	cmd.Flags().BoolVar(&create, "create", false, "create the user if it does not exist, so that a script can run again")
	return cmd
}

// setPassword changes a user's password, or creates the user.
func setPassword(ctx context.Context, cl *client.Client, name, password string) error {
	err := cl.AlterUser(ctx, name, password)
	if errors.Is(err, &client.Error{Code: client.CodeUnknownUser}) {
		return cl.CreateUser(ctx, name, password)
	}
	return err
}

// newUserPut makes the command that creates a user, or changes a password.
func newUserPut(name, short, done string, put func(*client.Client, context.Context, string, string) error) *cobra.Command {
	var c connection
	var file string
	cmd := &cobra.Command{
		Use: name + " NAME", Short: short,
		Long: short + `.

The command reads the password from the first line of --new-password-file, or else from the first line
of standard input. It does not send the password itself to the cluster. The nodes get only salted
hashes (SCRAM), with which they can check the password.`,
		Example: fmt.Sprintf(`  reprise user %s alice --new-password-file alice.password`, name),
		Args:    cli.Arguments(1, 1, "the name of a user"),
		RunE: func(cmd *cobra.Command, args []string) error {
			password, err := cli.Await(cmd.Context(), func() (string, error) { return newPassword(file, cmd.InOrStdin()) })
			if err != nil {
				return err
			}
			return c.change(cmd, fmt.Sprintf(done, args[0]), func(cl *client.Client) error {
				return put(cl, cmd.Context(), args[0], password)
			})
		},
	}
	c.register(cmd)
	cmd.Flags().StringVar(&file, "new-password-file", "", "`file` whose first line is the user's new password (default: read it from standard input)")
	return cmd
}

func newPassword(file string, in io.Reader) (string, error) {
	if file != "" {
		return security.ReadPassword("--new-password-file", file)
	}
	password, err := security.FirstLine(in)
	if err != nil {
		return "", fmt.Errorf("read the user's password: %w", err)
	}
	if password == "" {
		return "", cli.Usagef("the user's password is missing: put it into a file and name that with --new-password-file, or write it to standard input")
	}
	return password, nil
}

func newUserDelete() *cobra.Command {
	var c connection
	cmd := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a user, and close the user's connections",
		Long: `Delete a user, and close the user's connections. The user's ACLs stay, and would apply to a new user
with the same name. To remove them, use 'reprise acl remove'.`,
		Example: `  reprise user delete alice`,
		Args:    cli.Arguments(1, 1, "the name of a user"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.delete(cmd, fmt.Sprintf("user %q", args[0]), func(cl *client.Client) error {
				return cl.DeleteUser(cmd.Context(), args[0])
			})
		},
	}
	c.register(cmd)
	c.registerYes(cmd)
	return cmd
}

// userSummary is a user in the output of 'user list'. Its JSON is for scripts.
type userSummary struct {
	User       string `json:"user"`
	Mechanism  string `json:"mechanism"`
	Iterations int32  `json:"iterations"`
	// Mechanisms lists all that the user has a credential for. The two fields above are of the first.
	Mechanisms []string `json:"mechanisms"`
}

func summarizeUser(u *client.UserInfo) userSummary {
	s := userSummary{User: u.Name, Iterations: cmp.Or(u.Iterations, u.IterationsSha512)}
	if u.Iterations > 0 {
		s.Mechanisms = append(s.Mechanisms, string(access.ScramSHA256))
	}
	if u.IterationsSha512 > 0 {
		s.Mechanisms = append(s.Mechanisms, string(access.ScramSHA512))
	}
	s.Mechanism = cmp.Or(s.Mechanisms...)
	return s
}

func newUserList() *cobra.Command {
	var c connection
	var asJSON bool
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the users",
		Long:    `List the users that have a password, each with its SCRAM mechanisms and the number of hash iterations.`,
		Example: `  reprise user list`,
		Args:    cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.withClient(cmd.Context(), batch.None, func(cl *client.Client) error {
				list, err := cl.DescribeUsers(cmd.Context())
				if err != nil {
					return err
				}
				users := []userSummary{}
				for _, u := range list {
					users = append(users, summarizeUser(u))
				}
				return show(cmd.OutOrStdout(), asJSON, users, func(out io.Writer) error {
					table := newTable(out, "USER", "MECHANISM", "ITERATIONS")
					for _, u := range users {
						table.row(u.User, strings.Join(u.Mechanisms, ","), u.Iterations)
					}
					return table.Flush()
				})
			})
		},
	}
	c.register(cmd)
	registerJSON(cmd, &asJSON)
	return cmd
}
