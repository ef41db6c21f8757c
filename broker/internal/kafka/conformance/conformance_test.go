// The tests of this folder send the scripts of testdata to real nodes, and compare the answers with
// those of Apache Kafka. README.md explains the scripts, and how to record Kafka's answers.
package conformance_test

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/embed"
	"github.com/reprise-mq/reprise/broker/env"
)

var (
	kafkaOpen = flag.String("kafka", "", "record testdata/open from the Kafka at this `address`")
	kafkaSASL = flag.String("kafka-sasl", "", "record testdata/sasl from the Kafka at this `address`")
)

const manual = "../../../../docs/reference/kafka-protocol.md"

func TestOpenCluster(t *testing.T) {
	t.Parallel()
	runScripts(t, "open", *kafkaOpen, embed.Config{Nodes: 3, AutoCreateTopics: true})
}

func TestClusterWithSASL(t *testing.T) {
	t.Parallel()
	runScripts(t, "sasl", *kafkaSASL, embed.Config{Nodes: 1, AutoCreateTopics: true, SuperUser: "admin", Password: password})
}

// runScripts runs all scripts of a folder at once, because they mostly wait. It records the answers
// if it has Kafka's address, and otherwise compares those of a new cluster.
func runScripts(t *testing.T, folder, kafka string, config embed.Config) {
	to := target{address: kafka, user: config.SuperUser, isKafka: kafka != ""}
	if !to.isKafka {
		config.Node = keepLeaders
		to.address = embed.Run(t, config).Bootstrap()[0]
	}
	var scripts sync.WaitGroup
	for _, s := range readScripts(t, folder) {
		scripts.Go(func() { t.Run(s.name(), func(t *testing.T) { runScript(t, s, to) }) })
	}
	scripts.Wait()
}

// keepLeaders lets leaders change only when a script asks for it, also on a busy machine.
func keepLeaders(_ int, c *broker.Config) {
	c.Tick, c.SpreadTicks, c.BalanceTicks, c.StallTicks = 100*env.Millisecond, 0, 600, 600
	c.Eager = false // the scripts are about the answers of production nodes
}

func runScript(t *testing.T, s *script, to target) {
	var runs sync.WaitGroup
	for _, p := range passes {
		runs.Go(func() { t.Run(p.String(), func(t *testing.T) { newRun(t, to, p).play(s) }) })
	}
	runs.Wait()
	if to.isKafka && !t.Failed() {
		check(t, os.WriteFile(s.path, []byte(s.String()), 0o644))
	}
}

func TestScriptsHaveEveryAdvertisedRequest(t *testing.T) {
	t.Parallel()
	sent := map[string]bool{}
	for _, s := range allSteps(t) {
		for _, p := range passes {
			if key, ok := requestKey(s.verb); ok && s.runsIn(p) && s.kafka[p] != closed {
				sent[fmt.Sprint(s.verb, s.version(key, p))] = true
			}
		}
	}
	r := newRun(t, target{address: embed.Run(t, embed.Config{Nodes: 1}).Bootstrap()[0]}, low)
	for _, served := range r.ask(kmsg.NewPtrApiVersionsRequest()).(*kmsg.ApiVersionsResponse).ApiKeys {
		key := kmsg.Key(served.ApiKey)
		if key == kmsg.Produce {
			served.MinVersion = max(served.MinVersion, 3) // as in Kafka, 0 to 2 are only advertised
		}
		for _, version := range []int16{served.MinVersion, served.MaxVersion} {
			if !sent[fmt.Sprint(key.Name(), version)] {
				t.Errorf("%s v%d is advertised, but no script sends it", key.Name(), version)
			}
		}
	}
}

func TestManualListsTheIntendedDifferences(t *testing.T) {
	intended := map[string]bool{}
	for _, s := range allSteps(t) {
		for _, d := range s.reprise {
			intended[d.subject] = true
		}
	}
	delete(intended, "")
	page, err := os.ReadFile(manual)
	check(t, err)
	_, section, _ := strings.Cut(string(page), "\n## Differences from Kafka\n")
	_, table, _ := strings.Cut(section, "---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	for row := range strings.Lines(table) {
		subject, _, _ := strings.Cut(strings.TrimPrefix(row, "| "), " |")
		if !intended[subject] {
			t.Errorf("the manual lists the difference %q, which no script shows", subject)
		}
		delete(intended, subject)
	}
	for _, subject := range slices.Sorted(maps.Keys(intended)) {
		t.Errorf("the difference %q needs a row in %s", subject, manual)
	}
}

func allSteps(t *testing.T) (steps []*step) {
	for _, s := range readScripts(t, "*") {
		steps = append(steps, s.steps...)
	}
	return steps
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
