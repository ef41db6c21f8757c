package page

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/saved"
	"github.com/reprise-mq/reprise/sim/story"
)

// The folder of package story has saved runs that failed. For every failure in them, story.Tell must
// list events that led to it, and the HTML page must show these events. The same holds for the runs
// in testdata, which earlier builds have saved without the fields of findings and events.
func TestSavedFailures(t *testing.T) {
	for _, folder := range []string{"testdata", filepath.Join("..", "story", "testdata")} {
		files, err := filepath.Glob(filepath.Join(folder, "*"+saved.Suffix))
		if err != nil || len(files) == 0 {
			t.Fatalf("%s has no runs: %v", folder, err)
		}
		for _, file := range files {
			p, r := readRun(t, file)
			for _, f := range r.Findings() {
				t.Run(filepath.Base(file)+"/"+f.Name, func(t *testing.T) { checkPage(t, p, only(r, f), f.Name) })
			}
		}
	}
}

// A run of an earlier build keeps the name of its failure, its faults and the path of its record.
func TestEarlierStories(t *testing.T) {
	for name, parts := range map[string][]string{
		"duplicate":  {"Faults that are needed:", "n1: crash", "c1 sends record c1.49 again to n2", "n2 acknowledges record c1.49"},
		"two-owners": {"m2 begins to read log/3", "as a consequence: at 5003 ms panic"},
		"stuck":      {"2 nodes: new-address", "everything heals"},
	} {
		var text strings.Builder
		if err := story.Tell(readRun(t, filepath.Join("testdata", name+saved.Suffix))).Write(&text); err != nil {
			t.Fatal(err)
		}
		for _, part := range append(parts, "fail: "+name) {
			if !strings.Contains(text.String(), part) {
				t.Errorf("%q is missing:\n%s", part, text.String())
			}
		}
	}
}

// only returns a copy of r in which f is the only finding.
func only(r *sim.Result, f sim.Finding) *sim.Result {
	c := *r
	if c.Report.Anomalies = nil; f.Anomaly != nil {
		c.Violation, c.Report.Anomalies = nil, []checker.Anomaly{*f.Anomaly}
	}
	return &c
}

func checkPage(t *testing.T, p *plan.Plan, r *sim.Result, name string) {
	s := story.Tell(p, r)
	if s.Name != name || s.Headline == "" || s.Detail == "" || s.LookAt == "" || len(s.Lines) == 0 {
		t.Fatalf("the story says too little: %+v", s)
	}
	_, d := writePage(t, Page{Story: s, Plan: p, Recording: r.Recording, History: r.History, Report: &r.Report})
	if len(d.Events.After) == 0 || s.Partition != "" && len(d.States.Role) == 0 || len(d.Story.Lines) != len(s.Lines) {
		t.Errorf("%d events, %d states, %d lines of %d", len(d.Events.After), len(d.States.Role), len(d.Story.Lines), len(s.Lines))
	}
	for _, l := range slices.Concat(d.Story.Faults, d.Story.Lines) {
		if l.Event < 0 || l.Event >= len(d.Events.After) || l.Text == "" {
			t.Errorf("a line leads to event %d of %d: %q", l.Event, len(d.Events.After), l.Text)
		} else if d.Events.Kind[l.Event] == kinds[recording.Sent] && d.Events.Peer[l.Event] == 0 {
			t.Errorf("a line leads to a message to nobody: %q", l.Text)
		}
	}
}

func readRun(t *testing.T, file string) (*plan.Plan, *sim.Result) {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	p, r, err := saved.Read(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	return p, r
}
