//go:build !linux

package osenv

import (
	"fmt"
	"os"
	"slices"
)

// syncData syncs the file.
func syncData(f *os.File) error { return f.Sync() }

// writePieces joins the pieces, and writes them.
func writePieces(f *os.File, position int64, pieces [][]byte) (int, error) {
	if len(pieces) == 1 {
		return f.WriteAt(pieces[0], position)
	}
	return f.WriteAt(slices.Concat(pieces...), position)
}

// startWriteBack does nothing, because only Linux has a call for it.
func startWriteBack(*os.File, int64, int64) {}

// awaitWriteBack does nothing either.
func awaitWriteBack(*os.File, int64, int64) error { return nil }

// cachedBytes cannot tell on this operating system.
func cachedBytes(*os.File, int64, int) int { return 0 }

// stopReadAhead leaves readahead to this operating system.
func stopReadAhead(*os.File) {}

// readAhead leaves it to this operating system, too.
func readAhead(*os.File, int64, int64) {}

// dropPages does nothing on this operating system.
func dropPages(*os.File, int64, int64) {}

// FileSystem returns the kind of file system that holds path. On this operating system the package
// cannot tell, and returns "unknown".
func FileSystem(path string) (string, error) {
	if _, err := os.Stat(path); err != nil {
		return "", fmt.Errorf("file system of %q: %w", path, err)
	}
	return "unknown", nil
}
