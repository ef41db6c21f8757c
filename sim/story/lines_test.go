package story

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// step tells a recorder of something that happens.
type step func(*recording.Recorder)

func noted(host env.Endpoint, name, text string) step {
	return func(r *recording.Recorder) { r.NoteAs(name, host, text) }
}

func traced(host env.Endpoint, e trace.Event) step {
	return func(r *recording.Recorder) { r.Traced(host, e) }
}

func struck(target string, kind plan.Kind) step {
	return func(r *recording.Recorder) { r.Struck(target, &plan.Fault{Kind: kind}, string(kind)) }
}

// asked is a client's request to n1, and the response.
func asked(client env.Endpoint, q *api.Request, a *api.Response) step {
	return func(r *recording.Recorder) {
		r.Sent(client, "n1", &api.Message{Body: &api.Message_Request{Request: q}}, 1)
		r.Sent("n1", client, &api.Message{Body: &api.Message_Response{Response: a}}, 2)
	}
}

// stuckStory returns the printed Story of a run that has the given steps, 100 ms apart, and then
// fails with testbed.Stuck. Group 3 is log/2, and node 3 is n2.
func stuckStory(t *testing.T, about oracle.Subject, steps []step) string {
	t.Helper()
	var now env.Time
	recorder := recording.New(func() env.Time { return now }, testbed.NewCodecs(), func(api.TopicID) string { return "" })
	recorder.Identified("n2", 3)
	for _, s := range steps {
		now += 100 * env.Millisecond
		s(recorder)
	}
	r := &sim.Result{History: &histories.History{}, Recording: recorder.End(0, map[api.GroupID]string{3: "log/2"})}
	r.Violation = about.Violation(testbed.Stuck, 5*env.Second, "%snext", strings.Repeat("word ", 20))
	var text strings.Builder
	if err := Tell(&plan.Plan{Faults: make([]plan.Fault, 1)}, r).Write(&text); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

func TestLines(t *testing.T) {
	op := disk.Operation{Kind: disk.Write, Name: "address", Data: make([]byte, 41)}
	write, synced := func(r *recording.Recorder) { r.Called("n1", op) }, func(r *recording.Recorder) { r.Durable("n1", op) }
	crash, done := noted("n1", recording.LosesPower, "loses power"), &api.Response{}
	move := api.NewRequest(&api.MoveReplicaRequest{Topic: &api.TopicRef{Name: "log"}, Partition: 2, From: 1, To: 3})
	joined := &api.Response{Body: &api.Response_Membership{Membership: &api.MembershipResponse{Member: 4}}}
	node, group := oracle.About().On("n1:9092"), oracle.About().In(3)
	for _, c := range []struct {
		about       oracle.Subject
		steps       []step
		want, never string
	}{
		{node, []step{crash}, "word\nnext", "word next"},
		{group, nil, "Here group 3 is log/2.", "What led there"},
		{node, []step{write, crash}, "not synced when it next loses power", "calls write"},
		{node, []step{write, synced, crash}, "n1 loses power", "its file"},
		{node, []step{noted("n1", "flip", "byte 1"), noted("n1", "flip", "byte 2")}, "byte 2 (and 1 more like it)", "byte 1"},
		{node, []step{traced("n1", trace.Event{Name: testbed.NodeStopped, Detail: "why"})}, "n1 stops with an error: why", testbed.NodeStopped},
		{oracle.Subject{User: "user2"}, []step{asked("admin", api.NewRequest(&api.DeleteUserRequest{Name: "user2"}), done)}, "(name user2) -> done", "sends"},
		{group, []step{crash, asked("admin", move, done)}, "where node 3 is n2 -> done", "loses power"},
		{group, append([]step{struck("log/2", plan.Move)}, slices.Repeat([]step{struck("n9", plan.Ring)}, 9)...), "log/2: move", "needed"},
		{
			oracle.About(oracle.Consumers), []step{asked("m1", api.NewRequest(&api.JoinGroupRequest{SessionMs: 50}), joined), crash},
			"until 150.0 ms; it sends no more heartbeats", "in vain",
		},
		{oracle.About(oracle.Commits, oracle.Waiting), nil, "An entry of a raft log was never committed", "did not recover"},
		{oracle.About(oracle.Retention, oracle.Waiting), nil, "Retention did not delete", "did not recover"},
	} {
		if text := stuckStory(t, c.about, c.steps); !strings.Contains(text, c.want) || strings.Contains(text, c.never) {
			t.Errorf("want %q, and never %q:\n%s", c.want, c.never, text)
		}
	}
}

// Every case belongs to a known name, and no earlier case hides it.
func TestCases(t *testing.T) {
	for _, c := range Cases {
		if _, known := Inside[string(c.Name)]; !known || meaningOf(c.Name, []oracle.Aspect{c.Aspect}) != c.Meaning {
			t.Errorf("%s with the aspect %s is unknown, or listed twice", c.Name, c.Aspect)
		}
	}
}
