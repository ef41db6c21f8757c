package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/histories/textfile"
)

func newUser() *cobra.Command {
	return cli.Group("user", "Create, alter, delete and list users",
		newUserPut("create", "Make a user with a password", "created user %q", (*client.Client).CreateUser),
		newUserPut("alter", "Give a user another password, and end its links", "changed the password of user %q", (*client.Client).AlterUser),
		newUserDelete(), newUserList())
}

// newUserPut makes the command that creates a user, or changes a password.
func newUserPut(name, short, done string, put func(*client.Client, context.Context, string, string) error) *cobra.Command {
	var c connection
	var file string
	cmd := &cobra.Command{
		Use: name + " NAME", Short: short,
		Long: short + `.

The user's password is the first line of --new-password-file, or else of standard
input. It stays here: nodes get a salted hash of it (SCRAM-SHA-256), with which it
can be checked.`,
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
	cmd.Flags().StringVar(&file, "new-password-file", "", "`file` whose first line is the user's password (standard input)")
	return cmd
}

func newPassword(file string, in io.Reader) (string, error) {
	if file != "" {
		return readPassword("--new-password-file", file)
	}
	password, err := firstLine(in)
	if err != nil {
		return "", fmt.Errorf("read the user's password: %w", err)
	}
	if password == "" {
		return "", cli.Usagef("the user's password is missing: put it into a file and name that with --new-password-file, or write it to standard input")
	}
	return password, nil
}

// readPassword reads a password from the first line of a file. Its errors name the flag.
func readPassword(flag, file string) (string, error) {
	f, err := os.Open(file)
	if err != nil {
		return "", cli.Usagef("%s: %v", flag, err)
	}
	defer func() { _ = f.Close() }()
	line, err := firstLine(f)
	if err != nil {
		return "", cli.Usagef("%s: %v", flag, err)
	}
	if line == "" {
		return "", cli.Usagef("%s: the first line of %s is empty; write the password there", flag, file)
	}
	return line, nil
}

// firstLine reads the first line, without its line terminator.
func firstLine(from io.Reader) (string, error) {
	line, err := bufio.NewReader(textfile.NewReader(from)).ReadString('\n')
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return strings.TrimRight(line, "\r\n"), err
}

func newUserDelete() *cobra.Command {
	var c connection
	cmd := &cobra.Command{
		Use: "delete NAME", Short: "Delete a user, and end its links; its ACLs stay",
		Args: cli.Arguments(1, 1, "the name of a user"),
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
}

func newUserList() *cobra.Command {
	var c connection
	var asJSON bool
	cmd := &cobra.Command{
		Use: "list", Short: "List the users", Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.withClient(cmd.Context(), batch.None, func(cl *client.Client) error {
				list, err := cl.DescribeUsers(cmd.Context())
				if err != nil {
					return err
				}
				users := []userSummary{}
				for _, u := range list {
					users = append(users, userSummary{u.Name, rpc.Mechanism, u.Iterations})
				}
				return show(cmd.OutOrStdout(), asJSON, users, func(out io.Writer) error {
					table := newTable(out, "USER", "MECHANISM", "ITERATIONS")
					for _, u := range users {
						fmt.Fprintf(table, "%s\t%s\t%d\n", u.User, u.Mechanism, u.Iterations)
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
