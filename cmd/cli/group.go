package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// aliases are short names for commands, as in a shell.
var aliases = map[string][]string{"list": {"ls"}, "delete": {"rm"}, "remove": {"rm"}}

// synonyms are names that other tools have for commands. A user who types one gets an error that
// names the right command.
var synonyms = map[string][]string{
	"create": {"add", "new"}, "add": {"create"}, "delete": {"remove"}, "remove": {"delete"},
	"describe": {"info", "show", "get"}, "status": {"info", "show", "describe", "health"},
	"config": {"alter", "set"}, "consume": {"subscribe", "read"}, "produce": {"publish", "write"},
}

// Group returns a command that does nothing itself, but has subcommands.
func Group(use, short string, commands ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use: use, Short: short, Args: NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return Usagef("%s needs one of its commands: %s", cmd.CommandPath(), strings.Join(names(cmd), ", "))
		},
	}
	for _, c := range commands {
		c.Aliases = aliases[c.Name()]
	}
	cmd.AddCommand(commands...)
	return cmd
}

// unknownCommand returns the error for a word that is not a subcommand of cmd. The error suggests
// similar subcommands.
func unknownCommand(cmd *cobra.Command, word string) error {
	for _, c := range cmd.Commands() {
		c.SuggestFor = synonyms[c.Name()]
	}
	cmd.SuggestionsMinimumDistance = 2 // suggest names within an edit distance of 2
	if meant := cmd.SuggestionsFor(word); len(meant) > 0 {
		return Usagef("%q is no command of %s; did you mean %s?", word, cmd.CommandPath(), strings.Join(slices.Compact(meant), " or "))
	}
	return Usagef("%q is no command of %s, which has %s", word, cmd.CommandPath(), strings.Join(names(cmd), ", "))
}

func names(cmd *cobra.Command) (list []string) {
	for _, c := range cmd.Commands() {
		if c.IsAvailableCommand() {
			list = append(list, c.Name())
		}
	}
	return list
}
