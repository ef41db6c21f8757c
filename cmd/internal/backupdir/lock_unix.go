//go:build unix

package backupdir

import (
	"errors"
	"os"
	"syscall"
)

// lock locks a folder until it is closed. A reader goes on if the file system has no locks, because
// checksums would show it any change.
func lock(folder *os.File, exclusive bool) error {
	how := syscall.LOCK_SH
	if exclusive {
		how = syscall.LOCK_EX
	}
	switch err := syscall.Flock(int(folder.Fd()), how|syscall.LOCK_NB); {
	case errors.Is(err, syscall.EWOULDBLOCK):
		return ErrInUse
	case exclusive:
		return os.NewSyscallError("flock", err)
	}
	return nil
}
