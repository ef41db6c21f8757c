package page

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/planted"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/saved"
	"github.com/reprise-mq/reprise/sim/story"
)

var cut = flag.Bool("cut", false, "replace the runs under testdata that are too large by excerpts")

// maxRunBytes limits the size of a run under testdata.
const maxRunBytes = 300 << 10

// testdata holds saved runs that failed. For every failure in them, story.Tell must list events
// that led to it, and the HTML page must show these events. The runs must also cover every
// planted.Bug: some run must fail with one of its Verdicts. 'killsheet --shrink 30s --keep FOLDER'
// makes such runs; name each file after its failure.
func TestEveryFailure(t *testing.T) {
	files, err := filepath.Glob(filepath.Join("testdata", "*"+saved.Suffix))
	if err != nil {
		t.Fatal(err)
	}
	shown := make(map[string]bool)
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), saved.Suffix)
		p, r := readRun(t, file)
		for _, f := range r.Findings() {
			if f.Name == name || !shown[f.Name] {
				t.Run(name+"/"+f.Name, func(t *testing.T) { checkPage(t, p, only(r, f), f.Name) })
			}
			shown[f.Name] = true
		}
		if !shown[name] {
			t.Errorf("%s has no such finding", file)
		}
	}
	t.Logf("%d runs have %d different findings", len(files), len(shown))
	bugs, err := planted.Bugs()
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range bugs {
		if !slices.ContainsFunc(b.Verdicts, func(name string) bool { return shown[name] }) {
			t.Errorf("%s: no run under testdata has one of the verdicts %v", b.Name, b.Verdicts)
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
	if len(d.Events.After) == 0 || len(d.States.Role) == 0 || len(d.Story.Lines) != len(s.Lines) {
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
	switch {
	case err != nil:
		t.Fatal(err)
	case len(data) <= maxRunBytes:
	case *cut:
		writeExcerpt(t, file, p, r)
	default:
		t.Errorf("%s has %d bytes; shrink it further, or run this test with -cut", file, len(data))
	}
	return p, r
}

// writeExcerpt saves a run with a shortened recording. The recording ends at the story's last line,
// and keeps only the last 1000 events and the earlier events of kind Noted. The plan loses its
// operations, so an excerpt cannot be replayed.
func writeExcerpt(t *testing.T, file string, p *plan.Plan, r *sim.Result) {
	const length = 1000
	lines := story.Tell(p, r).Lines
	last := lines[len(lines)-1].Event
	var kept []recording.Event
	for i, e := range r.Recording.Events[:last+1] {
		if e.Kind == recording.Noted || i > last-length {
			kept = append(kept, e)
		}
	}
	r.Recording.Omitted += len(r.Recording.Events) - last - 1
	r.Recording.Events, r.Recording.Found = kept, min(r.Recording.Found, len(kept))
	r.Events, p.Operations = nil, nil
	var data bytes.Buffer
	if err := saved.Write(&data, p, r); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, data.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}
