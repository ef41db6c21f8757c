package server

import (
	"crypto/subtle"
	"net/http"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"
)

// Scrapes says who may see the names of topics, groups and users in the metrics. With the zero value everyone may.
type Scrapes struct {
	// Private hides the names from every scrape that lacks Token.
	Private bool
	// Token is what a scrape sends as its bearer token. If it is empty, no scrape sees private names.
	Token string
}

// nameLabels are the labels whose values are names of topics, groups, users or clients.
var nameLabels = []string{"topic", "group", "entity"}

// alerting are the gauges with names on which the shipped alerts fire by their highest value.
var alerting = []string{
	"reprise_partition_follower_lag_entries", "reprise_partition_restoring", "reprise_partition_compaction_stalled",
	"reprise_group_lag_records",
}

func (c Scrapes) handler(metrics prometheus.Gatherer) http.Handler {
	// Scrapes of a hung node must end, or they would take the connections that /healthz needs.
	options := promhttp.HandlerOpts{Timeout: aliveTime, MaxRequestsInFlight: MaxMonitors}
	all := promhttp.HandlerFor(metrics, options)
	if !c.Private {
		return all
	}
	nameless := promhttp.HandlerFor(prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := metrics.Gather()
		return withoutNames(families), err
	}), options)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
		switch {
		case c.Token == "" || scheme == "":
			nameless.ServeHTTP(w, r)
		case strings.EqualFold(scheme, "Bearer") && subtle.ConstantTimeCompare([]byte(token), []byte(c.Token)) == 1:
			all.ServeHTTP(w, r)
		default:
			// A failed scrape is noticed, and missing series may not be.
			w.Header().Set("WWW-Authenticate", "Bearer")
			http.Error(w, "this is not the token of --monitor-token-file", http.StatusUnauthorized)
		}
	})
}

// withoutNames drops the series that have names. An alerting gauge keeps its highest value, without labels.
func withoutNames(families []*dto.MetricFamily) (public []*dto.MetricFamily) {
	isName := func(l *dto.LabelPair) bool { return slices.Contains(nameLabels, l.GetName()) }
	hasName := func(m *dto.Metric) bool { return slices.ContainsFunc(m.Label, isName) }
	for _, f := range families {
		switch {
		case !slices.ContainsFunc(f.Metric, hasName):
			public = append(public, f)
		case slices.Contains(alerting, f.GetName()):
			var highest float64
			for _, m := range f.Metric {
				highest = max(highest, m.GetGauge().GetValue())
			}
			f.Metric = []*dto.Metric{{Gauge: &dto.Gauge{Value: &highest}}}
			public = append(public, f)
		}
	}
	return public
}
