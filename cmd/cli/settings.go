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

	"github.com/reprise-mq/reprise/histories/textfile"
)

// configFlag is the flag for the settings file.
const configFlag = "config"

// sourceKey is the key of the annotation that names the variable or file that has set a flag.
const sourceKey = "source"

// isSetting reports whether a flag may also come from a variable. --check and --help may not,
// because a service would then end with success instead of running.
func isSetting(flag string) bool { return flag != "check" && flag != "help" }

// Settings lets a command take its flags from other sources, too. The command line comes first,
// then environment variables, then the file that --config names. With the prefix REPRISE_, the
// variable for --log-level is REPRISE_LOG_LEVEL.
func Settings(cmd *cobra.Command, prefix string) {
	cmd.Flags().String(configFlag, "", "YAML `file` that sets flags of this command by name, with lines such as \"log-level: warn\"")
	cmd.Long += fmt.Sprintf(`

You can also set flags in environment variables, such as %s for --log-level, or in
the YAML file that --config names. The command line overrides the environment, which overrides the file.`, VariableName(prefix, "log-level"))
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		return applySettings(cmd.Flags(), prefix, cmd.ErrOrStderr())
	}
}

func applySettings(flags *pflag.FlagSet, prefix string, notes io.Writer) error {
	var errs []error
	flags.VisitAll(func(f *pflag.Flag) {
		name := VariableName(prefix, f.Name)
		if value, given := os.LookupEnv(name); given && isSetting(f.Name) {
			if err := setDefault(flags, f, value, name); err != nil {
				errs = append(errs, Usagef("%s: %v", name, err))
			}
		}
	})
	file, err := flags.GetString(configFlag)
	if err == nil && file != "" {
		err = applyFile(flags, file, notes)
	}
	return errors.Join(append(errs, err)...)
}

func applyFile(flags *pflag.FlagSet, file string, notes io.Writer) error {
	settings, err := readSettings(file)
	if err != nil {
		return Usagef("--config: %v", err)
	}
	var errs []error
	var unknown []string
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		switch f, node := flags.Lookup(name), settings[name]; {
		case name == configFlag || !isSetting(name):
			errs = append(errs, Usagef("%s: %q cannot be set in a file", file, name))
		case f != nil:
			value, given, err := valueOf(&node, f)
			if given {
				err = setDefault(flags, f, value, "--"+configFlag)
			}
			if err != nil {
				errs = append(errs, Usagef("%s: %s: %v", file, name, err))
			}
		default:
			if meant := findSimilarFlag(flags, name); meant != "" {
				errs = append(errs, Usagef("%s: %q is no flag of this command; did you mean %s?", file, name, meant))
			} else if nested := findNestedFlag(flags, &node); nested != "" {
				errs = append(errs, Usagef("%s: %s has no effect below %q; move it to the top level", file, nested, name))
			} else {
				unknown = append(unknown, name)
			}
		}
	}
	if len(unknown) > 0 {
		fmt.Fprintf(notes, "%s: unknown settings, passed over: %.60q\n", file, unknown)
	}
	return errors.Join(errs...)
}

// setDefault sets a flag, unless it has a value already.
func setDefault(flags *pflag.FlagSet, f *pflag.Flag, value, source string) error {
	if f.Changed {
		return nil
	}
	_ = flags.SetAnnotation(f.Name, sourceKey, []string{source}) // fails only for a flag that is not there
	err := flags.Set(f.Name, value)
	// If the flag rejects the value, retry with numbers as plain integers: 1000000 for 1e6.
	if err != nil && flags.Set(f.Name, string(textfile.WholeNumbers([]byte(value)))) == nil {
		return nil
	}
	return err
}

// findSimilarFlag returns the flag that the user probably meant by an unknown name, or "". In a
// settings file, an unknown name is an error if it resembles a flag, and is ignored otherwise. So a
// file that says "authentication" instead of "auth" cannot start a node without authentication.
func findSimilarFlag(flags *pflag.FlagSet, name string) string {
	var known []string
	flags.VisitAll(func(f *pflag.Flag) {
		if isSetting(f.Name) {
			known = append(known, f.Name)
		}
	})
	return Similar(name, known)
}

// Similar returns the known names that the user may have meant by another, joined by "or", or "".
func Similar(name string, known []string) (meant string) {
	// Cobra suggests similar names only for commands, so make a command for each name.
	commands := &cobra.Command{SuggestionsMinimumDistance: 2}
	for _, k := range known {
		if strings.Contains(name, k) {
			meant = k
		}
		commands.AddCommand(&cobra.Command{Use: k, Run: func(*cobra.Command, []string) {}})
	}
	return cmp.Or(meant, strings.Join(commands.SuggestionsFor(name), " or "))
}
