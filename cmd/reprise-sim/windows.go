package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/sim/plan"
)

// windowHits has, for each window, the faults that took effect inside it: one map for each standard seed with any.
type windowHits map[string][]map[plan.Kind]int

func (h windowHits) add(o *outcome) {
	if o.Counts != nil {
		for window, kinds := range o.Counts.Windows {
			h[window] = append(h[window], kinds)
		}
	}
}

func allWindows() []string { return slices.Concat(plan.Waiting.Events(), plan.RecoveryWindows()) }

func (h windowHits) missing() []string {
	return slices.DeleteFunc(allWindows(), func(window string) bool { return len(h[window]) > 0 })
}

func (h windowHits) report() string {
	var b strings.Builder
	b.WriteString("windows: the seeds with a second event inside, and those events\n")
	for _, window := range allWindows() {
		sums := make(map[plan.Kind]int)
		for _, kinds := range h[window] {
			for kind, n := range kinds {
				sums[kind] += n
			}
		}
		var events []string
		for _, kind := range slices.Sorted(maps.Keys(sums)) {
			events = append(events, fmt.Sprint(sums[kind], " ", kind))
		}
		fmt.Fprintf(&b, "%9d  %s: %s\n", len(h[window]), window, strings.Join(events, ", "))
	}
	return b.String()
}
