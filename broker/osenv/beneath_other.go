//go:build !linux

package osenv

import "os"

// openBeneath returns nil, because only Linux has a system call for it.
func openBeneath(*os.File, string, int, os.FileMode) *os.File { return nil }
