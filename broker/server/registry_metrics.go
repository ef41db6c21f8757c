package server

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Only a node with a schema registry exports these metrics.
var (
	subjectsDesc  = prometheus.NewDesc("reprise_registry_subjects", "Subjects in the schema registry, as far as this node has read.", nil, nil)
	versionsDesc  = prometheus.NewDesc("reprise_registry_versions", "Versions of all subjects, including soft-deleted ones.", nil, nil)
	stateDesc     = prometheus.NewDesc("reprise_registry_state_bytes", "Size of the schemas, configs and names that the registry keeps in memory.", nil, nil)
	skippedDesc   = prometheus.NewDesc("reprise_registry_skipped_records", "Records of the topic _schemas that the registry has not understood.", nil, nil)
	conflictsDesc = prometheus.NewDesc("reprise_registry_conflicts_total", "Writes that had to be decided again, because another node wrote first.", nil, nil)
	staleDesc     = prometheus.NewDesc("reprise_registry_stale_reads_total", "Look-ups by id that were answered from memory, because the topic _schemas did not answer.", nil, nil)

	registryDescs = []*prometheus.Desc{subjectsDesc, versionsDesc, stateDesc, skippedDesc, conflictsDesc, staleDesc}
)

func (r *schemaRegistry) collect(out chan<- prometheus.Metric, gauge gaugeFunc) {
	stats := r.stats.Load()
	gauge(connectionsDesc, float64(r.port.connections.Load()), "registry")
	gauge(subjectsDesc, float64(stats.State.Subjects))
	gauge(versionsDesc, float64(stats.State.Versions))
	gauge(stateDesc, float64(stats.State.Bytes))
	gauge(skippedDesc, float64(stats.State.Skipped))
	out <- prometheus.MustNewConstMetric(conflictsDesc, prometheus.CounterValue, float64(stats.Conflicts))
	out <- prometheus.MustNewConstMetric(staleDesc, prometheus.CounterValue, float64(stats.StaleReads))
}

// startRegistryAtZero is startAtZero for the statuses that alerts are likely to need.
func (m *metrics) startRegistryAtZero() {
	m.registryTook.WithLabelValues()
	for _, status := range []string{"200", "401", "403", "409", "500", "503"} {
		m.registryRequests.WithLabelValues(status)
	}
}

func (m *metrics) answeredRegistry(status int, took time.Duration) {
	m.registryRequests.WithLabelValues(strconv.Itoa(status)).Inc()
	m.registryTook.WithLabelValues().Observe(took.Seconds())
}
