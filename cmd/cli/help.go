package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// headingKey is the key of the annotation that holds a flag's heading in the help text.
const headingKey = "heading"

// positionKey is the key of the annotation that holds a flag's position in the help text, from 1 up.
const positionKey = "position"

// helpWidth is the column at which the texts of flags are wrapped.
const helpWidth = 120

// AddFlags adds flags to a command. The help text lists them under this heading, after the
// command's other flags.
func AddFlags(cmd *cobra.Command, heading string, flags *pflag.FlagSet) {
	flags.VisitAll(func(f *pflag.Flag) {
		_ = flags.SetAnnotation(f.Name, headingKey, []string{heading}) // fails only for a flag that is not there
	})
	cmd.Flags().AddFlagSet(flags)
}

// FlagGroup names the flags that the help text lists under one heading.
type FlagGroup struct {
	Heading string
	Flags   []string
}

// GroupFlags sorts flags that a command already has under headings. The help text lists the groups and
// their flags in the given order, after all other flags. It panics if the command lacks one of the flags.
func GroupFlags(cmd *cobra.Command, groups []FlagGroup) {
	position := 0
	for _, group := range groups {
		for _, name := range group.Flags {
			position++
			if err := cmd.Flags().SetAnnotation(name, headingKey, []string{group.Heading}); err != nil {
				panic(err)
			}
			_ = cmd.Flags().SetAnnotation(name, positionKey, []string{strconv.Itoa(position)}) // the flag is there
		}
	}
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
	printFlags(&b, cmd.LocalFlags())
	_, err := fmt.Fprint(cmd.OutOrStderr(), b.String())
	return err
}

// printFlags lists flags under their headings, beginning with the flags that have none.
func printFlags(b *strings.Builder, flags *pflag.FlagSet) {
	headings := []string{"Flags"}
	groups := map[string]*pflag.FlagSet{}
	for _, f := range inHelpOrder(flags) {
		heading := headings[0]
		if own := f.Annotations[headingKey]; len(own) > 0 {
			heading = own[0]
		}
		if groups[heading] == nil {
			groups[heading] = pflag.NewFlagSet(heading, pflag.ContinueOnError)
			groups[heading].SortFlags = false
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
	}
	for _, heading := range headings {
		if group := groups[heading]; group != nil {
			fmt.Fprintf(b, "\n%s:\n%s", heading, group.FlagUsagesWrapped(helpWidth))
		}
	}
}

// inHelpOrder returns the flags without a position, by name, and then the others by position.
func inHelpOrder(flags *pflag.FlagSet) []*pflag.Flag {
	var list []*pflag.Flag
	flags.VisitAll(func(f *pflag.Flag) { list = append(list, f) })
	position := func(f *pflag.Flag) int {
		n, _ := strconv.Atoi(strings.Join(f.Annotations[positionKey], "")) // 0 without the annotation
		return n
	}
	slices.SortStableFunc(list, func(a, b *pflag.Flag) int { return cmp.Compare(position(a), position(b)) })
	return list
}
