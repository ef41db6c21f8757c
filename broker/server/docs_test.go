package server

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// metricsPage is the page that documents the metrics and log lines for operators.
const metricsPage = "../../docs/reference/metrics.md"

// rows reads the tables under a heading of metricsPage. It maps the first cell of each row to
// the second.
func rows(t *testing.T, heading string) map[string]string {
	t.Helper()
	page, err := os.ReadFile(metricsPage)
	if err != nil {
		t.Fatal(err)
	}
	_, section, found := strings.Cut(string(page), "\n## "+heading+"\n")
	if !found {
		t.Fatalf("%s has no section %q", metricsPage, heading)
	}
	section, _, _ = strings.Cut(section, "\n## ")
	cells := make(map[string]string)
	for _, row := range regexp.MustCompile("(?m)^\\| `([^`]+)` \\| ([^|]*) \\|").FindAllStringSubmatch(section, -1) {
		cells[row[1]] = row[2]
	}
	return cells
}

// checkSameList checks that docs/reference/metrics.md and the code agree on a list, such as the list of
// metrics. The first map is from the document, and the second is from the code.
func checkSameList(t *testing.T, what string, listed, there map[string]string) {
	t.Helper()
	for _, name := range slices.Sorted(maps.Keys(there)) {
		if text, ok := listed[name]; !ok || text != there[name] {
			t.Errorf("%s: the %s %q has %q beside it, and it should be %q", metricsPage, what, name, text, there[name])
		}
	}
	for _, name := range slices.Sorted(maps.Keys(listed)) {
		if _, ok := there[name]; !ok {
			t.Errorf("%s: there is no %s %q", metricsPage, what, name)
		}
	}
}

// docs/reference/metrics.md lists every metric of the node with its labels, and no other metric.
func TestMetricsAreDocumented(t *testing.T) {
	descriptions := make(chan *prometheus.Desc, 1000)
	newMetrics(&Server{}).registry.Describe(descriptions)
	close(descriptions)
	text := regexp.MustCompile(`fqName: "(reprise_[a-z_]+)".*variableLabels: \{([^}]*)\}`)
	there := make(map[string]string)
	for d := range descriptions {
		if m := text.FindStringSubmatch(d.String()); m != nil {
			there[m[1]] = strings.ReplaceAll(m[2], ",", ", ")
		}
	}
	if len(there) < 10 {
		t.Fatalf("only the metrics %v are found", there)
	}
	checkSameList(t, "metric", rows(t, "Metrics"), there)
	page, err := os.ReadFile(metricsPage)
	if err != nil {
		t.Fatal(err)
	}
	guide, err := os.ReadFile("../../docs/guides/monitoring.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range regexp.MustCompile(`reprise_[a-z_]+`).FindAllString(string(page)+string(guide), -1) {
		if _, ok := there[strings.TrimSuffix(name, "_bucket")]; !ok {
			t.Errorf("the manual names %s, which no node has", name)
		}
	}
}
