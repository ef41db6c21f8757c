// Package load reads how busy the machine is, from Linux's /proc. It decides nothing.
package load

import (
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"
)

// tick is the unit of /proc/stat on all architectures that we build for.
const tick = 10 * time.Millisecond

// Reading is the state of the machine at one time.
type Reading struct {
	At time.Time
	// Busy is the time for which all cores together have worked, or were taken by a hypervisor, since the boot.
	Busy time.Duration
	// FreeBytes is the memory that programs can get without swapping.
	FreeBytes int64
}

// Read returns nil if the system does not tell.
func Read() *Reading { return read(os.DirFS("/proc")) }

func read(proc fs.FS) *Reading {
	stat, _ := fs.ReadFile(proc, "stat")
	var user, nice, system, idle, waiting, irq, softIRQ, stolen int64
	_, err := fmt.Sscanf(string(stat), "cpu %d %d %d %d %d %d %d %d",
		&user, &nice, &system, &idle, &waiting, &irq, &softIRQ, &stolen)
	busy := user + nice + system + irq + softIRQ + stolen
	if err != nil || busy == 0 { // some sandboxes show only zeros
		return nil
	}
	memory, _ := fs.ReadFile(proc, "meminfo")
	_, rest, _ := strings.Cut(string(memory), "MemAvailable:")
	var freeKiB int64
	if _, err := fmt.Sscan(rest, &freeKiB); err != nil {
		return nil
	}
	return &Reading{At: time.Now(), Busy: time.Duration(busy) * tick, FreeBytes: freeKiB << 10}
}

// CoresSince returns how many cores were busy on average since an earlier reading.
func (r *Reading) CoresSince(earlier *Reading) float64 {
	return float64(r.Busy-earlier.Busy) / float64(max(r.At.Sub(earlier.At), tick))
}
