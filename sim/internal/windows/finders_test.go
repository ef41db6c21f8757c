package windows

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/sim/plan"
)

func TestEachWindowHasAFinderAndIsDocumented(t *testing.T) {
	want := slices.Sorted(slices.Values(plan.Waiting.Events()))
	if got := slices.Sorted(maps.Keys(finders)); !slices.Equal(got, want) {
		t.Errorf("there are finders for %v, and plans aim at %v", got, want)
	}
	manual, err := os.ReadFile("../../../docs/reference/faults.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range want {
		if !strings.Contains(string(manual), "`"+name+"`") {
			t.Errorf("docs/reference/faults.md lacks the window %s", name)
		}
	}
}
