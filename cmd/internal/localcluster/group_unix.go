//go:build unix

package localcluster

import (
	"os/exec"
	"syscall"
)

const freezeSignal, thawSignal = syscall.SIGSTOP, syscall.SIGCONT

// startInGroup starts a process in a process group. With group 0, it leads a new one.
func startInGroup(c *exec.Cmd, group int) error {
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: group}
	return c.Start()
}
