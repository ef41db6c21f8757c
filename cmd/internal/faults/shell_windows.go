package faults

import (
	"os"
	"syscall"
)

func ownGroup() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}

// killGroup ends only the leader, because Windows cannot kill a process group.
func killGroup(leader *os.Process) error { return leader.Kill() }
