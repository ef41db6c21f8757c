//go:build unix

package e2e

import (
	"bufio"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// The commands of the README's first screen work as pasted, in the root of the project.
func TestReadmeCommands(t *testing.T) {
	const screenLines = 20
	readme, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	commands := 0
	for _, line := range strings.Split(string(readme), "\n")[:screenLines] {
		if strings.HasPrefix(line, "    ") {
			commands++
			t.Run(strings.Fields(line)[1], func(t *testing.T) { paste(t, strings.TrimSpace(line)) })
		}
	}
	if commands < 5 {
		t.Errorf("the first screen has only %d commands", commands)
	}
}

// paste runs a line in a shell. It interrupts a cluster that has printed its addresses.
func paste(t *testing.T, line string) {
	cmd := exec.Command("sh", "-c", line)
	cmd.Dir, cmd.Env, cmd.SysProcAttr = "../..", append(os.Environ(), "GOBIN="+t.TempDir()), &syscall.SysProcAttr{Setpgid: true}
	if strings.HasPrefix(line, "make test") {
		cmd.Env = append(cmd.Env, "MAKEFLAGS=-n") // those tests have a run of their own
	}
	out, err := cmd.StdoutPipe()
	if cmd.Stderr = cmd.Stdout; err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	serves := false
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if t.Log(lines.Text()); !serves && strings.HasPrefix(line, "make dev") && strings.Contains(lines.Text(), "Ctrl-C") {
			serves = syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) == nil
		}
	}
	if err := cmd.Wait(); err != nil && !serves {
		t.Error(err)
	}
}
