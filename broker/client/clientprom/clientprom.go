// Package clientprom gives clients metrics for Prometheus:
//
//	c, err := client.New(client.Config{Bootstrap: bootstrap, Hooks: clientprom.Hooks(prometheus.DefaultRegisterer)})
package clientprom

import (
	"errors"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
)

// metrics are a prometheus.Collector.
type metrics struct {
	produced, producedBytes *prometheus.CounterVec
	produceTook             prometheus.Histogram
	consumed, consumedBytes *prometheus.CounterVec
	requests, retries       *prometheus.CounterVec
	requestTook             *prometheus.HistogramVec
	buffered, connections   prometheus.Gauge
}

// seconds has the histogram buckets, from 0.25 ms to 8 s. The nodes use the same buckets.
var seconds = prometheus.ExponentialBuckets(0.00025, 2, 16)

// Hooks registers metrics, and returns the hooks that keep them up to date. Several clients may use
// one registerer; their metrics add up. Hooks panics if another collector has registered a metric
// with the same name.
func Hooks(with prometheus.Registerer) client.Hooks {
	m := newMetrics()
	m.startAtZero()
	if err := with.Register(m); err != nil {
		there := prometheus.AlreadyRegisteredError{}
		if !errors.As(err, &there) {
			panic(err)
		}
		m = there.ExistingCollector.(*metrics)
	}
	return m.hooks()
}

func newMetrics() *metrics {
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: "reprise_client_" + name, Help: help}, labels)
	}
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: "reprise_client_" + name, Help: help})
	}
	times := func(name, help string) prometheus.HistogramOpts {
		return prometheus.HistogramOpts{Name: "reprise_client_" + name, Help: help, Buckets: seconds}
	}
	return &metrics{
		produced:      counter("produced_records_total", "Produced records, by the code of the result; OK is acknowledged.", "topic", "code"),
		producedBytes: counter("produced_bytes_total", "Bytes of the acknowledged records.", "topic"),
		produceTook:   prometheus.NewHistogram(times("produce_duration_seconds", "Time from the call that produces records to the result.")),
		consumed:      counter("consumed_records_total", "Records that the program received.", "topic"),
		consumedBytes: counter("consumed_bytes_total", "Bytes of these records.", "topic"),
		requests:      counter("requests_total", "Requests to nodes, by kind and code of the answer.", "request", "code"),
		retries:       counter("retries_total", "Requests that repeat an earlier one.", "request"),
		requestTook:   prometheus.NewHistogramVec(times("request_duration_seconds", "Time until the answer, by kind. A fetch may ask to wait."), []string{"request"}),
		buffered:      gauge("buffered_bytes", "Memory of produced records without an answer. Config.Buffer bounds it."),
		connections:   gauge("connections", "Connections to nodes that have answered."),
	}
}

// startAtZero creates the counters whose labels are known, because Prometheus' increase() misses the
// first event of a counter that appears with the value 1. To keep the series of a program few, only
// produces and fetches start with every code.
func (m *metrics) startAtZero() {
	for _, kind := range api.RequestKinds() {
		m.retries.WithLabelValues(kind)
		m.requests.WithLabelValues(kind, client.CodeOK.String())
	}
	for _, code := range api.Code_name {
		m.requests.WithLabelValues("produce", code)
		m.requests.WithLabelValues("fetch", code)
	}
}

// label makes a topic's name fit for a label. Prometheus panics on text that is not UTF-8, and a
// produce to such a name is counted as failed.
func label(topic string) string { return strings.ToValidUTF8(topic, "\uFFFD") }

func (m *metrics) hooks() client.Hooks {
	return client.Hooks{
		Produced: func(e client.ProduceEvent) {
			m.produced.WithLabelValues(label(e.Topic), e.Code.String()).Add(float64(e.Records))
			if e.Code == client.CodeOK {
				m.producedBytes.WithLabelValues(label(e.Topic)).Add(float64(e.Bytes))
			}
			m.produceTook.Observe(e.Took.Seconds())
		},
		Consumed: func(e client.ConsumeEvent) {
			m.consumed.WithLabelValues(label(e.Topic)).Add(float64(e.Records))
			m.consumedBytes.WithLabelValues(label(e.Topic)).Add(float64(e.Bytes))
		},
		Requested: func(e client.RequestEvent) {
			m.requests.WithLabelValues(e.Request, e.Code.String()).Inc()
			m.requestTook.WithLabelValues(e.Request).Observe(e.Took.Seconds())
			if e.Retry {
				m.retries.WithLabelValues(e.Request).Inc()
			}
		},
		Buffered:     func(bytes int) { m.buffered.Add(float64(bytes)) },
		Connected:    func(string) { m.connections.Inc() },
		Disconnected: func(string) { m.connections.Dec() },
	}
}

func (m *metrics) all() []prometheus.Collector {
	return []prometheus.Collector{
		m.produced, m.producedBytes, m.produceTook, m.consumed, m.consumedBytes,
		m.requests, m.requestTook, m.retries, m.buffered, m.connections,
	}
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(to chan<- *prometheus.Desc) {
	for _, c := range m.all() {
		c.Describe(to)
	}
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(to chan<- prometheus.Metric) {
	for _, c := range m.all() {
		c.Collect(to)
	}
}
