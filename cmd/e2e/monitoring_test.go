package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

const monitoringFolder = root + "/cmd/reprise/deploy/monitoring/"

// promtool returns a command of the program that $PROMTOOL names. Without the variable, it skips the
// test unless promtool is installed.
func promtool(t *testing.T, args ...string) *exec.Cmd {
	program := os.Getenv("PROMTOOL")
	if program == "" {
		var err error
		if program, err = exec.LookPath("promtool"); err != nil {
			t.Skip(err)
		}
	}
	return exec.Command(program, args...)
}

func TestAlertRules(t *testing.T) {
	processtest.Must(t, promtool(t, "test", "rules", monitoringFolder+"alerts_test.yml"), "")
}

// The dashboard's queries are valid PromQL. promtool checks them as recording rules.
func TestDashboardQueriesParse(t *testing.T) {
	data, err := os.ReadFile(monitoringFolder + "dashboard.json")
	if err != nil {
		t.Fatal(err)
	}
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	if err := json.Unmarshal(data, &dashboard); err != nil {
		t.Fatal(err)
	}
	rules := "groups:\n- name: dashboard\n  rules:\n"
	for p, panel := range dashboard.Panels {
		for q, target := range panel.Targets {
			rules += fmt.Sprintf("  - {record: panel%d_%d, expr: %q}\n", p+1, q, strings.ReplaceAll(target.Expr, "$__rate_interval", "1m"))
		}
	}
	processtest.Must(t, promtool(t, "check", "rules", "/dev/stdin"), rules)
}

func TestMetricsFollowConventions(t *testing.T) {
	lint, monitor := promtool(t, "check", "metrics"), processtest.FreeAddress(t)
	c := processtest.NewCluster(t, 1, processtest.Setup{Every: []string{"--monitor", monitor}})
	c.Command("topic", "create", "orders", "--config", "cleanup.policy=compact")
	c.Await("the metrics of the topic", func() error { return processtest.Probe(monitor, "/metrics", "\nreprise_partition_dirty_bytes") })
	r, err := http.Get("http://" + monitor + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	page, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	processtest.Must(t, lint, string(page))
}
