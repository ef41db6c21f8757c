package cli

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var (
	// integerType matches pflag's names for the types of integers and of their lists.
	integerType = regexp.MustCompile(`^u?int\d*(Slice)?$`)
	// leadingZeros matches the zeros between the start or sign of a number and its next digit.
	leadingZeros = regexp.MustCompile(`(^|[,+-])0[0_]*(\d)`)
	// unexpanded matches a variable that a shell or a template was meant to replace.
	unexpanded = regexp.MustCompile(`\$[{(A-Za-z_]|\{\{`)
)

// Interpret makes flags read their values as people mean them, whether a value comes from the
// command line, a variable or a file. Run does this for all commands.
//
//   - An integer with leading zeros is decimal. Without Interpret, pflag reads 010 as 8.
//   - A flag whose usage calls its value a `file` or a `folder` takes a Path.
func Interpret(flags *pflag.FlagSet) {
	flags.VisitAll(func(f *pflag.Flag) {
		switch kind, _ := pflag.UnquoteUsage(f); {
		case integerType.MatchString(f.Value.Type()):
			f.Value = decimalValue{f.Value}
		case kind == "file" || kind == "folder":
			f.Value = pathValue{f.Value}
		}
	})
}

// interpretAll calls Interpret for the flags of a command and of all commands below it.
func interpretAll(cmd *cobra.Command) {
	Interpret(cmd.LocalFlags())
	for _, c := range cmd.Commands() {
		interpretAll(c)
	}
}

type decimalValue struct{ pflag.Value }

// Set sets the value without its leading zeros.
func (v decimalValue) Set(text string) error {
	return v.Value.Set(leadingZeros.ReplaceAllString(text, "$1$2"))
}

type pathValue struct{ pflag.Value }

// Set sets the value to the Path that the text means.
func (v pathValue) Set(text string) error {
	path, err := Path(text)
	if err != nil {
		return err
	}
	return v.Value.Set(path)
}

// Path returns the path that a user means by a text that no shell has expanded. A leading ~ is the
// home folder. ~NAME and variables are refused. A path that exists is always taken as it is written,
// because a node may have its data there.
func Path(text string) (string, error) {
	if _, err := os.Lstat(text); err == nil {
		return text, nil
	}
	rest, inHome := strings.CutPrefix(text, "~")
	switch {
	case unexpanded.MatchString(text):
		return "", errors.New("variables in a path are not expanded; write the path out, or create it first if this is its name")
	case !inHome:
		return text, nil
	case rest != "" && !os.IsPathSeparator(rest[0]):
		return "", fmt.Errorf("only ~/ stands for a home folder; write the path out, or ./%s if this is its name", text)
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("~ stands for the home folder, but %w", err)
	}
	return home + rest, nil
}
