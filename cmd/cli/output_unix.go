//go:build unix

package cli

import (
	"errors"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// awaitNoReader waits until the other end of a pipe or socket is closed. It returns false if it
// cannot tell.
func awaitNoReader(file *os.File) bool {
	// poll reports errors and hang-ups, although no event is asked for.
	watched := []unix.PollFd{{Fd: int32(file.Fd())}}
	for {
		if _, err := unix.Poll(watched, -1); !errors.Is(err, unix.EINTR) {
			return err == nil && watched[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0
		}
	}
}

// roomIn returns how many bytes a pipe takes now, at least. One that is ready for writing has room
// for PIPE_BUF bytes.
func roomIn(pipe *os.File) int {
	if ready, _ := unix.Poll([]unix.PollFd{{Fd: int32(pipe.Fd()), Events: unix.POLLOUT}}, 0); ready != 1 {
		return 0
	}
	if runtime.GOOS == "linux" {
		return 4096
	}
	return 512
}
