//go:build !unix

package osenv

import (
	"errors"
	"math"
	"os"
)

// lockFile always fails, so no node runs on this operating system. Without a lock, two processes
// could use the same data folder.
func lockFile(*os.File) error {
	return errors.New("nodes run on Linux, macOS and BSD only; on this system there are the client and the other commands")
}

// checkAccess always fails, like lockFile.
func checkAccess(string) error { return lockFile(nil) }

// fileLimit is how many files and connections this process may have open.
func fileLimit() int { return math.MaxInt32 }

// Owner returns -1, because this system has no user ids.
func Owner(os.FileInfo) int { return -1 }

// sameDevice is never called, because no folder can be locked.
func sameDevice(_, _ os.FileInfo) bool { return true }
