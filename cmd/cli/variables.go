package cli

import (
	"errors"
	"os"
	"strings"

	"github.com/spf13/pflag"
)

// variableKey is the key of the annotation that holds the name of a flag's environment variable.
const variableKey = "variable"

// Variable gives a flag an environment variable, which is used if the flag is not given. An empty
// variable counts as unset.
func Variable(flags *pflag.FlagSet, flag, variable string) {
	f := flags.Lookup(flag)
	f.Usage += " ($" + variable + ")"
	_ = flags.SetAnnotation(flag, variableKey, []string{variable}) // fails only for a flag that is not there
}

// VariableName returns the name of a flag's environment variable, such as REPRISE_LOG_LEVEL for
// --log-level with the prefix REPRISE_.
func VariableName(prefix, flag string) string {
	return prefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// TakeVariables sets each flag that is missing from the command line to the value of its
// environment variable. Flag.Changed stays false, so that it still means "given on the command
// line".
func TakeVariables(flags *pflag.FlagSet) error {
	var errs []error
	flags.VisitAll(func(f *pflag.Flag) {
		if variable := variableOf(f); variable != "" {
			if err := f.Value.Set(os.Getenv(variable)); err != nil {
				errs = append(errs, Usagef("%s %q: %v", variable, os.Getenv(variable), err))
			}
		}
	})
	return errors.Join(errs...)
}

// Origin returns the name to use for a flag in error messages. This is its environment variable if
// the value came from there, and otherwise the flag itself, such as --timeout.
func Origin(flags *pflag.FlagSet, flag string) string {
	if variable := variableOf(flags.Lookup(flag)); variable != "" {
		return variable
	}
	return "--" + flag
}

// variableOf returns the environment variable that gives a flag its value, or "" if none does.
func variableOf(f *pflag.Flag) string {
	names := f.Annotations[variableKey]
	if f.Changed || len(names) == 0 || os.Getenv(names[0]) == "" {
		return ""
	}
	return names[0]
}
