package story_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/story"
)

// recordRun runs the first seconds of three nodes without faults. The result includes a recording.
func recordRun(t *testing.T) (*plan.Plan, *sim.Result) {
	t.Helper()
	p, err := plan.GenerateWorkload("log", 1)
	if err != nil {
		t.Fatal(err)
	}
	p.Nodes, p.Replicas, p.Faults, p.Blackout = 3, 3, nil, false
	p.Safety, p.Operations, p.Small = 5_000, p.Operations[:min(len(p.Operations), 300)], true
	r := sim.Run(p, sim.Options{Record: true})
	if r.Verdict != checker.Pass {
		t.Fatalf("%s: %+v", r.Verdict, r.Violation)
	}
	return p, r
}

// firstAck returns the index of the first event that acknowledges a produce.
func firstAck(r *sim.Result) int {
	return slices.IndexFunc(r.Recording.Events, func(e recording.Event) bool { return e.Responds(recording.Produce) && e.Succeeds() })
}

// If a failure is about a record, the story tells how the record went from the client to the disks
// and back.
func TestPathOfARecord(t *testing.T) {
	p, r := recordRun(t)
	if s := story.Tell(p, r); s.Name != "" || !strings.HasPrefix(s.Headline, "Nothing went wrong") {
		t.Errorf("%+v", s)
	}
	// Pretend that the first record was acknowledged too early.
	i := firstAck(r)
	ack := &r.Recording.Events[i]
	r.Verdict, r.Recording.Found = checker.Fail, i+1
	r.Violation = oracle.About(oracle.Syncs).On(env.Endpoint(ack.Host)).Violation(oracle.AckNotDurable, ack.At, "too early")
	part := &ack.Parts[0]
	r.Concerned = &sim.Concerned{
		Key:    checker.Key{Topic: p.Workload.Topic, Partition: recording.NumberOf(part.Partition)},
		Offset: part.Offset, Value: part.Values[0],
	}
	s := story.Tell(p, r)
	var text strings.Builder
	if err := s.Write(&text); err != nil {
		t.Fatal(err)
	}
	record := "record " + recording.RecordName(part.Values[0])
	for _, want := range []string{"sends " + record, "writes " + record, "has synced " + record, "acknowledges " + record, "fail: ack-not-durable\n"} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("the story does not say %q:\n%s", want, text.String())
		}
	}
	if lines := strings.Count(text.String(), "\n"); len(s.Lines) > story.MaxLines || lines > 36 {
		t.Errorf("%d lines", lines)
	}
}

// In a recording, each message is sent before it arrives, and no replica has synced more than it
// has written. The recording does not change the run.
func TestRecording(t *testing.T) {
	p, r := recordRun(t)
	if plain := sim.Run(p, sim.Options{}); r.Trace != plain.Trace {
		t.Errorf("the trace is %s with a recording, and %s without", r.Trace, plain.Trace)
	}
	sent, states := make(map[uint64]bool), 0
	for i := range r.Recording.Events {
		e := &r.Recording.Events[i]
		switch e.Kind {
		case recording.Sent:
			sent[e.Message] = true
		case recording.Arrived:
			if !sent[e.Message] {
				t.Fatalf("message %d arrives, and was not sent", e.Message)
			}
		case recording.Changed:
			states++
			if s := e.State; s.Synced > s.Written || s.Applied > s.Committed {
				t.Errorf("%s: %+v", e.Host, s)
			}
		case recording.Asked, recording.Told:
			if e.Host == "" {
				t.Errorf("nobody has %s %d", e.Kind, e.Index)
			}
		}
	}
	if len(sent) == 0 || states == 0 || r.Recording.Partition(api.MetaGroup) != "meta" {
		t.Errorf("%d messages, %d states", len(sent), states)
	}
}

// The cluster was not ready yet when this event happened. So its time is printed with a minus sign,
// even if it is less than a millisecond.
func TestTimeBeforeReady(t *testing.T) {
	var text strings.Builder
	s := story.Story{Lines: []story.Line{{Micros: -500, Text: "n1 starts"}}}
	if err := s.Write(&text); err != nil || !strings.Contains(text.String(), " -0.5 ms  n1 starts") {
		t.Errorf("%v: %s", err, text.String())
	}
}

func TestRecordNames(t *testing.T) {
	for value, want := range map[histories.Value]string{7: "7", 5<<40 | 30<<8: "c5.30", 5<<40 | 30<<8 | 2: "c5.30+2", -1: "-1"} {
		if got := recording.RecordName(value); got != want {
			t.Errorf("%d is %q, want %q", value, got, want)
		}
	}
}

// The test pretends that an oracle found a violation at the first acknowledgement. The story must
// end with that event, and show the recorded call stack.
func TestFailingEvent(t *testing.T) {
	p, r := recordRun(t)
	i := firstAck(r)
	ack := &r.Recording.Events[i]
	about := oracle.About().In(r.Recording.Events[slices.IndexFunc(r.Recording.Events, func(e recording.Event) bool {
		return e.State != nil && r.Recording.Partition(e.State.Group) == ack.Parts[0].Partition
	})].State.Group)
	r.Verdict, r.Violation = checker.Fail, about.Violation(oracle.AckNotDurable, ack.At, "too early")
	r.Recording.Found, r.Recording.Code = i+1, []string{"broker.(*Node).Flush (broker/node.go:9)"}
	s := story.Tell(p, r)
	last := s.Lines[len(s.Lines)-1]
	if last.Event != i || !last.Wrong || !strings.Contains(last.Text, "acknowledge") || !slices.Equal(s.Code, r.Recording.Code) {
		t.Errorf("the story of event %d ends with %+v, and names the code %q", i, last, s.Code)
	}
	// For a panic, the story takes the call stack from the panic's message instead.
	r.Violation.Name, r.Violation.Message = "panic", "n1: index out of range\ngoroutine 1 [running]:\n"+
		"github.com/reprise-mq/reprise/broker/files.(*Files).Loaded(...)\n\t/src/broker/files/files.go:70\n"+
		"github.com/reprise-mq/reprise/broker/replica.(*Replica).Step(0xc0, {0x1, 0x2})\n\t/src/broker/replica/step.go:42 +0x1d\n"
	want := []string{"replica.(*Replica).Step (broker/replica/step.go:42)"}
	if s := story.Tell(p, r); s.Detail != "n1: index out of range" || !slices.Equal(s.Code, want) {
		t.Errorf("%q, %q", s.Detail, s.Code)
	}
}

// The test marks a run as stuck, and drops the messages from n1 to n2 in the second half of its
// recording. The story must say from when on these messages are lost.
func TestSilence(t *testing.T) {
	p, r := recordRun(t)
	end := r.Recording.Events[len(r.Recording.Events)-1].At
	r.Verdict, r.Violation = checker.Fail, &oracle.Violation{Name: "stuck", Message: "something is missing", At: end}
	sent := make(map[uint64]bool)
	var silent []recording.Event
	for _, e := range r.Recording.Events {
		sent[e.Message] = sent[e.Message] || e.Kind == recording.Sent && e.Host == "n1" && e.Peer == "n2" && e.At > end/2
		if e.Kind != recording.Arrived || !sent[e.Message] {
			silent = append(silent, e)
		}
	}
	tells := func() bool {
		return slices.ContainsFunc(story.Tell(p, r).Lines, func(l story.Line) bool {
			return strings.HasPrefix(l.Text, "from here on nothing that n1 sends to n2 arrives: ")
		})
	}
	if tells() {
		t.Error("a silence is told, though all messages arrive")
	}
	if r.Recording.Events = silent; !tells() {
		t.Errorf("the silence is not told: %+v", story.Tell(p, r).Lines)
	}
}

func TestStoryShowsTheRecoveryOfPartitions(t *testing.T) {
	p := plan.New(1)
	p.Nodes, p.LostPartitions, p.Safety, p.Operations = plan.LostPartitionsNodes, true, 1_000, nil
	r := sim.Run(p, sim.Options{Record: true})
	r.Verdict, r.Violation = checker.Fail, oracle.About().Violation("not-recovered", env.Time(r.VirtualMillis)*env.Millisecond, "a record is missing")
	lines := story.Tell(p, r).Lines
	for _, want := range []string{"are lost", "begins to recover", "the lost nodes return"} {
		if !slices.ContainsFunc(lines, func(l story.Line) bool { return strings.Contains(l.Text, want) }) {
			t.Errorf("the story does not say %q: %+v", want, lines)
		}
	}
}
