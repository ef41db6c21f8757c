package server

import (
	"maps"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-mq/reprise/broker/api"
)

var requestsDesc = prometheus.NewDesc("reprise_requests_total", "Requests of clients that were answered, by kind and code of the answer.", []string{"request", "code"}, nil)

// requestCounts is a counter for each kind of request and each code. Thousands of them stay 0, and exist
// only during a scrape. As a CounterVec they would be a large part of what each garbage collection marks.
type requestCounts struct {
	mu     sync.Mutex
	counts map[requestLabels]uint64
}

type requestLabels struct {
	kind string
	code api.Code
}

func (c *requestCounts) add(kind string, code api.Code) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counts[requestLabels{kind, code}]++
}

// Describe implements prometheus.Collector.
func (c *requestCounts) Describe(out chan<- *prometheus.Desc) { out <- requestsDesc }

// Collect implements prometheus.Collector. It reports the zeros, too; see metrics.startAtZero.
func (c *requestCounts) Collect(out chan<- prometheus.Metric) {
	all := make(map[requestLabels]uint64)
	for _, kind := range api.RequestKinds() {
		for code := range api.Code_name {
			all[requestLabels{kind, api.Code(code)}] = 0
		}
	}
	c.mu.Lock()
	maps.Copy(all, c.counts)
	c.mu.Unlock()
	for l, n := range all {
		out <- prometheus.MustNewConstMetric(requestsDesc, prometheus.CounterValue, float64(n), l.kind, l.code.String())
	}
}
