package processtest

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// CapMemory limits the writable memory that the process may map. A Go program that needs more crashes.
func (p *Process) CapMemory(bytes uint64) {
	p.t.Helper()
	if err := unix.Prlimit(p.Command.Process.Pid, unix.RLIMIT_DATA, &unix.Rlimit{Cur: bytes, Max: bytes}, nil); err != nil {
		p.t.Fatal(err)
	}
}

// PeakMemory returns the most resident memory that the running process has had, in bytes.
func (p *Process) PeakMemory() uint64 {
	p.t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Command.Process.Pid))
	var kibibytes uint64
	if _, peak, _ := strings.Cut(string(status), "VmHWM:"); err == nil {
		_, err = fmt.Sscan(peak, &kibibytes)
	}
	if err != nil {
		p.t.Fatalf("the peak memory of a process: %v", err)
	}
	return kibibytes << 10
}
