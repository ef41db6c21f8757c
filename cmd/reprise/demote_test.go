package main

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/embed"
)

func TestClusterDemote(t *testing.T) {
	c := embed.Run(t, embed.Config{Nodes: 3})
	line := func(command string) []string {
		return append(strings.Fields(command), "--bootstrap", c.Node(1).Address())
	}
	awaitStatus(t, 0, line("cluster status --exit-code --json"), `"voters_that_answer": 3`)
	for _, step := range []struct {
		command string
		code    int
		text    string
	}{
		{"topic create single --partitions 1 --replicas 1", 0, ""},
		{"topic create orders --partitions 3", 0, ""},
		{"cluster demote", 2, "needs --node"},
		{"cluster demote --node 9", 1, "there is no node 9"},
		{"cluster demote --node 1", 0, "only demoted nodes can lead single/0\n"},
		{"cluster status", 0, "node 1 is demoted"},
		{"cluster status --json", 0, `"demoted": true`},
		{"cluster elect --topic orders --partition 0 --node 1", 1, "node 1 is demoted"},
		{"cluster demote --node 1 --undo", 0, ""},
		{"cluster elect --topic orders --partition 0 --node 1", 0, ""},
	} {
		if got := call(t.Context(), strings.NewReader(""), line(step.command)...); got.code != step.code || !strings.Contains(got.stdout+got.says, step.text) {
			t.Fatalf("%+v: %+v", step, got)
		}
	}
}
