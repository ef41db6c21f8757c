package rest_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/reprise-mq/reprise/broker/registry"
	"github.com/reprise-mq/reprise/broker/registry/rest"
)

// TestScripts runs testdata/*.txt, each on an empty registry. -rewrite updates the answers.
//
//	http [may=OP:SUBJECT,...] [records]
//	       Each line is METHOD PATH [BODY]. In a body, `text` stands for a JSON string. Each answer is
//	       a line, with the same quotes, and without GUIDs unless the request has "guid" in it. With
//	       may, only those operations are allowed. With records, the appended records follow.
//	load   Each line is a record: KEY [VALUE]. It prints the state's size.
//	compact
//	       Builds the state anew from the last record of each key, without tombstones.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		if !strings.HasSuffix(path, ".txt") {
			return
		}
		store := &logStore{Memory: rest.NewMemory()}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			switch d.Cmd {
			case "http":
				return runRequests(t, d, store)
			case "load":
				return store.load(parseRecords(d.Input))
			case "compact":
				records := compacted(store.log)
				*store = logStore{Memory: rest.NewMemory()}
				return store.load(records)
			}
			t.Fatalf("unknown command %s", d.Cmd)
			return ""
		})
	})
}

var (
	backquoted = regexp.MustCompile("`[^`]*`")
	schemaJSON = regexp.MustCompile(`"schema":"(?:[^"\\]|\\.)*"`)
	guidJSON   = regexp.MustCompile(`,"guid":"[^"]*"`)
)

func expand(text string) string {
	return backquoted.ReplaceAllStringFunc(text, func(quoted string) string {
		return `"` + strings.ReplaceAll(strings.Trim(quoted, "`"), `"`, `\"`) + `"`
	})
}

func abbreviate(text string) string {
	return schemaJSON.ReplaceAllStringFunc(text, func(member string) string {
		schema := member[len(`"schema":"`) : len(member)-1]
		return `"schema":` + "`" + strings.ReplaceAll(schema, `\"`, `"`) + "`"
	})
}

func runRequests(t *testing.T, d *datadriven.TestData, store *logStore) string {
	var options rest.Options
	if may, found := d.Arg("may"); found {
		names := []string{"read", "write", "delete", "readconfig", "writeconfig", "import"}
		options.Authorize = func(*http.Request) (func(rest.Operation, string) bool, error) {
			return func(op rest.Operation, subject string) bool {
				if store.deciding {
					t.Error("a permission was checked inside the store")
				}
				return slices.Contains(may.Vals, names[op]+":"+subject)
			}, nil
		}
	}
	handler := rest.NewHandler(store, options)
	var out strings.Builder
	for line := range strings.SplitSeq(d.Input, "\n") {
		words := append(strings.SplitN(line, " ", 3), "")
		before := len(store.log)
		answer := send(handler, words[0], words[1], expand(words[2]))
		body := abbreviate(strings.ReplaceAll(answer.Body.String(), "\n", ""))
		if !strings.Contains(line, "guid") {
			body = guidJSON.ReplaceAllString(body, "")
		}
		fmt.Fprintln(&out, answer.Code, body)
		if d.HasArg("records") {
			for _, r := range store.log[before:] {
				fmt.Fprintln(&out, "   ", strings.TrimSpace(string(r.Key)+" "+abbreviate(string(r.Value))))
			}
		}
	}
	return out.String()
}

func send(handler http.Handler, method, path, body string) *httptest.ResponseRecorder {
	answer := httptest.NewRecorder()
	handler.ServeHTTP(answer, httptest.NewRequest(method, path, strings.NewReader(body)))
	return answer
}

func parseRecords(text string) (records []registry.Record) {
	for line := range strings.SplitSeq(text, "\n") {
		key, value, _ := strings.Cut(line, " ")
		records = append(records, registry.Record{Key: []byte(key), Value: []byte(expand(value))})
	}
	return records
}

func compacted(log []registry.Record) (kept []registry.Record) {
	for i, r := range log {
		superseded := slices.ContainsFunc(log[i+1:], func(later registry.Record) bool { return string(later.Key) == string(r.Key) })
		if !superseded && len(r.Value) > 0 {
			kept = append(kept, r)
		}
	}
	return kept
}

// logStore keeps the records. It decides everything twice, as a store does after a conflict.
type logStore struct {
	*rest.Memory
	log      []registry.Record
	deciding bool
}

func (l *logStore) Do(ctx context.Context, decide func(*registry.State) []registry.Record) error {
	return l.Memory.Do(ctx, func(s *registry.State) []registry.Record {
		l.deciding = true
		decide(s)
		records := decide(s)
		l.deciding = false
		l.log = append(l.log, records...)
		return records
	})
}

func (l *logStore) load(records []registry.Record) (size string) {
	_ = l.Do(context.Background(), func(*registry.State) []registry.Record { return records })
	_ = l.Known(context.Background(), func(s *registry.State) bool {
		stats := s.Stats()
		size = fmt.Sprintf("%d subjects, %d versions, %d schemas, %d skipped, highest id %d",
			stats.Subjects, stats.Versions, stats.Schemas, stats.Skipped, stats.HighestID)
		return true
	})
	return size
}
