package story_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/story"
)

// timed plays a step each second. A client's step is its letter, the operation, and + for a success, - for an
// error, ! for being fenced, or < for an operation that lasts until its letter and >. A dot is a pause.
func timed(script string) *histories.History {
	h := &histories.History{}
	r := histories.NewRecorder(h.Append)
	underWay := map[byte]histories.Process{}
	for i, step := range strings.Fields(script) {
		now := histories.Time(time.Duration(i) * time.Second)
		switch {
		case step == ".":
			continue
		case step == "stop":
			r.Note(now, histories.Note{Op: histories.LoadEnded})
			continue
		case step[1] == '>':
			r.Ok(now, underWay[step[0]], histories.Answer{})
			continue
		}
		p := r.NewProcess()
		r.Invoke(now, p, map[byte]histories.Call{
			'w': {Op: histories.Produce, Topic: "t", Values: []histories.Value{histories.Value(i)}},
			'r': {Op: histories.Fetch, Topic: "t"},
			'o': {Op: histories.Fetch, Topic: "other"},
			'c': {Op: histories.Commit, Group: "g", Offsets: []histories.GroupOffset{{Topic: "t"}}},
		}[step[1]])
		switch step[2] {
		case '+':
			r.Ok(now, p, histories.Answer{})
		case '-':
			r.Info(now, p, api.Code_NOT_LEADER)
		case '!':
			r.Info(now, p, api.Code_ILLEGAL_GENERATION)
		default:
			underWay[step[0]] = p
		}
	}
	return h
}

func TestLongestWaits(t *testing.T) {
	for _, c := range []struct{ name, script, want string }{
		{"a slow answer", "Aw< . A>", "for a write: 2s in t/0, from 0s on"},
		{"a pause is no wait", "Aw+ . . Aw+", "for a write: 0s in t/0, from 0s on"},
		{"others are served", "Aw< Bw+ Bw+ A>", "for a write: 1s in t/0, from 0s on"},
		{"retries", "Ar+ Ar- Ao+ Ar- Ar+", "for a read: 3s in t/0, from 1s on"},
		{"no end", "Ac- . . . . Ac-", "for a commit: 5s in the group g, from 0s on; clients gave up"},
		{"nobody tries", "Ac- . . . . . . . . . . . Ac+", "for a commit: 0s in the group g, from 0s on"},
		{"zombies", "Ac! . Ac!", "for a commit: 0s in the group g, from 0s on"},
		{"past the load", "Aw< . stop . . A>", "for a write: 5s in t/0, from 0s on; this outage outlasted the load"},
		{
			"a shorter one past the load", "Aw< . . . . . A> Aw< stop . . . A>",
			"for a write: 6s in t/0, from 0s on for a write: 5s in t/0, from 7s on; this outage outlasted the load",
		},
	} {
		got := fmt.Sprint(story.OfHistory(timed(c.script), &checker.Report{}).Waits)
		if got != "["+c.want+"]" {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestSummaryAndHeadlineOfAnAllowedLoss(t *testing.T) {
	var notes []histories.Note
	for _, p := range checker.Promises() {
		for _, name := range p.Anomalies {
			if p.Name == checker.PromiseDurable || p.Name == checker.PromiseOrdered || p.Name == checker.PromiseLinearizable {
				notes = append(notes, histories.Note{Op: histories.Allowed, Name: string(name)})
			}
		}
	}
	for _, kind := range []string{"one", "\x1b[2J"} {
		notes = append(notes, histories.Note{Op: histories.Occasion, Name: checker.PromiseUnique, Target: kind})
	}
	s := scripted("L1 w9 +1 c5 L2 w5", notes...)
	if !strings.HasPrefix(s.Headline, "Acknowledged records were lost (5)") {
		t.Errorf("the headline is %q", s.Headline)
	}
	text := strings.Join(strings.Fields(s.Summary()), " ")
	for _, want := range []string{"durable not promised", "unique kept 2 occasions", "\ufffd[2J: 1", "atomic untested 0"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in\n%s", want, s.Summary())
		}
	}
}
