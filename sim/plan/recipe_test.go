package plan

import (
	"math"
	"slices"
	"strings"
	"testing"
)

// features returns the scenario and the kinds of faults of a plan. It fails the test if the plan is invalid,
// or has a fault of a family that is off.
func features(t *testing.T, p *Plan) (names []string) {
	t.Helper()
	if err := p.check(); err != nil {
		t.Fatalf("seed %d: %v", p.Seed, err)
	}
	off := map[string]bool{
		"process": !p.Families.Process, "disk": !p.Families.Disk, "network": !p.Families.Network,
		"membership": !p.Families.Membership, "clock": !p.Families.Clock, "load": !p.Families.Load,
	}
	for i, f := range p.Faults {
		if off[f.Kind.Family()] || f.At+f.Length > p.Safety || i > 0 && f.At < p.Faults[i-1].At {
			t.Errorf("seed %d: a plan of %d ms with %+v has the fault %+v", p.Seed, p.Safety, p.Families, f)
		}
	}
	for _, kind := range kindsOf(p.Faults) {
		names = append(names, string(kind))
	}
	if p.Scenario != nil {
		names = append(names, "scenario "+p.Scenario.Name)
	}
	return names
}

// Any 600 consecutive seeds have each scenario, and each kind of fault several times. About half of the plans are dense.
func TestStandardSeedsDrawEverything(t *testing.T) {
	const seeds = 600
	for _, first := range []uint64{0, 1 << 40, math.MaxUint64 - seeds} {
		plans := make(map[string]int)
		for seed := first; seed < first+seeds; seed++ {
			for _, name := range features(t, Generate(seed)) {
				plans[name]++
			}
		}
		for _, kind := range Kinds {
			if n := plans[string(kind)]; n < 4 {
				t.Errorf("from seed %d on, %d plans have %s", first, n, kind)
			}
		}
		for _, c := range Scenarios() {
			if n := plans["scenario "+c.Name]; n == 0 || c.Name == denseName && n < seeds*45/100 {
				t.Errorf("from seed %d on, %d plans have the scenario %s", first, n, c.Name)
			}
		}
	}
}

// A workload meets exactly the scenarios and the kinds of faults for which WhyApart gives no reason.
func TestExclusionsAreTrue(t *testing.T) {
	for _, w := range Workloads() {
		met := features(t, generate(1, w, unrestricted))
		for seed, faults := range denseSchedules(w) {
			met = append(met, features(t, generate(uint64(seed), w, faults))...)
		}
		for seed, c := range Scenarios() {
			p, err := Recipe{Workload: w, Scenario: c.Name}.Plan(uint64(seed))
			if why := WhyApart(w, c.Name); (err == nil) != (why == "") || err != nil && !strings.Contains(err.Error(), why) {
				t.Errorf("%s under %s: %v, and the reason is %q", w, c.Name, err, why)
			} else if err == nil {
				met = append(met, features(t, p)...)
			}
		}
		for _, kind := range Kinds {
			if why := WhyApart(w, string(kind)); slices.Contains(met, string(kind)) != (why == "") {
				t.Errorf("%s and %s: the plans contradict the reason %q", w, kind, why)
			}
		}
	}
}

func TestBadRecipes(t *testing.T) {
	for want, r := range map[string]Recipe{
		`no workload "sung"`:     {Workload: "sung", Scenario: "bridge"},
		"cannot be unrestricted": {Scenario: "bridge", Unrestricted: true},
	} {
		if _, err := r.Plan(1); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q in it", r, err, want)
		}
	}
}

func TestCPUTimeIsDivided(t *testing.T) {
	choices, spent, total := []budget{{50, 10}, {30, 400}, {20, 100}}, make(map[budget]uint64), uint64(0)
	for seed := range uint64(10_000) {
		b, _ := divide(choices, spread(seed))
		spent[b] += b.millis
		total += b.millis
	}
	for _, b := range choices {
		if got := 100 * spent[b] / total; got+1 < b.percent || got > b.percent+1 {
			t.Errorf("%+v gets %d %%", b, got)
		}
	}
}
