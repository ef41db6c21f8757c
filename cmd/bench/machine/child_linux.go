package machine

import "syscall"

// childAttributes tells the kernel to kill a child when this program ends, even by kill -9. The
// child gets its own process group, because otherwise Ctrl-C would kill it too, which would look
// like a server failure.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
}
