package page

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/story"
)

// writePage returns the HTML of a page, and the data that the HTML contains.
func writePage(t *testing.T, p Page) (string, *data) {
	t.Helper()
	var b bytes.Buffer
	if err := Write(&b, p); err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`(?s)<script type="text/plain" id="data">(.*?)</script>`).FindStringSubmatch(b.String())
	if found == nil {
		t.Fatal("the page has no data")
	}
	packed, err := base64.StdEncoding.DecodeString(found[1])
	if err != nil {
		t.Fatal(err)
	}
	z, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		t.Fatal(err)
	}
	var d data
	if err := json.NewDecoder(z).Decode(&d); err != nil {
		t.Fatal(err)
	}
	return b.String(), &d
}

// A page is a single file. It refers to no other file, and all its placeholders are filled.
func TestOneFile(t *testing.T) {
	html, _ := writePage(t, Page{})
	for _, bad := range []string{"{{", "src=", "@import", "url(h", "fetch(", "http://", "https://"} {
		if rest := strings.ReplaceAll(html, "http://www.w3.org/2000/svg", ""); strings.Contains(rest, bad) {
			t.Errorf("the page contains %q", bad)
		}
	}
	if n := strings.Count(html, "</script>"); n != 2 {
		t.Errorf("%d scripts end, not 2", n)
	}
}

// A name in a run may contain HTML. This must not become a part of the page's HTML.
func TestHostileNames(t *testing.T) {
	const name = `</script><img src=x onerror=alert(1)>`
	h := &histories.History{}
	r := histories.NewRecorder(h.Append)
	p := r.NewProcess()
	r.Invoke(1000, p, histories.Call{Op: histories.Produce, Topic: name, Values: []histories.Value{7}})
	r.Ok(2000, p, histories.Answer{LogStart: histories.NoOffset})
	r.Note(3000, histories.Note{Op: histories.Fault, Name: name, Target: name})
	html, d := writePage(t, Page{History: h, Story: &story.Story{Headline: name, Partition: name + "/0"}})
	if strings.Contains(html, "onerror") {
		t.Error("a name stands in the HTML")
	}
	if d.Story.Headline != name || !slices.Contains(d.Texts, name+"/0") {
		t.Errorf("the name is gone: %q %q", d.Story.Headline, d.Texts)
	}
}

// twoNodes is a recording in which n1 sends records 7, 8 and 10 to n2.
func twoNodes() *recording.Recording {
	part := recording.Part{Partition: "log/0", Group: 1, First: 3, Last: 3, Offset: histories.NoOffset, Values: []histories.Value{7, 8, 10}, Text: "entry 3"}
	return &recording.Recording{Ready: env.Second, Names: map[api.GroupID]string{1: "log/0"}, Events: []recording.Event{
		{At: 0, Kind: recording.Started, Host: "n1"},
		{At: env.Second, Kind: recording.Sent, Host: "n1", Peer: "n2", Message: 5, Parts: []recording.Part{part}},
		{At: env.Second + 3*env.Microsecond, Kind: recording.Changed, Host: "n1", State: &recording.State{Group: 1, Role: "leader", Term: 2, Written: 3}},
		{At: env.Second + 9*env.Microsecond, Kind: recording.Arrived, Host: "n2", Peer: "n1", Message: 5},
		{At: env.Second + 9*env.Microsecond, Kind: recording.Noted, Host: "all links", Text: "fault: weather"},
	}}
}

// The page stores a recording compactly, as one array for each field of the events. Times are
// delta-encoded, and a message's arrival refers to the event that sent it. The value of each record
// is stored once, in a table; a message lists its records as ranges of indexes into that table.
func TestColumns(t *testing.T) {
	_, d := writePage(t, Page{Recording: twoNodes()})
	e := &d.Events
	if want := []int64{-1_000_000, 1_000_000, 3, 6, 0}; !slices.Equal(e.After, want) {
		t.Errorf("times %v, not %v", e.After, want)
	}
	if want := []int{0, 0, 0, 2, 0}; !slices.Equal(e.Begun, want) {
		t.Errorf("messages %v, not %v", e.Begun, want)
	}
	if want := []int{1, 3}; !slices.Equal(d.Parts.Records, want) || d.Parts.Runs[0] != 1 {
		t.Errorf("runs of records %v, not %v", d.Parts.Records, want)
	}
	if want := []string{"", "7", "8", "10"}; !slices.Equal(d.Records, want) {
		t.Errorf("records %q, not %q", d.Records, want)
	}
	if s := &d.States; d.Texts[s.Partition[0]] != "log/0" || d.Texts[s.Role[0]] != "leader" || s.Written[0] != 3 {
		t.Errorf("state %+v", s)
	}
	if last := len(e.Host) - 1; e.Host[last] != 0 || d.Texts[e.Text[last]] != "all links: fault: weather" {
		t.Errorf("what hit all links is %q on %q", d.Texts[e.Text[last]], d.Texts[e.Host[last]])
	}
}

// The page inserts the events of group members between those of the recording, which shifts the
// event indexes. Each story.Line must still refer to the right event.
func TestMembers(t *testing.T) {
	h := &histories.History{}
	r := histories.NewRecorder(h.Append)
	m := histories.NewMember(r, "g")
	m.ID = 9
	m.Assigned(0, "log", 0, 4, true)
	m.Handed(5000, "log", 0, []histories.Record{{Offset: 4, Value: 7}, {Offset: 5, Value: 8}})
	m.Processed(7000)
	events := twoNodes()
	s := &story.Story{Lines: []story.Line{{Event: 3, Wrong: true}, {Event: -1}}}
	_, d := writePage(t, Page{Story: s, Recording: events, History: h})
	if got := d.Story.Lines[0].Event; d.Events.Kind[got] != kinds[recording.Arrived] || d.Story.Lines[1].Event != -1 {
		t.Errorf("the lines point at %+v", d.Story.Lines)
	}
	last := len(d.States.Role) - 1
	if d.Texts[d.States.Role[last]] != "owner" || d.States.Written[last] != 6 || d.States.Applied[last] != 6 || d.States.Committed[last] != 4 {
		t.Errorf("the member ends at %+v", d.States)
	}
	if !slices.Contains(d.Texts, "member 9") {
		t.Errorf("no lane for the member: %q", d.Texts)
	}
}

// If Page.Story is nil, the page begins with the checker's first anomaly, and shows the operations
// that prove it.
func TestHistory(t *testing.T) {
	h := &histories.History{}
	r := histories.NewRecorder(h.Append)
	writer, reader := r.NewProcess(), r.NewProcess()
	r.Note(0, histories.Note{Op: histories.Leader, Topic: "log", Term: 2, Node: 1})
	r.Note(0, histories.Note{Op: histories.Fault, Name: "crash", Target: "node 1", Phase: histories.Begin})
	r.Invoke(1000, writer, histories.Call{Op: histories.Produce, Topic: "log", Values: []histories.Value{7}, Acks: api.Acks_ALL})
	r.Ok(2000, writer, histories.Answer{LogStart: histories.NoOffset})
	r.Invoke(3000, reader, histories.Call{Op: histories.Fetch, Topic: "log"})
	r.Ok(4000, reader, histories.Answer{Records: []histories.Record{{Offset: 0, Value: 7}, {Offset: 1, Value: 7}}, HighWatermark: 2, LogStart: 0})
	r.Note(5000, histories.Note{Op: histories.Fault, Name: "crash", Target: "node 1", Phase: histories.End})
	report := checker.Check(h, nil, checker.Options{})
	_, d := writePage(t, Page{History: h, Report: &report})
	if len(report.Anomalies) == 0 || d.Story.Name != string(report.Anomalies[0].Name) || len(d.Story.Lines) == 0 {
		t.Errorf("%+v became the story %+v", report.Anomalies, d.Story)
	}
	want := fault{Host: slices.Index(d.Texts, "n1"), Text: slices.Index(d.Texts, "crash"), From: 0, To: 5}
	if !slices.Equal(d.Faults, []fault{want}) {
		t.Errorf("faults %+v, not %+v", d.Faults, want)
	}
}
