//go:build unix

package cli

import (
	"errors"
	"os"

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
