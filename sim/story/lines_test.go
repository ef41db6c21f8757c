package story

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
)

type script = []recording.Event

func did(host string, kind recording.Kind, text string) script {
	return script{{Host: host, Kind: kind, Text: text}}
}

func noted(host, text string) script { return did(host, recording.Noted, text) }

func asked(client, request, response string) script {
	return script{
		{Kind: recording.Sent, Host: client, Peer: "n1", Message: 1, Text: request},
		{Kind: recording.Sent, Host: "n1", Peer: client, Message: 2, Answers: 1, Text: response},
	}
}

// stuckStory returns the printed Story of a run that has the given events, 100 ms apart, and then
// fails with testbed.Stuck.
func stuckStory(t *testing.T, message string, events script) string {
	t.Helper()
	for i := range events {
		events[i].At = env.Time(i+1) * 100 * env.Millisecond
	}
	r := &sim.Result{History: &histories.History{}}
	r.Recording = &recording.Recording{Events: events, Names: map[api.GroupID]string{3: "log/2"}}
	r.Violation = &oracle.Violation{Name: testbed.Stuck, Message: message, At: 5 * env.Second}
	var text strings.Builder
	if err := Tell(&plan.Plan{Faults: make([]plan.Fault, 1)}, r).Write(&text); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

func TestLines(t *testing.T) {
	write, synced := did("n1", recording.Wrote, "write address, 41 bytes at 0"), did("n1", recording.Synced, "address, 41 bytes at 0")
	crash := noted("n1", "loses power: 41 bytes of 1 writes lost, 0 torn, 0 names")
	for _, c := range []struct {
		message     string
		events      script
		want, never string
	}{
		{"epoch 4294967296000", crash, "epoch 4294967296000", "0 names"},
		{"n1", slices.Concat(write, crash), "not synced when it next loses power", "calls write"},
		{"n1", slices.Concat(write, synced, crash), "41 bytes of unsynced data", "address"},
		{"n1", slices.Concat(noted("n1", "bit-flip at byte 1"), noted("n1", "bit-flip at byte 2")), "byte 2 (and 1 more like it)", "byte 1"},
		{strings.Repeat("word ", 20) + "next", crash, "word\nnext", "word next"},
		{"n1", noted("n1", testbed.NodeStopped+": why"), "n1 stops with an error: why", testbed.NodeStopped},
		{"the level of group 3", script{{Host: "n2", Kind: recording.Wrote, Parts: []recording.Part{
			{Partition: "log/2", Text: recording.RaisesLevel},
		}}}, "n2 writes " + recording.RaisesLevel, "its disk"},
		{"user2", asked("admin", "delete user (name user2)", "delete user: done"), "delete user (name user2) -> done", "sends"},
		{"group 3", slices.Concat(
			noted("n2", "node serves: node 3 of cluster a"), crash,
			asked("admin", "move replica (name log, partition 2, from 1, to 3)", "move replica: done"),
		), "to n2) -> done", "loses power"},
		{"group 3", slices.Concat(noted("log/2", "fault: move"), slices.Repeat(noted("n9", "fault: ring, strength 5"), 9)), "log/2: move", "strength"},
		{"the consumer group", slices.Concat(asked("m1", "join group (session ms 50)", "join group: done (member 4)"), crash), "until 250.0 ms; it sends no more heartbeats", "in vain"},
	} {
		if text := stuckStory(t, c.message, c.events); !strings.Contains(text, c.want) || strings.Contains(text, c.never) {
			t.Errorf("want %q, and never %q:\n%s", c.want, c.never, text)
		}
	}
}
