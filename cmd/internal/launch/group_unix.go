//go:build unix

package launch

import (
	"os/exec"
	"syscall"
)

// Freeze stops a process, whose connections stay open. Thaw lets it continue.
const Freeze, Thaw = syscall.SIGSTOP, syscall.SIGCONT

// StartInGroup starts a process in a process group. With group 0, it leads a new one.
func StartInGroup(c *exec.Cmd, group int) error {
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: group}
	return c.Start()
}
