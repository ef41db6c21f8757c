//go:build linux

package main_test

import (
	"slices"
	"testing"
	"time"
)

// BenchmarkDev measures the time from the start of "reprise dev" to its ready line, and then how long the first use of
// each feature takes with a new Kafka client. It reports the median of each, and the size of the data.
func BenchmarkDev(b *testing.B) {
	for _, c := range []struct {
		name string
		args func(b *testing.B) []string
	}{
		{"one", func(*testing.B) []string { return []string{"--nodes", "1"} }},
		{"three", func(*testing.B) []string { return nil }},
		{"three-synced", func(b *testing.B) []string { return []string{"--data", b.TempDir()} }},
	} {
		b.Run(c.name, func(b *testing.B) {
			reprise.Path(b)
			samples := map[string][]float64{}
			for b.Loop() {
				begun := time.Now()
				lap := func(name string) {
					samples[name+"-ms"] = append(samples[name+"-ms"], time.Since(begun).Seconds()*1000)
					begun = time.Now()
				}
				dev := startDev(b, append(c.args(b), "--topic", "orders:4")...)
				lap("ready")
				for _, use := range firstUses {
					use.try(b, dev)
					lap(use.name)
				}
				samples["MiB"] = append(samples["MiB"], float64(folderBytes(b, dev.Data))/(1<<20))
				dev.stop(b)
			}
			for unit, values := range samples {
				slices.Sort(values)
				b.ReportMetric(values[len(values)/2], unit)
			}
			b.ReportMetric(0, "ns/op")
		})
	}
}
