package oracle

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/partition"
)

// StateDifference lets the external tests call stateDifference.
func StateDifference(id api.GroupID, a, b []byte) string {
	return stateDifference(id, labelled{"here", a}, labelled{"there", b})
}

func TestOnlyTheDifferingFieldIsNamed(t *testing.T) {
	for level := range api.HighestLevel + 1 {
		got := StateDifference(1, partition.New(level, 4096).Save(), partition.New(level, 8192).Save())
		if got != "settings.SegmentBytes is 4096 here, and 8192 there" {
			t.Errorf("level %d: %s", level, got)
		}
	}
}

func TestBrokenRetentionRuleComesFirst(t *testing.T) {
	for want, settings := range map[string]rule{
		"retention.bytes keeps at least 200 bytes, but only 100": {unlimited, 200},
		"retention.ms keeps records for 60000 ms, but":           {60_000, unlimited},
	} {
		k := retained{bytes: 100}
		if got := k.tooEarly(retainedBatch{}, settings, env.Second, fastest); !strings.HasPrefix(got, want) || strings.Contains(got, "-1") {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
