package machine

import (
	"os"

	"golang.org/x/sys/unix"
)

// Evict drops a file's clean pages from the page cache. It needs no privileges.
func Evict(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
}
