package cli_test

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-mq/reprise/cmd/cli"
)

// AddFlags gives flags their own heading. Help shows this heading after the other flags.
func TestHeadings(t *testing.T) {
	cmd := &cobra.Command{Use: "test", Short: "Do it", Example: "  test --zone a", Run: func(*cobra.Command, []string) {}}
	shared := pflag.NewFlagSet("", pflag.ContinueOnError)
	shared.String("address", "", "`where`")
	cli.Variable(shared, "address", "HELP_TEST_ADDRESS")
	cli.AddFlags(cmd, "Connection", shared)
	cmd.Flags().String("zone", "", "`name` of a zone")
	var out strings.Builder
	cmd.SetOut(&out)
	cli.Run(t.Context(), cmd, []string{"--help"})
	const want = `Do it

Usage: test [flags]

Examples:
  test --zone a

Flags:
  -h, --help        help for test
      --zone name   name of a zone

Connection:
      --address where   where ($HELP_TEST_ADDRESS)
`
	if out.String() != want {
		t.Errorf("%s", out.String())
	}
}

// GroupFlags decides the order of headings and of flags. A long text is wrapped.
func TestGroupFlags(t *testing.T) {
	cmd := &cobra.Command{Use: "test", Run: func(*cobra.Command, []string) {}}
	cmd.Flags().Bool("a", false, strings.Repeat("word ", 25)+"end")
	cmd.Flags().Bool("b", false, "second")
	cmd.Flags().Bool("c", false, "first")
	cli.GroupFlags(cmd, []cli.FlagGroup{{Heading: "Usual", Flags: []string{"c", "b"}}, {Heading: "Rare", Flags: []string{"a"}}})
	var out strings.Builder
	cmd.SetOut(&out)
	cli.Run(t.Context(), cmd, []string{"--help"})
	const want = `Usage: test [flags]

Flags:
  -h, --help   help for test

Usual:
      --c   first
      --b   second

Rare:
      --a   word word word word word word word word word word word word word word word word word word word word
            word word word word word end
`
	if out.String() != want {
		t.Errorf("%s", out.String())
	}
}
