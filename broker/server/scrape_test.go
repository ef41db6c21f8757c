package server

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestNamesNeedTheToken(t *testing.T) {
	metrics := prometheus.NewRegistry()
	gauge := func(name, label string) *prometheus.GaugeVec {
		g := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name}, []string{label})
		metrics.MustRegister(g)
		return g
	}
	gauge("reprise_topic_disk_bytes", "topic").WithLabelValues("secret").Set(1)
	gauge("reprise_quota_bytes_total", "entity").WithLabelValues("secret").Set(1)
	gauge("reprise_connections", "protocol").WithLabelValues("kafka").Set(1)
	lag := gauge("reprise_group_lag_records", "group")
	lag.WithLabelValues("secret-1").Set(7)
	lag.WithLabelValues("secret-2").Set(3)

	const highest = "\nreprise_group_lag_records 7\n"
	guarded := Scrapes{Private: true, Token: "hush"}
	for name, c := range map[string]struct {
		scrapes       Scrapes
		authorization string
		status, names int
		has           string
	}{
		"an open node":    {Scrapes{}, "", http.StatusOK, 4, "kafka"},
		"no token exists": {Scrapes{Private: true}, "Bearer ", http.StatusOK, 0, highest},
		"no token sent":   {guarded, "", http.StatusOK, 0, "kafka"},
		"a wrong token":   {guarded, "Bearer hus", http.StatusUnauthorized, 0, "--monitor-token-file"},
		"the token":       {guarded, "Bearer hush", http.StatusOK, 4, "kafka"},
	} {
		r, w := httptest.NewRequest("GET", "/metrics", nil), httptest.NewRecorder()
		r.Header.Set("Authorization", c.authorization)
		c.scrapes.handler(metrics).ServeHTTP(w, r)
		if page := w.Body.String(); w.Code != c.status || strings.Count(page, "secret") != c.names || !strings.Contains(page, c.has) {
			t.Errorf("%s: status %d and\n%s", name, w.Code, page)
		}
	}
}
