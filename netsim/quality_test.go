package netsim

import "testing"

func TestOnlyALowRateIsPoor(t *testing.T) {
	for rate, want := range map[int64]Quality{0: Good, 999_999: Poor, 1_000_000: Good} {
		if got := New(1, Profile{BytesPerSecond: rate}).Quality("a", "b"); got != want {
			t.Errorf("%d bytes a second have the quality %d, want %d", rate, got, want)
		}
	}
}
