package server

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/broker/trace"
)

// metrics are the node's Prometheus metrics. Each scrape asks the node for its current state.
type metrics struct {
	registry *prometheus.Registry
	requests *prometheus.CounterVec
	errors   *prometheus.CounterVec
	took     *prometheus.HistogramVec
	syncs    prometheus.Histogram
	reads    prometheus.Histogram
	events   *prometheus.CounterVec
	busy     prometheus.Counter
	steps    prometheus.Histogram

	registryRequests *prometheus.CounterVec
	// registryTook is a vector without labels, so that a node without a schema registry does not export it.
	registryTook *prometheus.HistogramVec
}

// seconds are the bucket bounds of the latency histograms: from 0.25 ms, for a fast sync, to 8 s,
// for a request that waits through a leader election.
var seconds = prometheus.ExponentialBuckets(0.00025, 2, 16)

// stepSeconds are the bucket bounds for the event loop's steps. They are finer where a step delays
// requests noticeably.
var stepSeconds = []float64{
	.00001, .00003, .0001, .0003, .001, .002, .003, .005, .007, .01, .015, .02, .03, .05, .07, .1, .15, .2, .3, .5, 1, 2, 5, 10,
}

// mainRequests are the kinds of request on which operators are likely to have alerts of their own.
var mainRequests = []string{"produce", "fetch", "metadata", "commit_offsets", "end_transaction"}

func newMetrics(s *Server) *metrics {
	m := &metrics{
		registry: prometheus.NewRegistry(),
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "reprise_requests_total", Help: "Requests of clients that were answered, by kind and code of the answer.",
		}, []string{"request", "code"}),
		errors: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "reprise_request_errors_total", Help: "Requests of clients that were answered with an error, by its code. Every code starts at 0.",
		}, []string{"code"}),
		took: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "reprise_request_duration_seconds", Buckets: seconds,
			Help: "Time from the arrival of a client's request to its answer, by kind. A fetch may have asked to wait.",
		}, []string{"request"}),
		syncs: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "reprise_disk_sync_duration_seconds", Buckets: seconds, Help: "Time that the disk takes for a sync of a file or folder.",
		}),
		reads: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "reprise_disk_read_duration_seconds", Buckets: seconds, Help: "Time that a read of a file takes, from the page cache or the disk.",
		}),
		events: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "reprise_events_total", Help: "Events of the node, by name: those of its log, and rare paths taken.",
		}, []string{"event"}),
		busy: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "reprise_loop_busy_seconds_total", Help: "Time that the event loop has spent in steps. Its rate is the loop's utilization, from 0 to 1.",
		}),
		steps: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "reprise_loop_step_duration_seconds", Buckets: stepSeconds,
			Help: "Time that the event loop takes to handle all events that were waiting. New events wait meanwhile.",
		}),
		registryRequests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "reprise_registry_requests_total", Help: "Requests to the schema registry that were answered, by HTTP status.",
		}, []string{"status"}),
		registryTook: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "reprise_registry_request_duration_seconds", Buckets: seconds,
			Help: "Time from the arrival of a request to the schema registry to its answer.",
		}, nil),
	}
	m.registry.MustRegister(m.registryRequests, m.registryTook, auditCollector{s})
	m.registry.MustRegister(m.requests, m.errors, m.took, m.syncs, m.reads, m.events, m.busy, m.steps, &nodeCollector{s},
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	m.startAtZero()
	return m
}

// startAtZero creates the counters that alerts and dashboard need, because Prometheus' increase() misses
// the first event of a counter that appears with the value 1. All pairs of a request and a code would
// be thousands of series, so errors counts the codes alone.
func (m *metrics) startAtZero() {
	for _, name := range trace.Names() {
		m.events.WithLabelValues(name)
	}
	for _, kind := range api.RequestKinds() {
		m.requests.WithLabelValues(kind, api.Code_OK.String())
		m.requests.WithLabelValues(kind, api.Code_STORAGE_FULL.String())
	}
	for _, kind := range mainRequests {
		m.took.WithLabelValues(kind)
		for _, code := range api.Code_name {
			m.requests.WithLabelValues(kind, code)
		}
	}
	for _, code := range api.Code_name {
		if code != api.Code_OK.String() {
			m.errors.WithLabelValues(code)
		}
	}
}

func (m *metrics) answered(a rpc.Answered) {
	code := a.Code.String()
	m.requests.WithLabelValues(a.Kind, code).Inc()
	if a.Code != api.Code_OK {
		m.errors.WithLabelValues(code).Inc()
	}
	m.took.WithLabelValues(a.Kind).Observe(a.Took.Seconds())
}

func (m *metrics) stepped(took time.Duration) {
	m.busy.Add(took.Seconds())
	m.steps.Observe(took.Seconds())
}

func (m *metrics) count(sink trace.Sink) trace.Sink {
	return func(e trace.Event) {
		m.events.WithLabelValues(e.Name).Inc()
		sink(e)
	}
}
