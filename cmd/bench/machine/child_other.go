//go:build !linux

package machine

import "syscall"

// childAttributes lets the module be built and linted on systems where it cannot measure.
func childAttributes() *syscall.SysProcAttr { return nil }
