package schema

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func endpointOf(t *testing.T, answer http.HandlerFunc) Endpoint {
	server := httptest.NewServer(answer)
	t.Cleanup(server.Close)
	address, _ := url.Parse(server.URL)
	return Endpoint{URL: address, Transport: server.Client().Transport}
}

func TestOutageIsRetriedAndSchemaIsCached(t *testing.T) {
	var calls atomic.Int32
	dying := endpointOf(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	recovering := endpointOf(t, func(w http.ResponseWriter, _ *http.Request) {
		if calls.Add(1) == 1 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprint(w, `{"schema": "\"int\""}`)
	})
	r := NewRegistry(time.Minute, dying, recovering)
	for range 2 {
		if text, _, err := r.Decode(t.Context(), []byte(zeros+"\x01\x06")); string(text) != "3" || calls.Load() != 2 {
			t.Errorf("got %s, %v after %d calls; want 3 after 2", text, err, calls.Load())
		}
	}
}

func TestBadRegistries(t *testing.T) {
	var versions atomic.Int32
	saying := func(status int, text string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			fmt.Fprint(w, text)
		}
	}
	const referring = `{"schema": "\"int\"", "references": [{"name": "a", "subject": "a", "version": %d}]}`
	for _, c := range []struct {
		answer      http.HandlerFunc
		says        string
		unavailable bool
	}{
		{saying(200, fmt.Sprintf(referring, 1)), "refers to itself", false},
		{func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, referring, versions.Add(1)) }, "more than 1000 references", false},
		{saying(200, `{"schema": "{"}`), "schema 1: ", false},
		{saying(404, `{"message": "no\u001b[2J"}`), `no\u001b[2J (HTTP 404)`, false},
		{saying(200, "<html>"), `it answers "<html>"`, true},
		{saying(200, `{"status": "up"}`), "it answers", true},
		{saying(401, `{"message": "who?"}`), "HTTP 401", true},
		{saying(200, strings.Repeat(" ", maxAnswerBytes+1)), "more than 32 MiB", true},
	} {
		_, _, err := NewRegistry(time.Minute, endpointOf(t, c.answer)).Decode(t.Context(), []byte(zeros+"\x01\x06"))
		if !strings.Contains(fmt.Sprint(err), c.says) || errors.Is(err, ErrUnavailable) != c.unavailable {
			t.Errorf("%v; want %q, unavailable: %t", err, c.says, c.unavailable)
		}
	}

	silent := endpointOf(t, func(_ http.ResponseWriter, q *http.Request) { <-q.Context().Done() })
	if _, err := NewRegistry(50*time.Millisecond, silent).ByID(t.Context(), NumberID(1), ""); !errors.Is(err, ErrUnavailable) {
		t.Errorf("a registry that never answers gives %v", err)
	}
}

func TestBadFiles(t *testing.T) {
	for _, c := range []struct{ file, message, text, says string }{
		{"a.xsd", "", "<xml>", "NAME.avsc"},
		{"a.avsc", "", `{"type": "array", "items": "Pear"}`, "Pear"},
		{"a.proto", "", "message A {\n optional int32 = 1; }", "a.proto:2"},
		{"a.proto", "", `import "no/such.proto";`, "no/such.proto"},
		{"a.proto", "", `import "a.proto";`, "cycle"},
		{"a.proto", "#B", "message A {}", `its messages are ["A"]`},
		{"a.json", "", `{"$ref": "b.json"}`, "b.json"},
	} {
		path := filepath.Join(t.TempDir(), c.file)
		if err := os.WriteFile(path, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadFile(path + c.message); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v; want %q", c.text, err, c.says)
		}
	}
}
