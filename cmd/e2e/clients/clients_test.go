// Package clients runs released Kafka clients, and programs that are built on them, against three
// real nodes.
//
// Every client goes through the same scenario, by a small driver. A driver leaves the client's
// defaults alone, except that it starts at the earliest offset, asks for acknowledgements or
// idempotence, and picks a codec, so that all codecs are covered. Tests that need Python, Node.js or
// Java, or take minutes, run only by "make clients".
//
// Our client, franz-go and Kafka Streams also run a pipeline of transactions while real nodes are killed
// and frozen; see runPipeline. Every library meets all faults of the simulator; see TestLibrariesUnderFaults.
package clients

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

var installFolder = flag.String("installed", "", "the folder in which 'make clients' has installed the clients")

func TestMain(m *testing.M) {
	if name := os.Getenv(libraryVariable); name != "" {
		os.Exit(runLibrary(libraries[name], os.Args[1:]))
	}
	if name := os.Getenv(copierVariable); name != "" {
		runCopier(name, os.Args[1:])
	}
	if name := os.Getenv(relayVariable); name != "" {
		os.Exit(runRelay(name, mode(os.Args[1])))
	}
	os.Exit(processtest.Main(m))
}

// The scenarios mostly wait for the clients' timers, so all run at once, however few cores there are.
func TestKcatAndGoClients(t *testing.T) {
	t.Parallel()
	var all sync.WaitGroup
	all.Go(func() { t.Run("kcat", func(t *testing.T) { runScenario(t, kcat(t)) }) })
	for name := range libraries {
		all.Go(func() { t.Run(name, func(t *testing.T) { runScenario(t, libraryDriver(name)) }) })
	}
	all.Wait()
}

func TestConfluentKafkaPython(t *testing.T) {
	path := "PYTHONPATH=" + installed(t, "python")
	withEachGroupProtocol(t, func(t *testing.T, protocol string) {
		d := programDriver(path, "python3", "-u", "testdata/driver.py", protocol)
		d.idempotent = true
		runScenario(t, d)
	})
}

func TestKafkaJS(t *testing.T) {
	t.Parallel()
	runScenario(t, kafkaJS(t))
}

func kafkaJS(t *testing.T) driver {
	d := programDriver("NODE_PATH="+installed(t, "node_modules"), "node", "testdata/driver.js")
	d.idempotent, d.redialing = true, 45*time.Second
	return d
}

// withEachGroupProtocol runs a test with each value of group.protocol. "consumer" is KIP-848.
func withEachGroupProtocol(t *testing.T, test func(t *testing.T, protocol string)) {
	t.Parallel()
	for _, protocol := range []string{"classic", "consumer"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			test(t, protocol)
		})
	}
}

func onlyByMakeClients(t *testing.T) {
	t.Helper()
	if *installFolder == "" {
		t.Skip("'make clients' runs this test")
	}
}

// installed returns the path of a file that "make clients" has installed, or skips the test.
func installed(t *testing.T, name string) string {
	t.Helper()
	onlyByMakeClients(t)
	return filepath.Join(*installFolder, name)
}

// newCluster starts three nodes, and waits until they serve all versions, because clients ask for those only once.
func newCluster(t *testing.T, s processtest.Setup) *processtest.Cluster {
	t.Helper()
	c := processtest.NewCluster(t, 3, s)
	c.Await("the highest cluster level", func() error {
		if level := api.Level(c.Metadata().Level); level < api.HighestLevel {
			return fmt.Errorf("the level is %d", level)
		}
		return nil
	})
	return c
}

// check ends the test at the first error.
func check(t *testing.T, errs ...error) {
	t.Helper()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
}
