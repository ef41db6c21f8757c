//go:build !linux

package machine

import "syscall"

// childAttributes is a stub, so that the module builds everywhere. The benchmark needs Linux.
func childAttributes() *syscall.SysProcAttr { return nil }
