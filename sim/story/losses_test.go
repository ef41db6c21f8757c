package story_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/story"
)

// scripted tells the story of a script with a step each millisecond. L1: node 1 is noted as the leader. +1, -1: a
// fault on it begins, ends. w3: three records are acknowledged. c3: they are cut off.
func scripted(script string, notes ...histories.Note) *story.Story {
	h := &histories.History{}
	r := histories.NewRecorder(h.Append)
	for _, n := range notes {
		r.Note(0, n)
	}
	var log []histories.Record
	var now histories.Time
	var value histories.Value
	do := func(c histories.Call, a histories.Answer) {
		p := r.NewProcess()
		r.Invoke(now, p, c)
		r.Ok(now, p, a)
	}
	for step := range strings.FieldsSeq(script) {
		now += 1e6
		switch n := int(step[1] - '0'); step[0] {
		case 'L':
			r.Note(now, histories.Note{Op: histories.Leader, Topic: "t", Node: api.NodeID(n)})
		case '+', '-':
			phase := map[byte]histories.Phase{'+': histories.Begin, '-': histories.End}[step[0]]
			r.Note(now, histories.Note{Op: histories.Fault, Name: "kill\x1b", Target: fmt.Sprint("node ", n), Phase: phase})
		case 'c':
			log = log[:len(log)-n]
		case 'w':
			for range n {
				value++
				do(histories.Call{Op: histories.Produce, Topic: "t", Values: []histories.Value{value}}, histories.Answer{Offset: api.Offset(len(log))})
				log = append(log, histories.Record{Offset: api.Offset(len(log)), Value: value})
			}
		}
	}
	end := api.Offset(len(log))
	do(histories.Call{Op: histories.Fetch, Topic: "t", Final: true}, histories.Answer{Records: log, HighWatermark: end})
	do(histories.Call{Op: histories.Fetch, Topic: "t", Final: true, Offset: end}, histories.Answer{HighWatermark: end})
	return story.OfHistory(h, new(checker.Check(h, nil, checker.Options{})))
}

// Each loss is written as its count, its leader, and the step at which its fault began, or 0.
func TestLosses(t *testing.T) {
	for _, c := range []struct{ name, script, want string }{
		{"the next fault on the leader", "L1 +1 -1 +2 w9 +1 c8 L2 w4", "[8 node 1 6]"},
		{"a deposed leader goes on", "L1 +1 w2 L2 w3 c5 w9 -1 +2", "[5 node 1 2]"},
		{"two faults at the same offsets", "L1 w4 +1 c4 L2 -1 w5 +2 c3 L1 w9", "[4 node 1 3][3 node 2 8]"},
		{"a fault after the loss", "L1 w1 c1 w2 +1", "[1 node 1 0]"},
		{"a fault on a former leader", "L1 w2 c2 L2 +1 w2", "[2 node 1 0]"},
		{"a leader that may be noted late", "L1 +1 w2 L2 +2 c2 L3 w2", "[2  0]"},
		{"no leader", "w2 +1 c2 w2", "[2  0]"},
	} {
		got := ""
		for _, l := range scripted(c.script, histories.Note{Op: histories.Allowed, Name: "lost-write"}).Losses {
			got += fmt.Sprintf("[%d %s %d]", len(l.Values), l.Leader, cmp.Or(l.Fault, &story.Strike{}).At/1e6)
		}
		if got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestStoryOfHistory(t *testing.T) {
	s := scripted("L1 w9 +1 c5 L2 w5", histories.Note{Op: histories.Allowed, Name: "inconsistent-offsets"})
	s.Cause = "acks=1"
	var text strings.Builder
	if err := s.Write(&text); err != nil {
		t.Fatal(err)
	}
	rest, found := strings.Join(strings.Fields(text.String()), " "), false
	for _, part := range []string{
		"fail: lost-write", "record 5 is at offset 4", "fault begins: kill\ufffd on node 1", "node 2 is known to lead", "> 6.0 ms",
		"on node 1 at 3.0 ms: 5 in t/0, offsets 4 to 8, values 5 to 9, acknowledged by node 1",
		"Allowed anomalies: 5 inconsistent-offsets", "Usual cause: acks=1",
	} {
		if _, rest, found = strings.Cut(rest, part); !found {
			t.Fatalf("%q is missing, or comes too early:\n%s", part, &text)
		}
	}
}
