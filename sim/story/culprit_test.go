package story_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/story"
)

// The test pretends that a file of n2 is found faulty at the end of a run. The story must be about
// that replica, and must not blame the event that happened to be the last.
func TestFailureAboutFiles(t *testing.T) {
	p, r := recordRun(t)
	events := r.Recording.Events
	file := events[slices.IndexFunc(events, func(e recording.Event) bool {
		return e.Host == "n2" && e.File != nil && e.File.In("groups/2/") && strings.HasSuffix(e.File.Name, ".seg")
	})].File
	about := oracle.About().On(env.Endpoint("n2:9092")).File(file.Name)
	for name, about := range map[oracle.Name]oracle.Subject{
		"damage-left": about.With(oracle.Waiting), oracle.ReplicaMismatch: about.In(2), oracle.RecordsMissing: about.In(2),
	} {
		r.Verdict, r.Recording.Found = checker.Fail, len(events)
		r.Violation = about.Violation(name, events[len(events)-1].At, "faulty")
		s := story.Tell(p, r)
		if s.Partition != r.Recording.Partition(2) || !slices.Equal(s.Replicas, []string{"n2"}) {
			t.Errorf("%s is about %q on %v", name, s.Partition, s.Replicas)
		}
		ofFile := func(l story.Line) bool {
			e := &events[l.Event]
			return e.Host == "n2" && e.File != nil && e.File.Name == file.Name
		}
		if !slices.ContainsFunc(s.Lines, ofFile) || slices.ContainsFunc(s.Lines, func(l story.Line) bool { return l.Wrong && !ofFile(l) }) {
			t.Errorf("%s: %+v", name, s.Lines)
		}
	}
}

// If the log has a record twice, the wrong step is the second append, not the answer to the produce.
func TestCulpritOfDuplicate(t *testing.T) {
	p, r := readRun(t, "retry-appended-again")
	// The excerpt ends when the produce times out. The second append, at offset 64, comes after that.
	events := r.Recording.Events
	r.Recording.Events = append(events, recording.Event{
		At: events[len(events)-1].At + env.Second, Kind: recording.Changed, Host: "n3", State: &recording.State{Group: 3, Offset: 68},
	})
	lines := story.Tell(p, r).Lines
	if i := slices.IndexFunc(lines, func(l story.Line) bool { return l.Wrong }); i < 0 || !strings.Contains(lines[i].Text, " applies it at offset 64") {
		t.Errorf("line %d is marked: %+v", i, lines)
	}
}
