package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/reprise-mq/reprise/histories/textfile"
)

// configFlag is the flag for the settings file.
const configFlag = "config"

// Settings lets a command take its flags from other sources, too. The command line comes first,
// then environment variables, then the file that --config names. With the prefix REPRISE_, the
// variable for --log-level is REPRISE_LOG_LEVEL.
func Settings(cmd *cobra.Command, prefix string) {
	cmd.Flags().String(configFlag, "", "YAML `file` with flags of this command by name, such as \"log-level: warn\"")
	cmd.Long += fmt.Sprintf(`

A flag that is not given is taken from the environment (--log-level from %s),
and what is not there from the file of --config.`, VariableName(prefix, "log-level"))
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		return applySettings(cmd.Flags(), prefix, cmd.ErrOrStderr())
	}
}

func applySettings(flags *pflag.FlagSet, prefix string, notes io.Writer) error {
	var errs []error
	// set sets a flag that has no value yet.
	set := func(f *pflag.Flag, value, from string) {
		if f.Changed {
			return
		}
		// If the flag rejects the value, retry with numbers as plain integers: 1000000 for 1e6.
		whole := string(textfile.WholeNumbers([]byte(value)))
		if err := flags.Set(f.Name, value); err != nil && flags.Set(f.Name, whole) != nil {
			errs = append(errs, Usagef("%s: %v", from, err))
		}
	}
	flags.VisitAll(func(f *pflag.Flag) {
		name := VariableName(prefix, f.Name)
		if value, given := os.LookupEnv(name); given && f.Name != "help" {
			set(f, value, name)
		}
	})
	file, err := flags.GetString(configFlag)
	if err != nil || file == "" {
		return errors.Join(append(errs, err)...)
	}
	settings, err := readSettings(file)
	if err != nil {
		return err
	}
	var unknown []string
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		f := flags.Lookup(name)
		value, ok := valueOf(settings[name])
		switch {
		case name == configFlag || name == "help":
			errs = append(errs, Usagef("%s: %q cannot be set in a file", file, name))
		case f == nil:
			if meant := findSimilarFlag(flags, name); meant != "" {
				errs = append(errs, Usagef("%s: %q is no flag of this command; did you mean %s?", file, name, meant))
			} else {
				unknown = append(unknown, name)
			}
		case !ok:
			errs = append(errs, Usagef("%s: the value of %s is neither a word, a number nor a list of them", file, name))
		default:
			set(f, value, fmt.Sprintf("%s: %s", file, name))
		}
	}
	if len(unknown) > 0 {
		fmt.Fprintf(notes, "%s: unknown settings, passed over: %.60q\n", file, unknown)
	}
	return errors.Join(errs...)
}

func readSettings(file string) (settings map[string]yaml.Node, err error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, Usagef("--config: %v", err)
	}
	if err := yaml.Unmarshal(data, &settings); err != nil {
		return nil, Usagef("--config: %s is no YAML file of flags and values: %v", file, err)
	}
	return settings, nil
}

// valueOf returns a YAML value as text for a flag. The elements of a list are joined by commas. ok
// is false if the value is neither a scalar nor a list of scalars.
func valueOf(n yaml.Node) (value string, ok bool) {
	if n.Kind == yaml.ScalarNode {
		return n.Value, true
	}
	var list []string
	ok = n.Kind == yaml.SequenceNode && n.Decode(&list) == nil
	return strings.Join(list, ","), ok
}

// findSimilarFlag returns the flag that the user probably meant by an unknown name, or "". In a
// settings file, an unknown name is an error if it resembles a flag, and is ignored otherwise. So a
// file that says "authentication" instead of "auth" cannot start a node without authentication.
func findSimilarFlag(flags *pflag.FlagSet, name string) (meant string) {
	// Cobra suggests similar names only for commands, so make a command for each flag.
	commands := &cobra.Command{SuggestionsMinimumDistance: 2}
	flags.VisitAll(func(f *pflag.Flag) {
		if strings.Contains(name, f.Name) {
			meant = f.Name
		}
		commands.AddCommand(&cobra.Command{Use: f.Name, Run: func(*cobra.Command, []string) {}})
	})
	return cmp.Or(meant, strings.Join(commands.SuggestionsFor(name), " or "))
}
