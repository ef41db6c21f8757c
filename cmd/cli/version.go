package cli

import (
	"cmp"
	"fmt"
	"runtime/debug"

	"github.com/spf13/cobra"
)

const (
	// unknownVersion is the version of a binary without version information, such as one built with
	// -buildvcs=false.
	unknownVersion = "0.1.0-dev"
	// revisionDigits is how many digits of a commit's hash are shown, as in Go's pseudo-versions.
	revisionDigits = 12
)

// Version returns the program's version. This is the one set at link time, or else the one that Go
// has written into the binary.
func Version(linked string) string {
	info, ok := debug.ReadBuildInfo()
	if linked != "" || !ok {
		return cmp.Or(linked, unknownVersion)
	}
	return versionOf(info)
}

// VersionCommand returns the subcommand that prints the same line as --version.
func VersionCommand() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print the version", Args: NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprintln(cmd.OutOrStdout(), cmd.Root().Name(), "version", cmd.Root().Version)
			return err
		},
	}
}

// versionOf returns the revision if the program was built in a repository. After 'go install
// MODULE@VERSION' it returns the module's version.
func versionOf(info *debug.BuildInfo) string {
	settings := make(map[string]string)
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	revision := settings["vcs.revision"]
	switch {
	case revision == "" && info.Main.Version == "(devel)":
		return unknownVersion
	case revision == "":
		return cmp.Or(info.Main.Version, unknownVersion)
	case settings["vcs.modified"] == "true":
		return revision[:min(len(revision), revisionDigits)] + "-dirty"
	}
	return revision[:min(len(revision), revisionDigits)]
}
