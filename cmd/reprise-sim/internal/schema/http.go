package schema

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

// MaxBytes limits the text of a schema.
const MaxBytes = 1 << 20

// routes adds to the store what Confluent's clients need and it lacks, mostly because it parses no schema.
func (r *Registry) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/", r.forward)
	mux.HandleFunc("POST /subjects/{subject}", r.respell)
	mux.HandleFunc("POST /subjects/{subject}/versions", r.respell)
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { reply(w, http.StatusOK, []byte("{}")) })
	mux.HandleFunc("GET /schemas/types", func(w http.ResponseWriter, _ *http.Request) {
		reply(w, http.StatusOK, []byte(`["AVRO","JSON","PROTOBUF"]`))
	})
	return http.MaxBytesHandler(mux, MaxBytes)
}

// respell replaces a request's schema with the same one of the catalog. A client prints its schema in its
// own way, and must still get the file's id: it may not be allowed to register, and the id is part of a key.
func (r *Registry) respell(w http.ResponseWriter, q *http.Request) {
	var posted sr.SubjectSchema
	if err := json.NewDecoder(q.Body).Decode(&posted); err != nil {
		refuse(w, http.StatusBadRequest, err.Error())
		return
	}
	if parsed, err := r.parse(posted.Schema); err == nil {
		if same, found := r.catalog.find(q.PathValue("subject"), parsed.layout()); found {
			posted.Schema = same
		}
	}
	body, _ := json.Marshal(posted) // it was decoded from JSON
	q = q.Clone(q.Context())
	q.Body = io.NopCloser(bytes.NewReader(body))
	r.forward(w, q)
}

// forward passes on the store's answer, in the form that was asked for.
func (r *Registry) forward(w http.ResponseWriter, q *http.Request) {
	answer := r.ask(q)
	body := answer.Body.Bytes()
	var s sr.SubjectSchema
	var text string
	switch {
	case answer.Code >= http.StatusBadRequest && !json.Valid(body):
		refuse(w, answer.Code, http.StatusText(answer.Code))
	case q.Method == http.MethodPost && strings.HasSuffix(q.URL.Path, "/versions") && answer.Code == http.StatusOK:
		reply(w, answer.Code, r.withGUID(body))
	case strings.HasSuffix(q.URL.Path, "/schema") && json.Unmarshal(body, &text) == nil:
		reply(w, answer.Code, []byte(text))
	case q.URL.Query().Get("format") == "serialized" && json.Unmarshal(body, &s) == nil && s.Type == sr.TypeProtobuf:
		// A schema that cannot be parsed stays as it is. The client that registered it can read it.
		if parsed, err := parseProtobuf(s.Schema.Schema, r.imports(s.Schema)); err == nil {
			s.Schema.Schema = parsed.serialized()
			body, _ = json.Marshal(s) // it was decoded from JSON
		}
		fallthrough
	default:
		reply(w, answer.Code, body)
	}
}

// withGUID completes the answer to a registration. A serializer that names the schema in a header needs the GUID.
func (r *Registry) withGUID(body []byte) []byte {
	var registered struct {
		ID   int    `json:"id"`
		GUID string `json:"guid,omitempty"`
	}
	if json.Unmarshal(body, &registered) != nil {
		return body
	}
	stored := r.ask(httptest.NewRequest(http.MethodGet, fmt.Sprint("/schemas/ids/", registered.ID), nil))
	_ = json.Unmarshal(stored.Body.Bytes(), &registered) // without a GUID, the id is still of use
	body, _ = json.Marshal(registered)
	return body
}

func (r *Registry) ask(q *http.Request) *httptest.ResponseRecorder {
	answer := httptest.NewRecorder()
	r.store.Handler().ServeHTTP(answer, q)
	return answer
}

func refuse(w http.ResponseWriter, status int, why string) {
	body, _ := json.Marshal(struct {
		Code    int    `json:"error_code"`
		Message string `json:"message"`
	}{status, why})
	reply(w, status, body)
}

func reply(w http.ResponseWriter, status int, body []byte) {
	w.Header().Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	w.WriteHeader(status)
	_, _ = w.Write(body) // a fault may have killed the client
}
