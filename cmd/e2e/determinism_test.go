package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// A seed always gives the same trace hash. Scheduling, garbage collection, the processor and the
// use of assembly make no difference.
func TestSameSeedSameTrace(t *testing.T) {
	want := traces(t, processtest.Simulator, "GOMAXPROCS=1", "GOGC=off", "GOMEMLIMIT=1GiB")
	seen := make(map[string]uint64)
	for seed, trace := range want {
		if before, twice := seen[trace]; twice {
			t.Errorf("seeds %d and %d have one trace", before, seed)
		}
		seen[trace] = seed
	}
	// For GOAMD64=v3 the compiler fuses multiplications and additions, as it does for ARM.
	other := &processtest.Program{Name: "v3-noasm", Package: "./cmd/reprise-sim", Env: []string{"GOAMD64=v3"}, Flags: []string{"-tags=noasm"}}
	got := traces(t, other, "GOMAXPROCS=2", "GOGC=10")
	for seed, trace := range want {
		if got[seed] != trace {
			t.Errorf("seed %d: trace %s, and %s by another build with other settings\n"+
				"whether the settings alone do it shows: reprise-sim run --seed %d --twice", seed, trace, got[seed], seed)
		}
	}
}

// traces runs some seeds and returns the trace hash of each.
func traces(t *testing.T, program *processtest.Program, env ...string) map[uint64]string {
	t.Helper()
	const seeds = 20
	command := program.Command(t, "run", "--seeds", fmt.Sprint("1..", seeds), "--jobs", "2", "--json")
	command.Env = append(os.Environ(), env...)
	got := make(map[uint64]string)
	for lines := json.NewDecoder(strings.NewReader(processtest.Must(t, command, ""))); lines.More(); {
		var o struct {
			Seed  uint64
			Trace string
		}
		if err := lines.Decode(&o); err != nil {
			t.Fatal(err)
		}
		got[o.Seed] = o.Trace
	}
	if len(got) != seeds {
		t.Fatalf("%d seeds have a trace, want %d", len(got), seeds)
	}
	return got
}
