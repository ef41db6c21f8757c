package cli

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime/debug"

	"github.com/spf13/cobra"
)

// Release is the version number of this source tree. Commands, packages and the image take it from here.
const Release = "0.7"

// unknownVersion is the version of a binary that does not know its commit, such as one built with
// -buildvcs=false.
const unknownVersion = Release + ".0-dev"

// commitStamp matches a commit's hash, alone or in one of Go's pseudo-versions. Its groups are the first
// twelve digits, and the mark of uncommitted changes.
var commitStamp = regexp.MustCompile(`^(?:v.*\d{14}-)?([0-9a-f]{12})[0-9a-f]*(-dirty)?$`)

// Version returns the program's version, such as "0.7+831fe4d79858". It has no space, because scripts
// read it from columns. linked is what was set at link time: a commit, a whole version, or "".
func Version(linked string) string {
	if info, ok := debug.ReadBuildInfo(); ok && linked == "" {
		return versionOf(stampOf(info))
	}
	return versionOf(linked)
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

// versionOf puts Release before a commit. Any other stamp is a version that the builder has chosen.
func versionOf(stamp string) string {
	return cmp.Or(commitStamp.ReplaceAllString(stamp, Release+"+$1$2"), unknownVersion)
}

// stampOf returns the commit if the program was built in a repository, the module's version after
// 'go install MODULE@VERSION', and otherwise "".
func stampOf(info *debug.BuildInfo) string {
	settings := make(map[string]string)
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	revision := settings["vcs.revision"]
	switch {
	case revision == "" && info.Main.Version != "(devel)":
		return info.Main.Version
	case revision != "" && settings["vcs.modified"] == "true":
		return revision + "-dirty"
	}
	return revision
}
