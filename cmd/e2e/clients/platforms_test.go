package clients

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var (
	platformSeeds = flag.Int("platform-seeds", 10, "how many seeds the Flink and Debezium examples have to pass")
	platformJobs  = flag.Int("platform-jobs", 1, "how many seeds of the Flink and Debezium examples run at the same time")
)

func TestFlinkExample(t *testing.T) {
	testPlatform(t, "flink", "FlinkBilling AT_LEAST_ONCE", "FlinkBilling EXACTLY_ONCE", "--file=flink/billing.yaml")
}

func TestDebeziumExample(t *testing.T) {
	onlyByMakeClients(t)
	testPlatform(t, "debezium", "OrdersConnect disabled", "OrdersConnect enabled",
		"--file=debezium/orders.yaml", "--service=db="+startPostgres(t))
}

// testPlatform tests a program of docs/examples under the rule "once", without and with its exactly-once support.
func testPlatform(t *testing.T, folder, atLeastOnce, exactlyOnce string, flags ...string) {
	libraries, err := os.ReadFile(installed(t, folder+"-classpath"))
	check(t, err)
	t.Setenv("CLASSPATH", string(libraries)+":"+buildJar(t, folder, string(libraries)))
	flags = append(flags, fmt.Sprint("--jobs=", *platformJobs))

	// Most CPU time goes into starting JVMs, so a first run archives its classes for the others.
	archive := filepath.Join(t.TempDir(), "classes.jsa")
	t.Setenv("JDK_JAVA_OPTIONS", fmt.Sprintf("-XX:ArchiveClassesAtExit=%q", archive))
	runExample(t, exactlyOnce, 1, slices.Concat(flags, []string{"--faults=none", "--fault-time=1s", "--stop-time=90s"}))
	t.Setenv("JDK_JAVA_OPTIONS", fmt.Sprintf("-XX:SharedArchiveFile=%q", archive))

	t.Run("at-least-once", func(t *testing.T) {
		outcomes := runExample(t, atLeastOnce, seedsToFind, flags)
		if !slices.ContainsFunc(outcomes, func(o exampleOutcome) bool { return strings.HasPrefix(o.Report, "fail: double-result") }) {
			t.Errorf("no seed failed with double-result: %+v", outcomes)
		}
	})
	t.Run("exactly-once", func(t *testing.T) {
		outcomes := runExample(t, exactlyOnce, *platformSeeds, slices.Concat(flags, []string{"--keep-going"}))
		requirePasses(t, outcomes, *platformSeeds)
	})
}
