package conformance_test

import (
	"os"
	"testing"

	"github.com/reprise-mq/reprise/broker/embed"
)

// These scripts change the whole cluster, so one pass runs at a time.
func TestAlone(t *testing.T) {
	to := target{address: *kafkaOpen, isKafka: *kafkaOpen != ""}
	if !to.isKafka {
		t.Parallel()
		to.address = embed.Run(t, embed.Config{Nodes: 3, Node: keepLeaders}).Bootstrap()[0]
	}
	for _, s := range readScripts(t, "alone") {
		for _, p := range passes {
			t.Run(s.name()+"/"+p.String(), func(t *testing.T) { newRun(t, to, p).play(s) })
		}
		if to.isKafka && !t.Failed() {
			check(t, os.WriteFile(s.path, []byte(s.String()), 0o644))
		}
	}
}
