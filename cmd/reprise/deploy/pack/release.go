package main

import (
	"cmp"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/cmd/cli"
)

// validVersion matches versions that dpkg and rpm both accept. Both sort 1.0~rc1 before 1.0.
var validVersion = regexp.MustCompile(`^[0-9]+([.+~][0-9A-Za-z]+)*$`)

// release identifies what is built.
type release struct {
	version string
	// time is the modification time of all files: that of the commit, if there is one.
	time time.Time
}

// describe returns the release of the working tree. Unless a version is given, it is
// NUMBER.COUNT+REVISION, with the number of cli.Release. The count of commits orders the versions,
// because commits may share a time.
func describe(version string, warnings io.Writer) (release, error) {
	if version != "" && !validVersion.MatchString(version) {
		return release{}, fmt.Errorf("%q is no version of a package; write it like 1.2.3 or 1.2.3~rc1", version)
	}
	committed, err := time.Parse(time.RFC3339, git("log", "-1", "--no-show-signature", "--format=%cI"))
	if err != nil {
		committed = time.Now()
	}
	if version != "" {
		return release{version, committed}, nil
	}
	version = cli.Release + "." + git("rev-list", "--count", "HEAD") + "+" + git("describe", "--always", "--dirty=.dirty", "--abbrev=12", "--exclude=*")
	if !validVersion.MatchString(version) {
		return release{}, fmt.Errorf("git finds no commit to take the version from; give one: make dist RELEASE=1.2.3")
	}
	if git("rev-parse", "--is-shallow-repository") == "true" {
		fmt.Fprintf(warnings, "warning: the clone is shallow, so %s may sort below older packages; run git fetch --unshallow\n", version)
	}
	return release{version, committed}, nil
}

var (
	versionParts = regexp.MustCompile(`^0*(\d+)(?:\.0*(\d+))?(?:\.0*(\d+))?(?:([.+~])(.*))?$`)
	// pythonPrerelease matches the names of prereleases that PEP 440 has.
	pythonPrerelease = regexp.MustCompile(`^(a|b|rc)\d+$`)
)

// split returns the version's first three numbers, and its other parts with dots between them.
func (r release) split() (numbers, rest string, prerelease bool) {
	m := versionParts.FindStringSubmatch(r.version)
	return m[1] + "." + cmp.Or(m[2], "0") + "." + cmp.Or(m[3], "0"), strings.NewReplacer("+", ".", "~", ".").Replace(m[5]), m[4] == "~"
}

// pythonVersion returns the version in the form of PEP 440.
func (r release) pythonVersion() string {
	numbers, rest, prerelease := r.split()
	switch rest = strings.ToLower(rest); {
	case !prerelease:
		return strings.TrimSuffix(numbers+"+"+rest, "+")
	case pythonPrerelease.MatchString(rest):
		return numbers + rest
	}
	return numbers + ".dev0+" + rest
}

// npmVersion returns the version in the form of Semantic Versioning.
func (r release) npmVersion() string {
	numbers, rest, prerelease := r.split()
	if prerelease {
		return numbers + "-" + rest
	}
	return strings.TrimSuffix(numbers+"+"+rest, "+")
}

// mavenVersion returns the version for Maven. Builds of commits share the version of a snapshot, so a project's
// pom.xml need not change with each build.
func (r release) mavenVersion() string {
	if strings.HasPrefix(r.version, cli.Release+".") && strings.Contains(r.version, "+") {
		return cli.Release + "-SNAPSHOT"
	}
	return strings.NewReplacer("~", "-", "+", ".").Replace(r.version)
}

// git returns the output of a git command, or "" if it fails.
func git(args ...string) string {
	out, err := exec.Command("git", args...).Output()
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(out))
}
