package machine

import (
	"testing"
	"time"
)

func TestParseUsage(t *testing.T) {
	got := parseUsage("42 (an (odd) name) S 1 42 42 0 -1 4194304 90 0 0 0 120 30 7 7 20 0",
		"VmPeak:\t 9000 kB\nVmHWM:\t 2048 kB\nVmRSS:\t 1024 kB\n")
	if want := (Usage{CPU: 1500 * time.Millisecond, MemoryBytes: 1 << 20, PeakBytes: 2 << 20}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
