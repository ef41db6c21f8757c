package main

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/embed"
)

func TestCompactedTopicKeepsItsPartitions(t *testing.T) {
	node := embed.Run(t, embed.Config{Nodes: 1})
	for _, step := range []struct{ args, refusal string }{
		{"topic create t", ""},
		{"topic config t --set cleanup.policy=compact", ""},
		{"topic add-partitions t --partitions 2", ""},
		{"produce --topic t --key k v", ""},
		{"topic add-partitions t --partitions 3", "--force"},
		{"topic add-partitions t --partitions 3 --force", ""},
	} {
		got := call(t.Context(), nil, append(strings.Fields(step.args), "--bootstrap", node.Bootstrap()[0])...)
		if (got.code == 0) != (step.refusal == "") || !strings.Contains(got.says, step.refusal) {
			t.Fatalf("%s: %+v", step.args, got)
		}
	}
}
