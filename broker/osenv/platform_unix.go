//go:build unix

package osenv

import (
	"math"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// lockFile locks a file for this process, until the file is closed. It fails if another process has
// the lock.
func lockFile(f *os.File) error { return syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) }

// checkAccess returns an error unless this process may read and write a file or folder.
func checkAccess(path string) error {
	if err := unix.Access(path, unix.R_OK|unix.W_OK); err != nil {
		return &os.PathError{Op: "access", Path: path, Err: err}
	}
	return nil
}

// fileLimit is how many files and connections this process may open. The Go runtime has already
// raised the limit as far as it can.
func fileLimit() int {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return math.MaxInt32 // unknown: assume that there is no limit
	}
	return int(min(uint64(limit.Cur), math.MaxInt32))
}

// Owner returns the id of the user who owns a file.
func Owner(file os.FileInfo) int { return int(file.Sys().(*syscall.Stat_t).Uid) }

// sameDevice reports whether two files are on one file system.
func sameDevice(a, b os.FileInfo) bool {
	return a.Sys().(*syscall.Stat_t).Dev == b.Sys().(*syscall.Stat_t).Dev
}
