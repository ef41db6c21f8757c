package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/internal/verify"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/story"
)

func TestVerifyKeepsTheFilesOfEarlierRuns(t *testing.T) {
	folder := t.TempDir()
	path := func(name string) string { return filepath.Join(folder, name) }
	// An interrupted run can leave a history without a page. Its number is taken for pages too.
	before := []string{"seed-7.history.jsonl.gz", "seed-7.html", "seed-7.earlier-1.history.jsonl.gz"}
	for _, name := range before {
		if err := os.WriteFile(path(name), []byte(name), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	var printed strings.Builder
	v := &verifier{verifyFlags: &verifyFlags{}, console: &console{text: &printed, line: newLiveLine(&printed)}}
	v.out = folder
	o := &verifyOutcome{Seed: 7}
	if err := v.save(o, &verify.Result{History: &histories.History{}}, &story.Story{}); err != nil {
		t.Fatal(err)
	}

	if o.History != path("seed-7.history.jsonl.gz") || o.Page != path("seed-7.html") {
		t.Errorf("the new files are %s and %s, want the usual names", o.History, o.Page)
	}
	requireInFile(t, o.Page, "<!doctype html>")
	requireInFile(t, path("seed-7.earlier-1.history.jsonl.gz"), "seed-7.earlier-1.history.jsonl.gz")
	for _, ending := range []string{".history.jsonl.gz", ".html"} {
		moved := path("seed-7.earlier-2" + ending)
		requireInFile(t, moved, "seed-7"+ending)
		if !strings.Contains(printed.String(), moved) {
			t.Errorf("the output does not name %s:\n%s", moved, &printed)
		}
	}
}

// A write is refused for six seconds, and no batch is ever repeated. The text and the JSON must both say so.
func TestVerifyTellsWhatAPassDoesNotShow(t *testing.T) {
	const later = histories.Time(6 * time.Second)
	h := &histories.History{}
	r := histories.NewRecorder(h.Append)
	p := r.NewProcess()
	r.Invoke(0, p, histories.Call{Op: histories.Produce, Topic: "t", Values: []histories.Value{7}})
	r.Note(1, histories.Note{Op: histories.LoadEnded})
	r.Ok(later, p, histories.Answer{})
	r.Invoke(later, p, histories.Call{Op: histories.Fetch, Topic: "t"})
	r.Ok(later, p, histories.Answer{Records: []histories.Record{{Value: 7}}, HighWatermark: 1})
	result := &verify.Result{
		History: h, Report: checker.Check(h, nil, checker.Options{}),
		Settings: map[string]string{"acks": "1", "min.insync.replicas": "\x1b[2J"},
		Refusals: []verify.Refusal{{Request: "Produce", Error: "NOT_ENOUGH_REPLICAS", Count: 30}},
	}
	for _, p := range result.Report.Promises {
		result.Promises = append(result.Promises, verify.Judgement{Promise: verify.Promise{Promise: p.Promise}, Standing: p.Standing})
	}

	o := &verifyOutcome{}
	o.judge(result, "the cluster", nil)
	line, err := json.Marshal(o)
	if err != nil || strings.Contains(o.Report, "\x1b") {
		t.Fatalf("%v, or a broker controls the terminal: %q", err, o.Report)
	}
	for text, wanted := range map[string][]string{
		strings.Join(strings.Fields(o.Report), " "): {
			"durable kept 1 occasion", "unique untested 0 occasions", "6s in t/0, from 0s on; this outage outlasted the load",
			"Produce: 30 NOT_ENOUGH_REPLICAS", "acks=1",
		},
		string(line): {
			`"state":"untested","occasions":0`, `"past_load":true`, `"broker_errors":[{"request":"Produce"`, `"acks":"1"`,
			`"warnings":["clients waited for a write`, `"unique: untested`,
		},
	} {
		for _, want := range wanted {
			if !strings.Contains(text, want) {
				t.Errorf("%s is not in\n%s", want, text)
			}
		}
	}
}
