package machine

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Usage is the CPU time and memory that a process has used.
type Usage struct {
	// CPU is user and system time since the start.
	CPU time.Duration
	// MemoryBytes is the current resident set size, and PeakBytes is its maximum since ResetPeak.
	// Neither counts the page cache.
	MemoryBytes, PeakBytes int64
}

// Usage reads what the process has used.
func (p *Process) Usage() (Usage, error) {
	if err := p.Check(); err != nil {
		return Usage{}, err
	}
	stat, err := os.ReadFile(p.procFile("stat"))
	if err != nil {
		return Usage{}, err
	}
	status, err := os.ReadFile(p.procFile("status"))
	return parseUsage(string(stat), string(status)), err
}

// ResetPeak sets the peak of the process's memory to what is resident now.
func (p *Process) ResetPeak() error {
	const resetPeak = "5" // see proc_pid_clear_refs(5)
	return os.WriteFile(p.procFile("clear_refs"), []byte(resetPeak), 0)
}

// OwnCPU returns the user and system time of this program.
func OwnCPU() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only with invalid arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func (p *Process) procFile(name string) string {
	return fmt.Sprintf("/proc/%d/%s", p.running.Command.Process.Pid, name)
}

// parseUsage reads the formats of proc_pid_stat(5) and proc_pid_status(5).
func parseUsage(stat, status string) Usage {
	const userTicks, systemTicks, tick = 11, 12, 10 * time.Millisecond
	// Fields are counted from the end of the program's name, because the name may have spaces.
	stat = stat[strings.LastIndexByte(stat, ')')+1:]
	_, resident, _ := strings.Cut(status, "VmRSS:")
	_, peak, _ := strings.Cut(status, "VmHWM:")
	return Usage{
		CPU:         time.Duration(number(stat, userTicks)+number(stat, systemTicks)) * tick,
		MemoryBytes: number(resident, 0) << 10,
		PeakBytes:   number(peak, 0) << 10,
	}
}

// number parses the i-th whitespace-separated field of text. It returns 0 if the field is missing
// or not a number.
func number(text string, i int) (n int64) {
	if fields := strings.Fields(text); i < len(fields) {
		n, _ = strconv.ParseInt(fields[i], 10, 64)
	}
	return n
}
