package main

import (
	"os/exec"
	"regexp"
	"strings"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/story"
)

// withOrigin returns a copy of a plan that says how its run has ended on this build.
func withOrigin(p *plan.Plan, verdict checker.Verdict, trace string) *plan.Plan {
	stamped := *p
	stamped.Origin = &plan.Origin{Build: cli.Version(version), Verdict: string(verdict), Trace: trace}
	return &stamped
}

// source is the code from which a program was built. The zero value is an unknown source.
type source struct {
	commit string
	// changed: the tree had uncommitted changes.
	changed bool
}

var commitInVersion = regexp.MustCompile(`(?:^|\+)([0-9a-f]{12,})(-dirty)?$`)

// sourceOf reads a version of cli.Version, or the output of 'git describe'.
func sourceOf(version string) source {
	found := commitInVersion.FindStringSubmatch(version)
	if found == nil {
		return source{}
	}
	return source{commit: found[1], changed: found[2] != ""}
}

// ownSource returns the source of this program.
func ownSource() source {
	own := sourceOf(cli.Version(version))
	if own.commit != "" {
		return own
	}
	// 'go run' stamps no commit into a program, but it builds the tree in which it is called.
	described, _ := exec.Command("git", "describe", "--always", "--dirty", "--abbrev=12", "--exclude", "*").Output()
	return sourceOf(strings.TrimSpace(string(described)))
}

// canBuild reports whether 'diff --build' finds the simulator of a commit from the working directory.
func canBuild(commit string) bool {
	return commit != "" && exec.Command("git", "cat-file", "-e", commit+":cmd/reprise-sim/main.go").Run() == nil
}

// compareWithOrigin returns the command that compares this build with the commit that has saved a plan. It
// returns nothing if the two have the same code, or if the command would not work here. planArgs are the
// arguments that name the plan.
func compareWithOrigin(origin *plan.Origin, planArgs string) []story.Command {
	if origin == nil {
		return nil
	}
	commit := sourceOf(origin.Build).commit
	if !canBuild(commit) || ownSource() == (source{commit: commit}) {
		return nil
	}
	return []story.Command{{For: "changed since saved", Line: diffLine(planArgs, commit)}}
}

// compareCommands returns the commands that show where a change of the code has altered a failed run of this
// build, which has the given trace. There are none if the code has not changed.
func compareCommands(origin *plan.Origin, trace, planArgs string) (commands []story.Command) {
	if origin != nil && origin.Trace != trace {
		commands = compareWithOrigin(origin, planArgs)
	}
	own := ownSource()
	uncommitted := story.Command{For: "changed by your edits", Line: diffLine(planArgs, own.commit)}
	suggested := len(commands) > 0 && commands[0].Line == uncommitted.Line
	if own.changed && !suggested && canBuild(own.commit) {
		commands = append(commands, uncommitted)
	}
	return commands
}

func diffLine(planArgs, build string) string {
	return "reprise-sim diff " + planArgs + " --build " + build
}
