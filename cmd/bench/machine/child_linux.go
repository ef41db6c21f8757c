package machine

import "syscall"

// childAttributes have the kernel kill a child when this program ends, even by kill -9. The child
// has a process group of its own, so that Ctrl-C does not look like a server's failure.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
}
