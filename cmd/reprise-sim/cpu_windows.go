package main

import (
	"time"

	"golang.org/x/sys/windows"
)

// ownCPUTime returns how long this process has computed, without its children.
func ownCPUTime() time.Duration {
	var created, exited, kernel, user windows.Filetime
	_ = windows.GetProcessTimes(windows.CurrentProcess(), &created, &exited, &kernel, &user) // fails only with an invalid handle
	return durationOf(kernel) + durationOf(user)
}

// durationOf converts units of 100 ns. Filetime.Nanoseconds would take them for a date.
func durationOf(t windows.Filetime) time.Duration {
	return time.Duration(int64(t.HighDateTime)<<32|int64(t.LowDateTime)) * 100
}
