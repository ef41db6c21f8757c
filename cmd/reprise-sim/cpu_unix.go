//go:build unix

package main

import (
	"syscall"
	"time"
)

// ownCPUTime returns how long this process has computed, without its children.
func ownCPUTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only with invalid arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
