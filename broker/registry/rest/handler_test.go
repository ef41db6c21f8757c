package rest_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/registry"
	"github.com/reprise-mq/reprise/broker/registry/rest"
)

const intSchema = `{"schema":"\"int\""}`

func wantAnswer(t *testing.T, answer *httptest.ResponseRecorder, status int, part string) {
	t.Helper()
	if answer.Code != status || !strings.Contains(answer.Body.String(), part) {
		t.Errorf("got %d %.300s, want %d with %s", answer.Code, answer.Body, status, part)
	}
}

// failingStore decides, and then cannot commit. It still knows its schemas.
type failingStore struct {
	*rest.Memory
	err error
}

func (f failingStore) Do(ctx context.Context, decide func(*registry.State) []registry.Record) error {
	_ = f.Memory.Do(ctx, func(s *registry.State) []registry.Record {
		decide(s)
		return nil
	})
	return f.err
}

func TestStoreErrors(t *testing.T) {
	memory := rest.NewMemory()
	send(rest.NewHandler(memory, rest.Options{}), "POST", "/subjects/a/versions", intSchema)
	for _, c := range []struct {
		err    error
		status int
		body   string
	}{
		{errors.New("no leader"), 500, `{"error_code":50001,"message":"no leader"}`},
		{fmt.Errorf("waiting: %w", context.DeadlineExceeded), 500, `"error_code":50002`},
		{registry.Errorf(50301, "busy"), 503, `{"error_code":50301,"message":"busy"}`},
	} {
		handler := rest.NewHandler(failingStore{memory, c.err}, rest.Options{})
		wantAnswer(t, send(handler, "POST", "/subjects/b/versions", intSchema), c.status, c.body)
		wantAnswer(t, send(handler, "GET", "/subjects/unknown/versions", ""), c.status, c.body)
		wantAnswer(t, send(handler, "GET", "/schemas", ""), c.status, c.body)
		wantAnswer(t, send(handler, "GET", "/schemas/ids/1/schema", ""), 200, `"int"`)
	}
}

func TestUnauthenticated(t *testing.T) {
	handler := rest.NewHandler(rest.NewMemory(), rest.Options{
		Authorize: func(*http.Request) (func(rest.Operation, string) bool, error) {
			return nil, fmt.Errorf("%w: wrong password", rest.ErrUnauthenticated)
		},
	})
	answer := send(handler, "GET", "/subjects", "")
	wantAnswer(t, answer, 401, "wrong password")
	if !strings.HasPrefix(answer.Header().Get("WWW-Authenticate"), "Basic ") {
		t.Errorf("the headers are %v", answer.Header())
	}
}

func TestContentTypes(t *testing.T) {
	const preferred = "application/vnd.schemaregistry.v1+json"
	handler := rest.NewHandler(rest.NewMemory(), rest.Options{})
	for _, c := range []struct {
		sent, accepted string
		status         int
		answered       string
	}{
		{preferred, "*/*", 200, preferred},
		{"Application/JSON; charset=UTF-8", "application/json", 200, "application/json"},
		{"application/octet-stream", "application/json, " + preferred, 200, preferred},
		{"application/x-www-form-urlencoded", "", 415, preferred},
		{"text/plain", "", 415, preferred},
	} {
		request := httptest.NewRequest("POST", "/subjects/a/versions", strings.NewReader(intSchema))
		request.Header.Set("Content-Type", c.sent)
		request.Header.Set("Accept", c.accepted)
		answer := httptest.NewRecorder()
		handler.ServeHTTP(answer, request)
		if got := answer.Header().Get("Content-Type"); answer.Code != c.status || got != c.answered {
			t.Errorf("%+v: got %d %s", c, answer.Code, got)
		}
	}
}

func TestBodies(t *testing.T) {
	handler := rest.NewHandler(rest.NewMemory(), rest.Options{})
	post := func(body string) *httptest.ResponseRecorder {
		return send(handler, "POST", "/subjects/a/versions", body)
	}
	wantAnswer(t, post("\uFEFF"+intSchema+"\r\n"), 200, `"id":1`)
	wantAnswer(t, post(`{"schema":"\"int\"","id":-1,"version":-1,"references":null,"metadata":null,"new":1}`), 200, `"id":1`)
	wantAnswer(t, post("{\"schema\":\"\xff\"}"), 400, "UTF-8")
	wantAnswer(t, post(strings.Repeat("[", 100_000)), 400, "depth")
	wantAnswer(t, post(intSchema+strings.Repeat(" ", rest.MaxRequestBytes)), 413, "limit")
}

// batchStore fails a test if a change would not fit into a batch.
type batchStore struct {
	*rest.Memory
	t *testing.T
}

func (b batchStore) Do(ctx context.Context, decide func(*registry.State) []registry.Record) error {
	return b.Memory.Do(ctx, func(s *registry.State) []registry.Record {
		records := decide(s)
		size := 0
		for _, r := range records {
			size += len(r.Key) + len(r.Value)
		}
		if size > registry.MaxChangeBytes {
			b.t.Errorf("a change has %d bytes", size)
		}
		return records
	})
}

func TestLargestSubject(t *testing.T) {
	subject := strings.Repeat("s", 200)
	store := &logStore{Memory: rest.NewMemory()}
	var records []registry.Record
	var want []int
	for version := 1; version <= registry.MaxSubjectVersions; version++ {
		key := fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":%q,"version":%d,"magic":1}`, subject, version)
		records = append(records, registry.Record{Key: key, Value: []byte(`{"id":1,"schema":"\"int\""}`)})
		want = append(want, version)
	}
	store.load(records)
	handler := rest.NewHandler(batchStore{store.Memory, t}, rest.Options{})
	path := "/subjects/" + subject
	wantAnswer(t, send(handler, "POST", path+"/versions", `{"schema":"\"long\""}`), 422, "limit of 10000 versions")
	for _, query := range []string{"", "?permanent=true"} {
		var got []int
		err := json.Unmarshal(send(handler, "DELETE", path+query, "").Body.Bytes(), &got)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("DELETE%s: %d versions, %v", query, len(got), err)
		}
	}
	wantAnswer(t, send(handler, "GET", "/subjects?deleted=true", ""), 200, "[]")
}

// No request causes a 5xx, a refusal without Confluent's form, or a record that the state would skip.
func FuzzRequest(f *testing.F) {
	f.Add("POST", "/subjects/a/versions?normalize=true", `{"schema":"\"long\"","metadata":{"properties":{"k":"v"}}}`)
	f.Add("POST", "/subjects/i/versions", `{"schema":"{}","schemaType":"JSON","id":5,"version":3}`)
	f.Add("POST", "/compatibility/subjects/a/versions/1", `{"schema":"\"int\"","references":[{"name":"n","subject":"a","version":-1}]}`)
	f.Add("PUT", "/config/a%2Fb", `{"compatibility":"full","normalize":true,"defaultMetadata":{}}`)
	f.Add("PUT", "/mode?force=true", `{"mode":"IMPORT"}`)
	f.Add("DELETE", "/subjects/a/versions/latest?permanent=true", "")
	f.Add("GET", "/schemas?offset=1&limit=9223372036854775807&deleted=true", "")
	f.Add("GET", "/subjects/a/metadata?key=k&value=v", "")
	f.Fuzz(func(t *testing.T, method, target, body string) {
		address, err := url.ParseRequestURI(target)
		if err != nil {
			t.Skip()
		}
		store := &logStore{Memory: rest.NewMemory()}
		handler := rest.NewHandler(store, rest.Options{})
		send(handler, "POST", "/subjects/a/versions", intSchema)
		send(handler, "PUT", "/mode/i", `{"mode":"IMPORT"}`)
		request := httptest.NewRequest("GET", "/", strings.NewReader(body))
		request.Method = method
		request.URL = address
		answer := httptest.NewRecorder()
		handler.ServeHTTP(answer, request)

		var refusal struct {
			Code int `json:"error_code"`
		}
		_ = json.Unmarshal(answer.Body.Bytes(), &refusal) // checked through the code
		if answer.Code >= 500 || answer.Code != 200 && refusal.Code == 0 {
			t.Errorf("got %d %s", answer.Code, answer.Body)
		}
		if size := store.load(nil); !strings.Contains(size, " 0 skipped") {
			t.Errorf("the state has %s", size)
		}
	})
}
