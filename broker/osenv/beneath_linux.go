package osenv

import (
	"os"

	"golang.org/x/sys/unix"
)

// openBeneath opens a name below the folder top with one system call, in which the kernel refuses
// any path that leads out of top. It returns nil after any error, because old kernels and some
// sandboxes lack the call.
func openBeneath(top *os.File, name string, flags int, mode os.FileMode) *os.File {
	how := unix.OpenHow{Flags: uint64(flags | unix.O_CLOEXEC), Resolve: unix.RESOLVE_BENEATH}
	if flags&os.O_CREATE != 0 {
		how.Mode = uint64(mode)
	}
	fd, err := unix.Openat2(int(top.Fd()), name, &how)
	if err != nil {
		return nil
	}
	return os.NewFile(uintptr(fd), name)
}
