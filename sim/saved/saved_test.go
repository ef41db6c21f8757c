package saved_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/page"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/planfile"
	"github.com/reprise-mq/reprise/sim/saved"
	"github.com/reprise-mq/reprise/sim/story"
)

// playSmallPlan runs a small plan. It returns the plan, the result, and the bytes that saved.Write
// produces for them.
func playSmallPlan(t testing.TB) (*plan.Plan, *sim.Result, []byte) {
	t.Helper()
	written, err := planfile.Read(strings.NewReader("length: 2s\nfaults: [{kind: crash, at: 1s, for: 500ms}]"))
	if err != nil {
		t.Fatal(err)
	}
	p := written.Plan(1)
	r := sim.Run(p, sim.Options{Record: true})
	var file bytes.Buffer
	if err := saved.Write(&file, p, r); err != nil {
		t.Fatal(err)
	}
	return p, r, file.Bytes()
}

// unpackFile returns the text of a saved run.
func unpackFile(t testing.TB, file []byte) string {
	t.Helper()
	text, err := gzip.NewReader(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	all, err := io.ReadAll(text)
	if err != nil {
		t.Fatal(err)
	}
	return string(all)
}

// A saved run has the same story and the same page as the run itself, whether its file is
// compressed or not.
func TestSameRun(t *testing.T) {
	p, r, file := playSmallPlan(t)
	for _, file := range []string{string(file), unpackFile(t, file)} {
		p2, r2, err := saved.Read(strings.NewReader(file))
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(r.Recording, r2.Recording) || !reflect.DeepEqual(r.Events, r2.Events) {
			t.Error("the recording or the log differs")
		}
		if one, two := write(t, p, r), write(t, p2, r2); one != two {
			t.Errorf("two pages, of %d and %d bytes", len(one), len(two))
		}
	}
}

func write(t *testing.T, p *plan.Plan, r *sim.Result) string {
	t.Helper()
	var text strings.Builder
	told := story.Tell(p, r)
	if err := errors.Join(told.Write(&text), page.Write(&text, page.Page{Plan: p, Story: told, Recording: r.Recording, History: r.History, Report: &r.Report})); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

// A file that is cut short, or whose parts do not fit together, is refused with a reason.
func TestBadFiles(t *testing.T) {
	_, _, file := playSmallPlan(t)
	text := unpackFile(t, file)
	recording := strings.Index(text, `"recording":{`) // the promises of the report have states too
	for name, bad := range map[string]string{
		"nothing":                  "",
		"half of it":               string(file[:len(file)/2]),
		"another format":           strings.Replace(text, `{"format":1`, `{"format":2`, 1),
		"no plan":                  strings.Replace(text, `"plan":{`, `"plan":{"nodes":-3,"x":{`, 1),
		"no recording":             strings.Replace(text, `"recording":{`, `"other":{`, 1),
		"no history":               text[:strings.Index(text, "\n")+1],
		"a state is missing":       text[:recording] + strings.Replace(text[recording:], `"state":`, `"static":`, 1),
		"an event far away":        strings.Replace(text, `"kind":"asked"`, `"index":99999999,"kind":"asked"`, 1),
		"a recording of something": `{"format":1,"recording":[]}`,
	} {
		if _, _, err := saved.Read(strings.NewReader(bad)); !errors.Is(err, saved.ErrRun) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Any file that Read accepts must yield a story and a page, without an error or a panic.
func FuzzRead(f *testing.F) {
	p, r, _ := playSmallPlan(f)
	// Keep the seed input small, or the fuzzer spends most of its time minimizing it.
	r.Recording.Events, r.Events = r.Recording.Events[:10], r.Events[:1]
	r.History, r.Report = &histories.History{}, checker.Report{}
	var small bytes.Buffer
	if err := saved.Write(&small, p, r); err != nil {
		f.Fatal(err)
	}
	f.Add([]byte(unpackFile(f, small.Bytes())))
	f.Fuzz(func(t *testing.T, text []byte) {
		if !json.Valid(text[:max(bytes.IndexByte(text, '\n'), 0)]) {
			return
		}
		if p, r, err := saved.Read(bytes.NewReader(text)); err == nil {
			told := story.Tell(p, r)
			if err := page.Write(io.Discard, page.Page{Plan: p, Story: told, Recording: r.Recording, History: r.History, Report: &r.Report}); err != nil {
				t.Fatal(err)
			}
		}
	})
}
