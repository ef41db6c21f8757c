package checker_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// registryHistory reads a script. Each of its lines is an operation, "REQUEST ARGUMENTS -> ANSWER", with the fields of
// a history as name=value. The answer ? is an unknown outcome, and ! a failure. A line that begins with & overlaps the
// one before it.
func registryHistory(t *testing.T, script string) *histories.History {
	t.Helper()
	fields := func(words []string) (text string) {
		for _, word := range words {
			name, value, _ := strings.Cut(word, "=")
			if name == "subject" || name == "level" {
				value = fmt.Sprintf("%q", value)
			}
			text += fmt.Sprintf(",%q:%s", name, value)
		}
		return text
	}

	var events []string
	for process, line := range strings.Split(strings.TrimSpace(script), "\n") {
		line, overlaps := strings.CutPrefix(strings.TrimSpace(line), "&")
		call, answer, _ := strings.Cut(line, "->")
		words := strings.Fields(call)
		head := fmt.Sprintf(`"process":%d,"op":"registry","kind":`, process)
		at := len(events)
		if overlaps {
			at--
		}
		events = slices.Insert(events, at, head+fmt.Sprintf(`"invoke","request":%q`, words[0])+fields(words[1:]))

		switch strings.TrimSpace(answer) {
		case "?":
			events = append(events, head+`"info","error":"TIMED_OUT"`)
		case "!":
			events = append(events, head+`"fail","error":"NOT_READY"`)
		default:
			events = append(events, head+`"ok"`+fields(strings.Fields(answer)))
		}
	}

	var text strings.Builder
	for i, event := range events {
		fmt.Fprintf(&text, "{\"index\":%d,\"time\":%[1]d,%s}\n", i, event)
	}
	h, err := histories.Read(strings.NewReader(text.String()))
	if err != nil {
		t.Fatal(err)
	}
	return h
}

const firstSchema = "register subject=a schema=1 family=1 -> id=1 version=1\n"

// Each script follows firstSchema. It is legal with the left side of its {right|wrong}, and illegal with the other.
func TestRegistry(t *testing.T) {
	const wrong = checker.WrongRegistryAnswer
	for _, c := range []struct {
		name    string
		anomaly checker.Name
		script  string
	}{
		{"one id twice", checker.SchemaIDReused, `register subject=b schema=2 family=1 -> id={2|1} version=1`},
		{"another schema by id", checker.SchemaIDReused, `get_schema id=1 may_be_stale=true -> schema={1|2}`},
		{"the id of an erased schema", checker.SchemaIDReused, `
			delete_subject subject=a -> versions=[1]
			delete_subject subject=a permanent=true -> versions=[1]
			register subject=a schema=2 family=1 -> id={2|1} version=1`},
		{"not found after the acknowledgement", checker.LostSchema, `{&|}get_schema id=1 -> refused=40403`},
		{"a stale read finds nothing", checker.LostSchema, `get_schema id=1 may_be_stale=true -> {schema=1|refused=40403}`},
		{"gone after a soft deletion", checker.LostSchema, `
			delete_version subject=a version=1 ->
			delete_version subject=a version=1 permanent=true -> {?|!}
			get_schema id=1 -> refused=40403`},
		{"gone although another subject has it", wrong, `
			register subject=b schema=1 family=1 -> id=1 version=1
			delete_subject subject=a -> versions=[1]
			delete_subject subject=a permanent=true -> versions=[1]
			get_schema id=1 -> {schema=1|refused=40403}`},
		{"back after its erasure", wrong, `
			delete_subject subject=a -> versions=[1]
			delete_subject subject=a permanent=true -> versions=[1]
			get_schema id=1 {may_be_stale=true|} -> schema=1`},
		{"two ids for one schema", wrong, `register subject=b schema=1 family=1 -> id={1|2} version=1`},
		{"one version twice", wrong, `&register subject=a schema=2 family=1 -> id=2 version={2|1}`},
		{"the version of a deleted schema", wrong, `
			delete_version subject=a version=1 ->
			register subject=a schema=2 family=1 -> id=2 version={2|1}`},
		{"a stale list", wrong, `
			register subject=a schema=2 family=1 -> id=2 version=2
			{&|}list_versions subject=a -> versions=[1]`},
		{"a failed write that happened", wrong, `
			register subject=a schema=2 family=1 -> {?|!}
			look_up subject=a schema=2 family=1 -> id=2 version=2`},
		{"an unknown write that is undone", wrong, `
			register subject=a schema=2 family=1 -> ?
			list_versions subject=a -> versions=[1]
			list_versions subject=a -> versions=[1,2]
			list_versions subject=a -> versions={[1,2]|[1]}`},
		{"two winners of one deletion", wrong, `
			delete_subject subject=a -> versions=[1]
			&delete_subject subject=a -> {refused=40404|versions=[1]}`},
		{"a deletion that does not know itself", wrong, `delete_subject subject=a -> {versions=[1]|refused=40404}`},
		{"an unknown deletion that happens twice", wrong, `
			delete_subject subject=a -> ?
			register subject=a schema=2 family=2 -> id=2 version=2
			list_versions subject=a -> {versions=[2]|refused=40401}`},
		{"an erasure without a soft deletion", wrong, `delete_version subject=a version=1 permanent=true -> {refused=40407|}`},
		{"an incompatible schema", wrong, `
			set_level subject=a level={NONE|FULL} ->
			register subject=a schema=2 family=2 -> id=2 version=2`},
		{"a compatible schema is refused", wrong, `register subject=a schema=2 family={2|1} -> refused=409`},
		{"a level outlives its subject", wrong, `
			set_level subject=a level=NONE ->
			get_level subject=a -> level=NONE
			delete_subject subject=a -> versions=[1]
			get_level subject=a -> {refused=40408|level=NONE}`},
	} {
		before, rest, _ := strings.Cut(strings.TrimSpace(c.script), "{")
		choice, after, _ := strings.Cut(rest, "}")
		right, bad, _ := strings.Cut(choice, "|")

		r := checker.Check(registryHistory(t, firstSchema+before+right+after), nil, checker.Options{})
		if r.Verdict != checker.Pass {
			t.Errorf("%s: the legal history is judged %s: %+v", c.name, r.Verdict, r.Anomalies)
		}

		// The legal read at the end must not be blamed.
		h := registryHistory(t, firstSchema+before+bad+after+"\nget_level subject=b -> refused=40408")
		r = checker.Check(h, nil, checker.Options{})
		if len(r.Anomalies) != 1 || r.Anomalies[0].Name != c.anomaly || registered(&r).State != checker.Broken {
			t.Errorf("%s: got %+v, want %s", c.name, r.Anomalies, c.anomaly)
		} else if got, want := r.Anomalies[0].Culprit, histories.Index(len(h.Events)-3); got != want && got != 0 {
			t.Errorf("%s: event %d is blamed, and not %d", c.name, got, want)
		}
	}
}

func registered(r *checker.Report) checker.PromiseReport { return r.Promises[len(r.Promises)-1] }

func TestRegistryOccasions(t *testing.T) {
	for script, want := range map[string]int{
		"":                             0,
		"&get_schema id=1 -> schema=1": 0,
		"get_schema id=1 -> !":         0,
		"get_schema id=1 -> schema=1":  1,
		"register subject=b schema=2 family=1 -> id=2 version=1": 1,
	} {
		r := checker.Check(registryHistory(t, firstSchema+script), nil, checker.Options{})
		p := registered(&r)
		if p.Name != checker.PromiseRegistered || p.Occasions != want || (p.State == checker.Untested) != (want == 0) {
			t.Errorf("%q: got %+v, want %d occasions", script, p, want)
		}
	}
}
