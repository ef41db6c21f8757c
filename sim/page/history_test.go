package page

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/story"
)

// pageOfHistory returns the data of the page of one of the checker's histories.
func pageOfHistory(t *testing.T, name string) *data {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "checker", "testdata", name+".jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	h, err := histories.Read(bytes.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	report := checker.Check(h, nil, checker.Options{})
	_, d := writePage(t, Page{History: h, Report: &report})
	return d
}

// The page marks the culprit, and its lines have the details that show what is wrong.
func TestCulprits(t *testing.T) {
	for name, parts := range map[string][]string{
		"final-read-lacks-record":  {"is at offset 1", "> process 3 reads log/0 from offset 0, and gets offsets 0, 2: record 1099511628032 at offset 1 is missing"},
		"producer-out-of-order":    {"> process 1 ", "sequence"},
		"producer-fenced-too-late": {"epoch 1", "> process 0 ", "epoch 0"},
		"group-zombie-commit":      {"begins to read", "begins to read", "> member ", "commit"},
		"batch-torn":               {"produce", "> process 2 reads"},
	} {
		var text strings.Builder
		for _, l := range pageOfHistory(t, name).Story.Lines {
			if l.Wrong {
				text.WriteString("> ")
			}
			text.WriteString(l.Text + "\n")
		}
		rest, found := text.String(), false
		for _, part := range parts {
			if _, rest, found = strings.Cut(rest, part); !found {
				t.Errorf("%s: %q is missing, or comes too early:\n%s", name, part, text.String())
				break
			}
		}
	}
}

// The records after a gap in a fetch are drawn at their own offsets.
func TestGapInFetch(t *testing.T) {
	d := pageOfHistory(t, "final-read-lacks-record")
	fetch, first := d.Story.Lines[1].Event, 0
	for _, n := range d.Events.Parts[:fetch] {
		first += n
	}
	if got := d.Parts.Offset[first:][:d.Events.Parts[fetch]]; !slices.Equal(got, []int64{0, 2}) {
		t.Errorf("the parts of the fetch begin at %v", got)
	}
}

// The checker's message names a record and a client as the diagram does.
func TestOneName(t *testing.T) {
	p, r := readRun(t, filepath.Join("..", "story", "testdata", "read-without-quorum.run.gz"))
	_, run := writePage(t, Page{Story: story.Tell(p, r), Recording: r.Recording, History: r.History, Report: &r.Report})
	for client, d := range map[string]*data{"c4": run, "process 0": pageOfHistory(t, "final-read-lacks-record")} {
		want := "(" + client + ": produce " + d.Story.Record
		if !strings.Contains(d.Story.Detail, want) || !strings.Contains(d.Findings[0].Message, want) {
			t.Errorf("%q is not in both %q and %q", want, d.Story.Detail, d.Findings[0].Message)
		}
		if !slices.Contains(d.Records, d.Story.Record) || !slices.Contains(d.Events.Host, slices.Index(d.Texts, client)) {
			t.Errorf("the diagram lacks %s or its record %s", client, d.Story.Record)
		}
	}
}
