package faults

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/verify"
)

// outputBytes is how much of a failed command's last output its error shows.
const outputBytes = 500

// plainName matches what cannot become an option, a pattern or several words, even without quotes or behind ssh.
var plainName = regexp.MustCompile(`^[\w:][\w:.%@/-]*$`)

// shell runs a file's commands. They learn their nodes only from the environment.
type shell struct {
	dir string
	// names has the user's name for each node, or is empty.
	names map[int32]string
}

func (s *shell) check(brokers []verify.Broker) error {
	for _, b := range brokers {
		if !plainName.MatchString(b.Host) {
			return fmt.Errorf("node %d advertises %.80q, which is no host name", b.ID, b.Host)
		}
		if b.ID < 0 || b.Port < 0 {
			return fmt.Errorf("node %d has a negative id or port, which a command would take for an option", b.ID)
		}
		if len(s.names) > 0 && s.names[b.ID] == "" {
			return fmt.Errorf("node %d has no name; add it under names", b.ID)
		}
	}
	return nil
}

// do kills all processes of the command at the timeout, so that none of them strikes after the undo.
func (s *shell) do(script string) func(context.Context, Target) error {
	return func(ctx context.Context, t Target) error {
		cmd := s.command(ctx, script, t)
		cmd.Cancel = func() error { return killGroup(cmd.Process) }
		return run(ctx, cmd)
	}
}

// undo kills only the shell at the timeout, because it may have started a broker.
func (s *shell) undo(script string) func(context.Context, Target) error {
	return func(ctx context.Context, t Target) error {
		cmd := s.command(ctx, script, t)
		if err := run(ctx, cmd); err != nil {
			return fmt.Errorf("%w; run this by hand:\n(cd %s && env %s %s)", err, quote(s.dir), quote(s.variables(t)...), quote(cmd.Args...))
		}
		return nil
	}
}

// command has its own process group, so that Ctrl-C does not reach it.
func (s *shell) command(ctx context.Context, script string, t Target) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "sh", "-euc", script)
	cmd.Dir, cmd.SysProcAttr = s.dir, ownGroup()
	cmd.Env = append(cmd.Environ(), s.variables(t)...)
	return cmd
}

func (s *shell) variables(t Target) (all []string) {
	add := func(name string, of func(verify.Broker) string) {
		var others []string
		for _, b := range t.Others {
			others = append(others, of(b))
		}
		all = append(all, "NODE_"+name+"="+of(t.Node), "OTHER_"+name+"S="+strings.Join(others, " "))
	}
	add("ID", func(b verify.Broker) string { return fmt.Sprint(b.ID) })
	add("NAME", func(b verify.Broker) string { return cmp.Or(s.names[b.ID], b.Host) })
	add("HOST", func(b verify.Broker) string { return b.Host })
	add("PORT", func(b verify.Broker) string { return fmt.Sprint(b.Port) })
	return all
}

// run collects the output in a file. A daemon would hold a pipe open, and get SIGPIPE once the pipe is closed.
// Without a file the command still runs, because the fault to undo may be a full disk.
func run(ctx context.Context, cmd *exec.Cmd) error {
	output, err := os.CreateTemp("", "reprise-fault-")
	if err != nil {
		return cmd.Run()
	}
	defer func() { _, _ = output.Close(), os.Remove(output.Name()) }()
	cmd.Stdout, cmd.Stderr = output, output
	if err = cmd.Run(); err == nil {
		return nil
	}
	err = cmp.Or(context.Cause(ctx), err)
	size, _ := output.Seek(0, io.SeekEnd)
	if tail, _ := io.ReadAll(io.NewSectionReader(output, max(size-outputBytes, 0), outputBytes)); len(tail) > 0 {
		return fmt.Errorf("%w: %q", err, strings.TrimSpace(string(tail)))
	}
	return err
}

func quote(words ...string) string {
	var quoted []string
	for _, word := range words {
		quoted = append(quoted, cli.ShellWord(word))
	}
	return strings.Join(quoted, " ")
}
