package plan

import "testing"

// Otherwise the scenario would pass without being judged.
func TestDeadLinkIsTheOnlyTrouble(t *testing.T) {
	for seed := range uint64(60) {
		if p := generate(seed, "", briefScenarios(DeadLink)[0]); !p.HasOnlyDeadLinksAndOutages() {
			t.Errorf("seed %d has the faults %v", seed, kindsOf(p.Faults))
		}
	}
}
