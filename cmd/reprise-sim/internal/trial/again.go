package trial

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// commandFor returns the shell command that runs a seed again.
func (t *Trial) commandFor(seed uint64) string { return t.commandLine(seed, nil) }

// commandWith returns the shell command that runs a seed with no other than the given faults.
func (t *Trial) commandWith(seed uint64, faults []simtest.Fault) string {
	flags := []string{"--no-shrink", "--faults", "none"}
	for _, f := range faults {
		flags = append(flags, "--fault", f.Text())
	}
	return t.commandLine(seed, flags, "no-shrink", "faults", "fault")
}

// commandLine returns the user's command line for one seed, with some flags added and some dropped.
func (t *Trial) commandLine(seed uint64, added []string, dropped ...string) string {
	if len(t.main.command.Args) > 0 {
		added = slices.Concat(added, []string{"--"}, t.main.command.Args)
	}
	return CommandLine("exec", seed, append(GivenFlags(t.flags, dropped...), added...))
}

// GivenFlags returns the user's flags as words, except the dropped ones and those that choose seeds and reports.
func GivenFlags(flags *pflag.FlagSet, dropped ...string) (words []string) {
	dropped = append(dropped, "seed", "seeds", "keep-going", "json", "junit")
	flags.Visit(func(f *pflag.Flag) {
		if !slices.Contains(dropped, f.Name) {
			words = append(words, wordsOf(f)...)
		}
	})
	return words
}

// CommandLine returns the shell command that runs one seed.
func CommandLine(command string, seed uint64, arguments []string) string {
	words := append([]string{"reprise-sim", command, "--seed", fmt.Sprint(seed)}, arguments...)
	for i, word := range words {
		words[i] = cli.ShellWord(word)
	}
	return strings.Join(words, " ")
}

func wordsOf(f *pflag.Flag) (words []string) {
	values := []string{f.Value.String()}
	if list, ok := f.Value.(pflag.SliceValue); ok {
		values = list.GetSlice()
	} else if f.Value.Type() == "bool" {
		return []string{strings.TrimSuffix("--"+f.Name+"="+values[0], "=true")}
	}
	for _, value := range values {
		words = append(words, "--"+f.Name, value)
	}
	return words
}
