package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/sim/plan"
)

// builds compares two builds of the simulator on one plan.
type builds struct {
	ctx    context.Context
	folder string // for temporary files
	out    io.Writer
}

// diffBuilds compares this build with another one on the chosen plan.
func diffBuilds(cmd *cobra.Command, of *chosen, args []string, other string) error {
	p, err := of.planOrFile(args, cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	same, err := compareBuilds(cmd.Context(), cmd.OutOrStdout(), p, other)
	if err == nil && !same {
		err = cli.ErrSilent
	}
	return err
}

// compareBuilds runs a plan on this build and on another one, and prints the first event that
// differs. The last argument names the other build: the path of a reprise-sim binary, or a commit
// of the git repository in the working directory.
func compareBuilds(ctx context.Context, out io.Writer, p *plan.Plan, other string) (same bool, err error) {
	folder, err := os.MkdirTemp("", "reprise-diff-")
	if err != nil {
		return false, err
	}
	defer func() { _ = os.RemoveAll(folder) }()
	b := builds{ctx: ctx, folder: folder, out: out}
	self, err := os.Executable()
	if err != nil {
		return false, err
	}
	program, err := b.find(other)
	if err != nil {
		return false, err
	}
	file := filepath.Join(folder, "run.plan.json")
	if err := os.WriteFile(file, plan.Encode(p), 0o644); err != nil {
		return false, err
	}
	sides := []*side{{name: "this build", program: self, trace: filepath.Join(folder, "this.trace")}, {name: other, program: program, trace: filepath.Join(folder, "other.trace")}}
	for _, s := range sides {
		if err := b.play(s, file); err != nil {
			return false, err
		}
	}
	parting, events, err := compareFiles(sides[0].trace, sides[1].trace)
	if err != nil {
		return false, err
	}
	if parting == nil {
		fmt.Fprintf(out, "the same: %d events\n", events)
		return true, nil
	}
	fmt.Fprintf(out, "event %d is the first that differs\n", parting.event)
	b.tell(sides[0], parting.a, file)
	b.tell(sides[1], parting.b, file)
	return false, nil
}

// side is one of the two builds.
type side struct {
	name, program, trace string
	// ready is the virtual time, in milliseconds, at which the cluster was ready.
	ready int64
}

// play runs the plan on a build.
func (b *builds) play(s *side, file string) error {
	text, err := b.run("", s.program, "run", "--plan", file, "--trace", s.trace, "--json")
	if _, missing := os.Stat(s.trace); missing != nil { // a run that fails has a trace, too
		return fmt.Errorf("%s: %w\n%s", s.name, cmp.Or(err, missing), text)
	}
	var o outcome
	if json.Unmarshal([]byte(text), &o) == nil && o.Counts != nil {
		s.ready = o.Counts.ReadyMillis
	}
	return nil
}

// tell shows what a build did at the first event that differs. It runs the build's command
// 'reprise-sim trace', which describes the event in plain words. If the command fails, or an older
// build lacks it, tell prints the given lines of the trace.
func (b *builds) tell(s *side, lines []string, file string) {
	fmt.Fprintf(b.out, "\n%s\n", s.name)
	if len(lines) == 0 {
		fmt.Fprintln(b.out, "    (ends here)")
		return
	}
	at := millis(lines[0]) - s.ready
	span := []string{"trace", file, "--from", strconv.FormatInt(at, 10), "--until", strconv.FormatInt(at+1, 10)}
	text, err := b.run("", s.program, span...)
	if err != nil {
		text = strings.Join(lines, "\n")
	} else if found := firstPartition.FindStringSubmatch(text); found != nil {
		if states, err := b.run("", s.program, append(span, "--states", "--partition", found[1])...); err == nil {
			_, states, _ = strings.Cut(states, "\n\n")
			text += states
		}
	}
	for line := range strings.Lines(text) {
		fmt.Fprintf(b.out, "    %s\n", strings.TrimRight(line, "\n"))
	}
}

// firstPartition finds the partition that an event is about.
var firstPartition = regexp.MustCompile(`\[(\S+) `)

// millis returns the time of a trace line in milliseconds. The line begins with the time as
// seconds, a dot and nanoseconds.
func millis(line string) int64 {
	seconds, rest, _ := strings.Cut(line, ".")
	nanos, _, _ := strings.Cut(rest, " ")
	s, _ := strconv.ParseInt(seconds, 10, 64) // a malformed line counts as time 0
	n, _ := strconv.ParseInt(nanos, 10, 64)
	return s*1000 + n/1_000_000
}

// find returns the path of the simulator binary to compare with. Its argument is either that path
// or a git commit, which find checks out and builds.
func (b *builds) find(other string) (string, error) {
	if info, err := os.Stat(other); err == nil && !info.IsDir() {
		return filepath.Abs(other)
	}
	tree, program := filepath.Join(b.folder, "tree"), filepath.Join(b.folder, "reprise-sim")
	if text, err := b.run("", "git", "worktree", "add", "--detach", tree, other); err != nil {
		return "", fmt.Errorf("%s is no file, and no commit of the repository in this folder: %w\n%s", other, err, text)
	}
	after := builds{ctx: context.WithoutCancel(b.ctx)} // to clean up even after an interrupt
	defer func() { _, _ = after.run("", "git", "worktree", "remove", "--force", tree) }()
	if text, err := b.run(tree, "go", "build", "-o", program, "./cmd/reprise-sim"); err != nil {
		return "", fmt.Errorf("build %s: %w\n%s", other, err, text)
	}
	return program, nil
}

// run runs a program in a folder, and returns what it prints.
func (b *builds) run(folder, program string, args ...string) (string, error) {
	command := exec.CommandContext(b.ctx, program, args...)
	command.Dir = folder
	var out, errs bytes.Buffer
	command.Stdout, command.Stderr = &out, &errs
	err := command.Run()
	if out.Len() == 0 {
		return errs.String(), err
	}
	return out.String(), err
}
