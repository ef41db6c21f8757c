package page

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/story"
)

// A plot has between fewestSamples and mostSamples intervals, each of shortestStep times a power of two.
const (
	fewestSamples, mostSamples = 4, 400
	shortestStep               = 250 * env.Millisecond
)

// plots has rate and latency over time. All times are in microseconds.
type plots struct {
	From    int64    `json:"from"`
	Step    int64    `json:"step"`
	Samples []sample `json:"samples"`
}

// sample describes the operations that ended in an interval. Failed includes unknown outcomes.
type sample struct {
	Acknowledged int `json:"acknowledged"`
	Failed       int `json:"failed"`
	// Latency has the median, p99 and maximum of the produces, if there are any. Fetches may wait on purpose.
	Latency []int64 `json:"latency"`
}

// newPlots returns nil if the history is too short to plot.
func newPlots(h *histories.History) *plots {
	if len(h.Events) == 0 {
		return nil
	}
	p := &plots{From: historyMicros(h.Events[0].Time), Step: micros(shortestStep)}
	length := historyMicros(h.Events[len(h.Events)-1].Time) - p.From
	if length < fewestSamples*p.Step {
		return nil
	}
	for length/p.Step >= mostSamples {
		p.Step *= 2
	}
	p.Samples = make([]sample, length/p.Step+1)
	s, latencies := &p.Samples[0], []int64{}
	for o := range story.Completed(h) {
		if next := &p.Samples[(historyMicros(o.CompletedAt)-p.From)/p.Step]; next != s {
			s.Latency = quantiles(latencies)
			s, latencies = next, latencies[:0]
		}
		if o.Outcome == histories.Ok {
			s.Acknowledged++
		} else {
			s.Failed++
		}
		if o.Call.Op == histories.Produce {
			latencies = append(latencies, historyMicros(o.CompletedAt-o.InvokedAt))
		}
	}
	s.Latency = quantiles(latencies)
	return p
}

func quantiles(all []int64) []int64 {
	n := len(all)
	if n == 0 {
		return nil
	}
	slices.Sort(all)
	return []int64{all[(n-1)/2], all[(99*n-1)/100], all[n-1]}
}

func historyMicros(t histories.Time) int64 { return micros(env.Time(t)) }
