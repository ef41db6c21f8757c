package main

import (
	"slices"
	"testing"
)

// Exactly the pairs of features that never meet have a reason.
func TestFeaturesMeet(t *testing.T) {
	t.Parallel()
	unmet := unmetPairs(1, maxPairPlans/5)
	for _, pair := range unmet {
		if pair.lacksReason() {
			t.Errorf("no standard plan has %q", pair)
		}
	}
	for _, a := range apart {
		for _, other := range a.others {
			if !slices.Contains(unmet, featurePair{a.feature, other}) && !slices.Contains(unmet, featurePair{other, a.feature}) {
				t.Errorf("%s and %s have a reason to be apart, but they meet", a.feature, other)
			}
		}
	}
}
