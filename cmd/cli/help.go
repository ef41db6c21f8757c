package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// headingKey is the key of the annotation that holds a flag's heading in the help text.
const headingKey = "heading"

// AddFlags adds flags to a command. The help text lists them under this heading, after the
// command's other flags.
func AddFlags(cmd *cobra.Command, heading string, flags *pflag.FlagSet) {
	flags.VisitAll(func(f *pflag.Flag) {
		_ = flags.SetAnnotation(f.Name, headingKey, []string{heading}) // fails only for a flag that is not there
	})
	cmd.Flags().AddFlagSet(flags)
}

// printUsage prints the part of a command's help that follows the description. It is shorter than
// cobra's, so that it fits on a screen.
func printUsage(cmd *cobra.Command) error {
	var b strings.Builder
	fmt.Fprintf(&b, "Usage: %s\n", cmd.UseLine())
	for _, alias := range cmd.Aliases {
		fmt.Fprintf(&b, "   or: %s %s\n", cmd.Parent().CommandPath(), alias)
	}
	if cmd.HasExample() {
		fmt.Fprintf(&b, "\nExamples:\n%s\n", cmd.Example)
	}
	if cmd.HasAvailableSubCommands() {
		b.WriteString("\nAvailable Commands:\n")
		for _, c := range cmd.Commands() {
			if c.IsAvailableCommand() || c.Name() == "help" {
				fmt.Fprintf(&b, "  %-*s %s\n", c.NamePadding(), c.Name(), c.Short)
			}
		}
	}
	headings := []string{"Flags"}
	groups := map[string]*pflag.FlagSet{}
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		heading := headings[0]
		if own := f.Annotations[headingKey]; len(own) > 0 {
			heading = own[0]
		}
		if groups[heading] == nil {
			groups[heading] = pflag.NewFlagSet(heading, pflag.ContinueOnError)
			if heading != headings[0] {
				headings = append(headings, heading)
			}
		}
		listed := *f
		if f.Value.Type() == "bool" {
			// Hide the method IsBoolFlag, for which pflag writes [=true|false] after a switch.
			listed.Value = struct{ pflag.Value }{f.Value}
		}
		groups[heading].AddFlag(&listed)
	})
	for _, heading := range headings {
		if group := groups[heading]; group != nil {
			fmt.Fprintf(&b, "\n%s:\n%s", heading, group.FlagUsages())
		}
	}
	_, err := fmt.Fprint(cmd.OutOrStderr(), b.String())
	return err
}
