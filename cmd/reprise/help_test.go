package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Each flag of 'reprise serve' is in exactly one group of the help text.
func TestServeFlagsAreGrouped(t *testing.T) {
	groups := map[string]int{}
	for _, group := range serveGroups {
		for _, name := range group.Flags {
			groups[name]++
		}
	}
	newServe().Flags().VisitAll(func(f *pflag.Flag) {
		if groups[f.Name] != 1 {
			t.Errorf("--%s is in %d groups of serveGroups, want 1", f.Name, groups[f.Name])
		}
	})
}

// The page docs/reference/configuration.md has the flags of 'reprise serve' in the groups of the help text.
func TestConfigurationPageHasTheGroups(t *testing.T) {
	page, err := os.ReadFile(configurationPage)
	if err != nil {
		t.Fatal(err)
	}
	row := regexp.MustCompile("(?m)^\\| `--([a-z-]+)` ")
	for _, group := range serveGroups {
		_, section, _ := strings.Cut(string(page), "\n### "+group.Heading+"\n")
		section, _, _ = strings.Cut(section, "\n#")
		var listed []string
		for _, match := range row.FindAllStringSubmatch(section, -1) {
			listed = append(listed, match[1])
		}
		if !slices.Equal(listed, group.Flags) {
			t.Errorf("under %q the page lists %v, want %v", group.Heading, listed, group.Flags)
		}
	}
}

// Each command has a description, and each that does something has examples, whose flags and arguments are valid.
func TestExamples(t *testing.T) {
	// A command ends at a pipe, a redirection or a further command.
	commandLine := regexp.MustCompile(`(?m)(?:^  |[|&] )reprise ([^|&>\n]*)`)
	word := regexp.MustCompile(`'[^']*'|\S+`)
	var check func(cmd *cobra.Command)
	check = func(cmd *cobra.Command) {
		if cmd.Long == "" || !cmd.HasSubCommands() && !strings.Contains(cmd.Example, cmd.CommandPath()) {
			t.Errorf("%s lacks a description or an example", cmd.CommandPath())
		}
		for _, match := range commandLine.FindAllStringSubmatch(cmd.Example, -1) {
			if err := parseOnly(word.FindAllString(match[1], -1)); err != nil {
				t.Errorf("%s: the example 'reprise %s' is invalid: %v", cmd.CommandPath(), match[1], err)
			}
		}
		for _, c := range cmd.Commands() {
			if c.Name() != "version" {
				check(c)
			}
		}
	}
	check(newRoot())
}

// parseOnly checks a command line without running the command.
func parseOnly(args []string) error {
	cmd, rest, err := newRoot().Find(args)
	if err != nil {
		return err
	}
	if err := cmd.ParseFlags(rest); err != nil {
		return err
	}
	return cmd.ValidateArgs(cmd.Flags().Args())
}
