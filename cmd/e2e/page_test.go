package e2e

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/network"
	tab "github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/page"
	simplan "github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/story"
)

// browser is a headless Chromium with one tab.
type browser struct {
	t   *testing.T
	ctx context.Context

	lock sync.Mutex
	// complaints are the page's errors and console messages. requests are the URLs that it loaded.
	complaints, requests []string
}

// newBrowser starts Chromium, or skips the test if there is none. The environment variable CHROMIUM
// can name another command. If that command does not exist, the test fails.
func newBrowser(t *testing.T) *browser {
	t.Helper()
	command := os.Getenv("CHROMIUM")
	path, err := exec.LookPath(cmp.Or(command, "chromium"))
	if err != nil && command == "" {
		t.Skip("there is no chromium; CHROMIUM can name another command")
	}
	if err != nil {
		t.Fatal(err)
	}
	options := append(slices.Clone(chromedp.DefaultExecAllocatorOptions[:]), chromedp.ExecPath(path), chromedp.StartTimeout(2*time.Minute),
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true))
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox) // Chromium does not start as root with its sandbox
	}
	ctx, stop := chromedp.NewExecAllocator(t.Context(), options...)
	t.Cleanup(stop)
	ctx, stop = chromedp.NewContext(ctx)
	t.Cleanup(stop)
	b := &browser{t: t, ctx: ctx}
	if err := chromedp.Listen(ctx, b.heard); err != nil {
		t.Fatal(err)
	}
	b.do(chromedp.EmulateViewport(1280, 1000))
	if _, err := chromedp.Call(ctx, network.Enable, network.EnableParams{}); err != nil {
		t.Fatal(err)
	}
	return b
}

func (b *browser) heard(event any) {
	b.lock.Lock()
	defer b.lock.Unlock()
	switch e := event.(type) {
	case *runtime.EventConsoleAPICalled:
		for _, a := range e.Args {
			b.complaints = append(b.complaints, string(a.Value)+a.Description)
		}
	case *runtime.EventExceptionThrown:
		b.complaints = append(b.complaints, e.ExceptionDetails.Text)
	case *network.EventRequestWillBeSent:
		b.requests = append(b.requests, e.Request.URL)
	}
}

func (b *browser) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	if err := chromedp.Do(b.ctx, steps...); err != nil {
		b.t.Fatal(err)
	}
}

// text returns the text of an element.
func (b *browser) text(id string) string {
	b.t.Helper()
	text, err := chromedp.Run(b.ctx, chromedp.TextContent(chromedp.CSS("#"+id)))
	if err != nil {
		b.t.Fatal(err)
	}
	return text
}

// number evaluates a JavaScript expression in the page. The result must be a number.
func (b *browser) number(expression string) float64 {
	b.t.Helper()
	n, err := chromedp.Run(b.ctx, chromedp.Evaluate[float64](expression))
	if err != nil {
		b.t.Fatalf("%s: %v", expression, err)
	}
	return n
}

// open writes p to a file and opens the file in the browser.
func (b *browser) open(p page.Page) {
	b.t.Helper()
	name := filepath.Join(b.t.TempDir(), "report.html")
	f, err := os.Create(name)
	if err != nil {
		b.t.Fatal(err)
	}
	if err := cmp.Or(page.Write(f, p), f.Close()); err != nil {
		b.t.Fatal(err)
	}
	b.load(chromedp.Navigate("file://" + name))
}

// load navigates, and waits until the new page is drawn. The action alone may return earlier, because it
// also ends when the old page saves its view in the URL.
func (b *browser) load(navigation chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	if _, err := chromedp.Run(b.ctx, chromedp.WaitEvent(tab.LoadEventFired, nil, navigation)); err != nil {
		b.t.Fatal(err)
	}
	if b.number("+(typeof readRun == 'function')") == 0 {
		b.t.Fatal("the page's script does not compile")
	}
	b.do(chromedp.WaitReady(chromedp.CSS("#diagram svg")))
}

// checkSilent checks that the page had no errors or console messages, and that it loaded nothing
// but its own file.
func (b *browser) checkSilent() {
	b.t.Helper()
	b.lock.Lock()
	defer b.lock.Unlock()
	if len(b.complaints) > 0 {
		b.t.Errorf("the page complains: %s", strings.Join(b.complaints, "\n"))
	}
	for _, url := range b.requests {
		if !strings.HasPrefix(url, "file://") || !strings.HasSuffix(strings.Split(url, "#")[0], "/report.html") {
			b.t.Errorf("the page asks for %.100s", url)
		}
	}
	if len(b.requests) == 0 {
		b.t.Error("not even the page itself was asked for, so requests are not seen")
	}
}

// simulatePage runs a simulation, and returns its HTML report and the name of the first
// acknowledged record. So that there is a failure to show, the report pretends that this record was
// lost.
func simulatePage(t *testing.T) (page.Page, string) {
	t.Helper()
	p, err := simplan.GenerateWorkload("log", 7)
	if err != nil {
		t.Fatal(err)
	}
	r := sim.Run(p, sim.Options{Record: true})
	for i := range r.Recording.Events {
		e := &r.Recording.Events[i]
		if e.Text != "produce answered" || e.Parts[0].Offset < 0 {
			continue
		}
		part := e.Parts[0]
		s := &story.Story{
			Verdict: checker.Fail, Name: "lost-write", Headline: "The record is gone.",
			Lines:     []story.Line{{Text: "the record is acknowledged", Event: i, Wrong: true}},
			Commands:  []story.Command{{For: "again", Line: "reprise-sim replay a.plan.json"}},
			Partition: part.Partition, Offset: part.Offset, Record: part.Values[0],
		}
		return page.Page{Story: s, Plan: p, Recording: r.Recording, History: r.History, Report: &r.Report}, recording.RecordName(part.Values[0])
	}
	t.Fatal("nothing was acknowledged")
	return page.Page{}, ""
}

// The HTML report of a simulated run works in a browser: it shows the verdict, a search finds a
// record, keys and clicks select events, "+" zooms in, and reloading the URL restores the view.
func TestPageOfRun(t *testing.T) {
	b := newBrowser(t)
	p, record := simulatePage(t)
	b.open(p)
	if got := b.text("headline"); !strings.Contains(got, "lost-write") || !strings.Contains(got, "The record is gone.") {
		t.Errorf("the page begins with %q", got)
	}
	if got := b.text("event"); !strings.Contains(got, "acknowledged at offset") {
		t.Errorf("the wrong step is %q", got)
	}

	b.do(chromedp.SendKeys(chromedp.CSS("#search"), record+kb.Enter))
	if got := b.text("found"); !strings.HasPrefix(got, "at offset ") {
		t.Errorf("the search for %s says %q", record, got)
	}
	shown := b.number("page.selection.events.length")
	if shown < 10 || shown > 10_000 {
		t.Errorf("the way of record %s has %v events", record, shown)
	}

	b.do(chromedp.Evaluate[chromedp.Void]("document.activeElement.blur()"), chromedp.KeyEvent(kb.Home), chromedp.KeyEvent(kb.ArrowRight))
	if got := b.number("page.selection.events.indexOf(page.view.event)"); got != 1 {
		t.Errorf("the keys lead to event %v, not 1", got)
	}
	before := b.number("page.view.to - page.view.from")
	b.do(chromedp.KeyEvent("+"))
	if after := b.number("page.view.to - page.view.from"); after >= before {
		t.Errorf("zooming in shows %v us instead of %v", after, before)
	}

	// Click the last event marker in the diagram. place evaluates to [event, x, y] of that marker.
	place := "(() => { const d = page.drawing, m = d.marks.at(-1), box = d.root.getBoundingClientRect(); return [m.event, box.x + m.x * box.width / d.width, box.y + m.y * box.width / d.width]; })()"
	mark := []float64{b.number(place + "[0]"), b.number(place + "[1]"), b.number(place + "[2]")}
	b.do(chromedp.MouseClickXY(mark[1], mark[2]))
	if got := b.number("page.run.at[page.view.event]"); got != b.number(fmt.Sprintf("page.run.at[%v]", int(mark[0]))) {
		t.Errorf("a click on event %v chose event %v", mark[0], b.number("page.view.event"))
	}

	b.do(chromedp.Poll[chromedp.Void]("location.hash.includes(`from=${Math.round(page.view.from)}&to=${Math.round(page.view.to)}&event=${page.view.event}`)"))
	chosen, from := b.number("page.view.event"), b.number("Math.round(page.view.from)")
	b.load(chromedp.Reload())
	if b.number("page.view.event") != chosen || b.number("Math.round(page.view.from)") != from {
		t.Errorf("the link leads to event %v, not %v", b.number("page.view.event"), chosen)
	}
	b.checkSilent()
}

// The page of a run that passes opens on all of its faults and leaders. A click on a leader goes to
// its election. The page of a failure about a replica opens on that replica instead.
func TestPageOpens(t *testing.T) {
	b := newBrowser(t)
	p, _ := simulatePage(t)
	failure := p.Story
	p.Story = &story.Story{Verdict: checker.Pass}
	b.open(p)
	for _, shown := range []string{
		"document.querySelectorAll('.fault').length", "document.querySelectorAll('.reign').length",
		"+(page.view.from <= 0 && page.view.to >= page.run.end)",
		"document.querySelector('.reign').dispatchEvent(new MouseEvent('click', {bubbles: true})), +(page.view.scope == 'partition')",
	} {
		if b.number(shown) == 0 {
			t.Errorf("%s is 0", shown)
		}
	}
	if got := b.text("event"); !strings.Contains(got, "leader in term") {
		t.Errorf("a click on a leader shows %q", got)
	}
	p.Story, failure.Replicas = failure, []string{"n2"}
	b.open(p)
	if got := b.text("diagram .blamed:not([data-lane])"); got != "n2" {
		t.Errorf("the page points at the replica on %q", got)
	}
	b.checkSilent()
}

// The page of a user's program opens on the blamed step, which alone is red. It finds a record by its key
// or value and shows its steps. The user's text never becomes markup.
func TestPageOfApplication(t *testing.T) {
	const markup = `</script><img src="x.png">`
	a := &story.Application{
		Records: []story.Record{{Place: "orders/0 offset 0", Key: "order-10", Value: markup, Followed: true}, {Place: "orders/0 offset 1", Key: "order-1", Value: "Tea"}},
		Rows:    []story.Row{{Name: "ann"}, {Name: markup}, {Name: "orders/0", Spans: []story.Span{{To: 9000, Text: "ann owns it", Process: "ann"}}}},
		Steps: []story.Step{
			{Micros: 1000, Row: "ann", Text: "ann receives " + markup, Records: []int{0, 1}, Told: true},
			{Micros: 2000, Row: "ann", Text: "ann commits", Records: []int{0}, Told: true, Wrong: true},
			{Micros: 2000, Row: "ann", Text: "ann is killed", Told: true, Fault: true},
		},
	}
	for i := range int64(500) {
		a.Steps = append(a.Steps, story.Step{Micros: 3000 + i, Row: "ann", Text: fmt.Sprint("line ", i)})
	}
	b := newBrowser(t)
	p := page.Page{Recording: &recording.Recording{Events: []recording.Event{
		{Kind: recording.Sent, Host: "ann", Peer: "n1", Message: 1}, {Kind: recording.Arrived, Host: "n1", Peer: "ann", Message: 1},
	}}}
	p.Story = &story.Story{Verdict: checker.Fail, Name: "lost-result", Cause: markup, Fix: "Commit later.", Application: a}
	b.open(p)
	has := func(id, want string) {
		t.Helper()
		if got := b.text(id); !strings.Contains(got, want) {
			t.Errorf("#%s lacks %q: %q", id, want, got)
		}
	}
	count := func(selector string, want float64) {
		t.Helper()
		if got := b.number(fmt.Sprintf("document.querySelectorAll(%q).length", selector)); got != want {
			t.Errorf("there are %v of %s, want %v", got, selector, want)
		}
	}
	has("steps .now.wrong", "ann commits")
	has("next", "Fix: Commit later.")
	has("timeline .band-text", "ann owns it")
	has("records", markup)
	count("img", 0)
	count(".wrong", 2) // in the list and on the timeline

	b.do(chromedp.SendKeys(chromedp.CSS("#record-search"), "order-1"+kb.Enter))
	has("step-scopes [aria-pressed=true]", "offset 1")
	count("#steps li", 1)
	b.do(chromedp.Evaluate[chromedp.Void](`document.getElementById("record-search").select()`), chromedp.SendKeys(chromedp.CSS("#record-search"), "tea"))
	has("records-found", "1 of 2")

	b.do(chromedp.Click(chromedp.CSS("#step-scopes [data-scope=all]")), chromedp.Click(chromedp.CSS("#steps .more button")))
	has("steps .now", "line 197")
	b.do(chromedp.Click(chromedp.CSS("#cluster summary")))
	count("#cluster[open] #diagram svg", 1)
	count("#diagram .wrong", 0)
	b.checkSilent()
}

// An empty report opens and handles keys without errors, and a search in it finds nothing.
func TestPageOfNothing(t *testing.T) {
	b := newBrowser(t)
	b.open(page.Page{})
	b.do(chromedp.KeyEvent(kb.ArrowRight), chromedp.KeyEvent("+"), chromedp.SendKeys(chromedp.CSS("#search"), "x"+kb.Enter))
	if got := b.text("found"); got != "nothing found" {
		t.Errorf("a search in nothing says %q", got)
	}
	b.checkSilent()
}

// longHistory has a produce each millisecond, and then a fault. The final read finds only the first records.
func longHistory(fault string, found int) *histories.History {
	const ms, produces = histories.Time(time.Millisecond), 80_000
	h := &histories.History{}
	r := histories.NewRecorder(h.Append)
	p := r.NewProcess()
	r.Note(0, histories.Note{Op: histories.Leader, Topic: "log", Node: 1})
	var log []histories.Record
	for i := range histories.Time(produces) {
		log = append(log, histories.Record{Offset: api.Offset(i), Value: histories.Value(i)})
		r.Invoke(i*ms, p, histories.Call{Op: histories.Produce, Topic: "log", Values: []histories.Value{log[i].Value}})
		r.Ok(i*ms+(i%250+1)*1000, p, histories.Answer{Offset: log[i].Offset})
	}
	r.Note(produces*ms, histories.Note{Op: histories.Fault, Name: fault, Target: "node 1", Phase: histories.Begin})
	for i, records := range [][]histories.Record{log[:found], nil} {
		r.Invoke(produces*ms, p, histories.Call{Op: histories.Fetch, Topic: "log", Offset: api.Offset(i * found), Final: true})
		r.Ok(produces*ms, p, histories.Answer{Records: records, HighWatermark: api.Offset(found)})
	}
	return h
}

// The page of a long history plots all of it and draws a window, whether it passes or fails.
func TestPageOfLongHistory(t *testing.T) {
	const markup = `</script><img src="x.png">`
	b := newBrowser(t)
	for found, texts := range map[int]map[string]string{
		80_000: {"headline": "Nothing went wrong", "plots .band-text": markup + " n1", "window": "160006 events"},
		79_990: {"losses": markup + " on node 1", "plots": "unseen is seen", "also": "10 unseen", "event": "fetch from offset 79990"},
	} {
		b.openHistory(longHistory(markup, found), texts)
		for _, claim := range []string{
			"page.run.size < 50000", "page.run.plots.samples.slice(0, 320).every((s) => s.acknowledged == 250 && s.latency == '125,248,250')",
			"[...document.querySelectorAll('.series')].filter((line) => line.getBBox().width > 1000).length == 5",
		} {
			if b.number("+("+claim+")") == 0 {
				t.Errorf("with %d records found, this is false: %s", found, claim)
			}
		}
	}
	b.checkSilent()
}

// A page can be made from a history alone. The last two are from reprise-sim verify on a real node.
func TestPageOfHistory(t *testing.T) {
	b := newBrowser(t)
	for name, texts := range map[string]map[string]string{
		"checker/testdata/duplicate-after-retry.jsonl": {"headline": "duplicate", "promises": "untested", "diagram .operation": "asks to"},
		"sim/page/testdata/kill.jsonl.gz":              {"headline": "223 operations", "plots": "kill n1", "diagram": "leaders by partition"},
		"sim/page/testdata/old-disk.jsonl.gz":          {"lines": "fault begins: old-disk", "plots .loss": "offsets 110 to 143", "event": "fetch from"},
	} {
		f, err := os.Open(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		h, err := histories.Read(f)
		if err := cmp.Or(err, f.Close()); err != nil {
			t.Fatal(err)
		}
		b.openHistory(h, texts)
	}
	b.checkSilent()
}

// openHistory opens the page of a history, and checks that its elements have some texts.
func (b *browser) openHistory(h *histories.History, texts map[string]string) {
	b.t.Helper()
	b.open(page.Page{History: h, Report: new(checker.Check(h, nil, checker.Options{}))})
	for id, want := range texts {
		if got := b.text(id); !strings.Contains(got, want) {
			b.t.Errorf("#%s lacks %q: %q", id, want, got)
		}
	}
}
