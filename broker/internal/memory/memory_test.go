package memory

import (
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
)

func TestManualFollowsFromTheTable(t *testing.T) {
	// baseMiB is an estimate for the program, its journal and eight worker threads. largeCopies is one for large
	// batches, which may briefly exceed a limit.
	const baseMiB, largeCopies, largestMiB = 160, 6, 64
	expect := func(file, text string) {
		if page, err := os.ReadFile("../../../" + file); !strings.Contains(string(page), text) {
			t.Errorf("%s lacks %q (error %v)", file, text, err)
		}
	}
	totalMiB := 0
	for field, bytes := range reflect.ValueOf(Divide(0)).Fields() {
		switch field.Name {
		case "Recovery", "Held":
			continue
		case "AdminRequests", "Listings", "LargeListings": // the manual adds them to the formula
		default:
			totalMiB += int(bytes.Int() >> 20)
		}
		expect("docs/design/memory.md", fmt.Sprintf("| `%s` | %d |", field.Name, bytes.Int()>>20))
	}
	times, boundMiB := float64(totalMiB)/(DefaultBytes>>20), baseMiB+totalMiB+largeCopies*largestMiB
	expect("docs/guides/sizing.md", fmt.Sprintf("%d MiB + %g × --memory-bytes + %d × the largest batch", baseMiB, times, largeCopies))
	expect("docs/guides/sizing.md", fmt.Sprintf("%d MiB", boundMiB))
	expect("docs/reference/configuration.md", fmt.Sprintf("%g times as much", times))
	expect("cmd/reprise/serve.go", fmt.Sprintf("%g times as much", times))
	expect("cmd/reprise/deploy/chart/values.yaml", fmt.Sprintf("limits: {memory: %dGi}", (boundMiB+1023)/1024))
}
