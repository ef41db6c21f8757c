package server_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/rpc/tlstest"
)

// The tests of this file check the alert rules and the dashboard. Those that need promtool are in cmd/e2e.

// readDeployed decodes a file in YAML, or in JSON, which is a subset of it.
func readDeployed[T any](t *testing.T, name string) (content T) {
	data, err := os.ReadFile("../../cmd/reprise/deploy/monitoring/" + name)
	succeed(t, err)
	succeed(t, yaml.Unmarshal(data, &content))
	return content
}

type alertRule struct {
	Alert, Expr string
	Labels      struct{ Severity string }
	Annotations struct{ Summary, Description string }
}

func alertRules(t *testing.T) (rules []alertRule) {
	type file struct{ Groups []struct{ Rules []alertRule } }
	for _, group := range readDeployed[file](t, "alerts.yml").Groups {
		rules = append(rules, group.Rules...)
	}
	if len(rules) == 0 {
		t.Fatal("alerts.yml has no rules")
	}
	return rules
}

func TestEachAlertIsExplainedAndTested(t *testing.T) {
	type check struct {
		Alertname string
		Expected  []struct{} `yaml:"exp_alerts"`
	}
	type test struct {
		Checks []check `yaml:"alert_rule_test"`
	}
	fires, silent := map[string]bool{}, map[string]bool{}
	for _, test := range readDeployed[struct{ Tests []test }](t, "alerts_test.yml").Tests {
		for _, c := range test.Checks {
			fires[c.Alertname] = fires[c.Alertname] || len(c.Expected) > 0
			silent[c.Alertname] = silent[c.Alertname] || len(c.Expected) == 0
		}
	}
	for _, r := range alertRules(t) {
		if !fires[r.Alert] || !silent[r.Alert] {
			t.Errorf("alerts_test.yml must show %s both firing and silent", r.Alert)
		}
		if !slices.Contains([]string{"warning", "critical"}, r.Labels.Severity) || r.Annotations.Summary == "" || r.Annotations.Description == "" {
			t.Errorf("%s needs a severity, a summary and a description", r.Alert)
		}
	}
}

func TestAlertsAndDashboardNameRealMetrics(t *testing.T) {
	t.Parallel()
	type dashboard struct {
		Templating struct {
			List []struct{ Type, Query string }
		}
		Panels []struct {
			Targets []struct {
				Expr   string
				Legend string `yaml:"legendFormat"`
			}
		}
	}
	metrics := scrapeEverything(t)
	check := func(query, text string) {
		if unknown := metrics.unknownIn(query, text); len(unknown) > 0 {
			t.Errorf("the node has no %q for\n%s\n%s", unknown, query, text)
		}
	}
	for _, r := range alertRules(t) {
		check(r.Expr, r.Annotations.Summary+r.Annotations.Description)
	}
	board := readDeployed[dashboard](t, "dashboard.json")
	if len(board.Panels) == 0 {
		t.Error("the dashboard has no panels")
	}
	for _, panel := range board.Panels {
		for _, target := range panel.Targets {
			check(target.Expr, target.Legend)
		}
	}
	for _, variable := range board.Templating.List {
		if variable.Type == "query" {
			check(labelValues.ReplaceAllString(variable.Query, "count by ($2) ($1)"), "")
		}
	}
}

func TestUnknownNamesAreFound(t *testing.T) {
	metrics := scrape{"requests": {`code="OK"`}, "other": {`topic="t"`}}
	got := metrics.unknownIn(`sum by (code, topic) (rate(requests{job="$job", code!="Ok", kind=~"$k"}[5m])) > 1e3 and typo`, "{{ $labels.node }} {{group}} {{ $value }}")
	if want := []string{`code="Ok"`, "kind=", "typo", "topic=", "node=", "group="}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// scrape has, for each metric, the labels of all its series in the form name="value".
type scrape map[string][]string

// scrapeEverything scrapes a node that has all metrics: it uses TLS, compaction and a consumer group.
func scrapeEverything(t *testing.T) scrape {
	authority, err := tlstest.New(t.TempDir())
	succeed(t, err)
	credentials := certify(t, authority, time.Now().Add(time.Hour))
	w := watchWith(t, credentials)
	c, err := client.New(client.Config{Bootstrap: []string{w.s.Address()}, Credentials: credentials})
	succeed(t, err)
	defer c.Close(t.Context())
	succeed(t, c.CreateTopic(t.Context(), "orders", client.TopicOptions{Partitions: 1, Configs: map[string]string{"cleanup.policy": "compact"}}))
	_, err = c.Subscribe(t.Context(), client.SubscribeOptions{Group: "billing", Topics: []string{"orders"}})
	succeed(t, err)
	w.await("reprise_partition_dirty_bytes{")
	metrics := scrape{"up": nil} // Prometheus adds this one
	for line := range strings.Lines(w.await("reprise_group_lag_records{")) {
		if m := selector.FindStringSubmatch(line); line[0] != '#' {
			metrics[m[1]] = append(metrics[m[1]], matcher.FindAllString(m[2], -1)...)
		}
	}
	return metrics
}

// These cover as much of PromQL as the files use. Its parser would bring all of Prometheus into go.mod.
var (
	grouping    = regexp.MustCompile(`\b(?:by|without|on|ignoring) \(([^)]*)\)`)
	notAMetric  = regexp.MustCompile(`\w+ *\(|\[[^]]*\]|\b(?:and|or|unless)\b`)
	selector    = regexp.MustCompile(`\b([a-zA-Z_]\w*)(\{[^}]*\})?`)
	matcher     = regexp.MustCompile(`(\w+)[=!~]+("[^"]*")`)
	placeholder = regexp.MustCompile(`\{\{ *(?:\$labels\.)?(\w+) *\}\}`)
	labelValues = regexp.MustCompile(`label_values\((.*), (\w+)\)`)
	labelName   = regexp.MustCompile(`\w+`)
)

// unknownIn returns the metrics, labels and label values that the scrape lacks, of those that a query
// and the text about its results name.
func (s scrape) unknownIn(query, text string) (unknown []string) {
	need := func(labels []string, name, value string) {
		if strings.Contains(value, "$") {
			value = "" // a variable of the dashboard
		}
		wanted, ofTarget := name+"="+value, name == "job" || name == "instance"
		if !ofTarget && !slices.ContainsFunc(labels, func(l string) bool { return strings.HasPrefix(l, wanted) }) {
			unknown = append(unknown, wanted)
		}
	}
	var all []string
	for _, m := range selector.FindAllStringSubmatch(notAMetric.ReplaceAllString(grouping.ReplaceAllString(query, ""), " "), -1) {
		labels, exists := s[m[1]]
		if !exists {
			unknown = append(unknown, m[1])
		}
		for _, l := range matcher.FindAllStringSubmatch(m[2], -1) {
			need(labels, l[1], l[2])
		}
		all = append(all, labels...)
	}
	for _, m := range slices.Concat(grouping.FindAllStringSubmatch(query, -1), placeholder.FindAllStringSubmatch(text, -1)) {
		for _, name := range labelName.FindAllString(m[1], -1) {
			need(all, name, "")
		}
	}
	return unknown
}
