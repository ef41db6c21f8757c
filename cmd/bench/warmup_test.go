package main

import (
	"testing"

	"github.com/reprise-mq/reprise/cmd/bench/load"
	"github.com/reprise-mq/reprise/cmd/bench/table"
)

func TestSteadyOnlyWhenGainsEnd(t *testing.T) {
	for _, c := range []struct {
		what, figure string
		values       []float64 // steady after the last, and not before
	}{
		{"a flat rate", load.Rate, []float64{100, 101, 99, 100}},
		{"a rise after a dip", load.Rate, []float64{50, 40, 45, 100, 90, 102, 95}},
		{"small gains that add up", load.Rate, []float64{100, 103, 106, 109, 112, 112, 112, 112}},
		{"falling CPU", load.ServerCPU, []float64{90, 60, 30, 31, 40, 29}},
	} {
		var p progress
		for i, value := range c.values {
			p.add([]table.Figure{{Name: c.figure, Value: value}})
			if p.steady() != (i == len(c.values)-1) {
				t.Errorf("%s: after %v, steady is %v", c.what, c.values[:i+1], p.steady())
			}
		}
	}
}
