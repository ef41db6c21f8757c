package checker_test

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

type explainer func(io.Writer, *histories.History, *checker.Report) error

func account(t *testing.T, explain explainer, h *histories.History) string {
	t.Helper()
	report := checker.Check(h, nil, checker.Options{Thresholds: checker.Recorded()})
	var text bytes.Buffer
	if err := explain(&text, h, &report); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

// Explain writes at most two screens, however much is wrong, and says how much it left out.
func TestAccountIsShort(t *testing.T) {
	const screens = 2 * 50
	r := newReading()
	r.produce(141)
	for topic := range 40 {
		name := fmt.Sprintf("topic-%02d", topic)
		r.do(r.producer, histories.Call{Op: histories.Produce, Topic: name, Values: []histories.Value{histories.Value(topic)}}, histories.Answer{})
		r.do(r.producer, histories.Call{Op: histories.Fetch, Topic: name}, histories.Answer{})
		for range 10 {
			r.recorder.Note(0, histories.Note{Op: histories.Leader, Topic: topicOfGroup, Term: api.Term(topic), Node: 1})
		}
	}
	for range 300 {
		r.fetched(100)
		r.fetched(0, 100, 7)
	}
	others := make([]histories.Value, 141)
	for i := range others {
		others[i] = histories.Value(1000 + i)
	}
	r.fetched(0, others...)
	text := account(t, checker.Explain, &r.h)
	if n := strings.Count(text, "\n"); n > screens {
		t.Errorf("%d lines", n)
	}
	for _, want := range []string{"lost-write in t/0 (1 of 141): ", "not shown: 138 lost-write, ", "40 stale-read", "lines left out", "before these"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not said", want)
		}
	}
	if t.Failed() {
		t.Log(text)
	}
	if all := account(t, checker.ExplainAll, &r.h); strings.Contains(all, "left out") || strings.Count(all, "\n") < 2*screens {
		t.Error("the whole account is short, too")
	}
}

// The timeline that the checker prints for a record begins with the node that led when the record
// was sent. Consecutive reads with the same result are collapsed to the first, a count and the
// last.
func TestBiography(t *testing.T) {
	r := newReading()
	for term := range api.Term(3) {
		r.recorder.Note(0, histories.Note{Op: histories.Leader, Topic: topicOfGroup, Term: term, Node: 1})
		r.fetched(0)
	}
	r.produce(1)
	for range 50 {
		r.fetched(0)
	}
	r.fetched(0, 100)
	got := strings.Join(checker.Biography(&r.h, checker.Key{Topic: topicOfGroup}, 0, 100), "\n")
	want := `       6     0.000000 s  node 1 leads t/0 in term 2
       9     0.000000 s  process 0 invoke: produce 100 (t/0)
      10     0.000000 s  process 0 ok: produce -> offset 0
      12     0.000000 s  process 4 ok: fetch -> nothing
          ... 48 more like this, then
     110     0.000000 s  process 53 ok: fetch -> nothing
     112     0.000000 s  process 54 ok: fetch -> offset 0`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// Consecutive numbers are written as a range, other numbers one by one. A long list is cut off.
func TestLists(t *testing.T) {
	r := newReading()
	r.sends(0, 6143, 6145, 6148)
	r.sends(3, 1, 2, 3, 7)
	r.sends(7, 10, 20, 30, 40, 50, 60, 70, 80)
	text := strings.Join(checker.Biography(&r.h, checker.Key{Topic: topicOfGroup}, -1, 6143), "\n")
	text += strings.Join(checker.Biography(&r.h, checker.Key{Topic: topicOfGroup}, -1, 1), "\n")
	text += strings.Join(checker.Biography(&r.h, checker.Key{Topic: topicOfGroup}, -1, 10), "\n")
	for _, want := range []string{"produce 6143, 6145, 6148 (t/0)", "produce 1..3 (3), 7 (t/0)", "produce 10, 20, 30, 40, 50 and 3 more (t/0)"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in\n%s", want, text)
		}
	}
}
