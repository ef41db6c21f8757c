// Package rest serves the HTTP API of Confluent's schema registry. It owns paths, parameters, JSON and
// which permission a request needs. It never decides a change, which package registry does, and it opens
// no socket. It is not a stable API.
package rest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/registry"
)

// Operation is what a request does to a subject.
type Operation int

// The operations.
const (
	Read        Operation = iota // get, list and look up schemas, refer to them, and test compatibility
	Write                        // register a schema
	Delete                       // softly or permanently
	ReadConfig                   // get a config or a mode
	WriteConfig                  // set or delete a config
	// Import sets or deletes a mode, or chooses the id of a schema. It affects other subjects too, because
	// they all share one range of ids.
	Import
)

// String returns a verb phrase.
func (o Operation) String() string {
	return [...]string{
		Read: "read", Write: "write", Delete: "delete", ReadConfig: "read the config of",
		WriteConfig: "change the config of", Import: "change the mode or choose the ids of",
	}[o]
}

// ErrUnauthenticated is wrapped by Options.Authorize if a request lacks valid credentials.
var ErrUnauthenticated = errors.New("not authenticated")

// Challenge is the header WWW-Authenticate of a refused login. The commands give a cluster's password only to a
// registry that asks for it in these words.
const Challenge = `Basic realm="Reprise schema registry"`

// Options adapts a handler to its server. The zero value allows everything.
type Options struct {
	// Authorize is called first for each request. Its result says what the client may do to a subject,
	// where "" stands for the whole registry. That function is never called inside Store.Do. An error
	// other than ErrUnauthenticated counts as one of the store.
	Authorize func(*http.Request) (allow func(op Operation, subject string) bool, err error)
	// Report, if not nil, is called before a request is answered that was denied or has tried a change.
	Report func(*http.Request, Report)
	// ClusterID returns the id of the cluster that keeps the topic.
	ClusterID func() string
}

// The codes of errors that do not come from the state.
const (
	codeUnauthenticated registry.Code = 401
	codeForbidden       registry.Code = 40301
	codeStoreFailed     registry.Code = 50001
	codeTimeout         registry.Code = 50002
)

// jsonTypes are the API's content types, the preferred one first.
var jsonTypes = []string{
	"application/vnd.schemaregistry.v1+json", "application/vnd.schemaregistry+json", "application/json",
}

type handler struct {
	store   Store
	options Options
}

// NewHandler returns the API of a store. A request waits for the store until its context ends.
func NewHandler(store Store, options Options) http.Handler {
	return &handler{store: store, options: options}
}

// ServeHTTP answers a request.
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	answer, err := h.answer(w, r)
	if err != nil {
		WriteError(w, r, err)
		return
	}
	encoder := begin(w, r, http.StatusOK)
	// A write fails only if the client has gone.
	switch answer := answer.(type) {
	case schemaText:
		_, _ = io.WriteString(w, string(answer))
	case schemaList:
		// One at a time, so that slow clients do not each hold a copy of all schemas.
		_, _ = io.WriteString(w, "[")
		for i, e := range answer {
			if i > 0 {
				_, _ = io.WriteString(w, ",")
			}
			if encoder.Encode(bodyOf(e)) != nil {
				return
			}
		}
		_, _ = io.WriteString(w, "]\n")
	default:
		_ = encoder.Encode(answer)
	}
}

func (h *handler) answer(w http.ResponseWriter, r *http.Request) (any, error) {
	r.Body = http.MaxBytesReader(w, r.Body, MaxRequestBytes)
	c := &call{handler: h, request: r, query: r.URL.Query(), allow: func(Operation, string) bool { return true }}
	if h.options.Authorize != nil {
		allow, err := h.options.Authorize(r)
		if err != nil {
			return nil, err
		}
		c.allow = allow
	}

	path := splitPath(r.URL)
	method := strings.Replace(r.Method, http.MethodHead, http.MethodGet, 1)
	var others []string
	for _, route := range routes {
		switch {
		case !route.matches(path):
		case route.method != method:
			others = append(others, route.method)
		default:
			return c.follow(route, path)
		}
	}
	if others != nil {
		w.Header().Set("Allow", strings.Join(others, ", "))
		return nil, registry.Errorf(http.StatusMethodNotAllowed, "This path takes only %s.", strings.Join(others, ", "))
	}
	if slices.Contains(unsupported, path[0]) {
		return nil, registry.Errorf(http.StatusNotFound, "This registry does not support /%s.", path[0])
	}
	return nil, registry.Errorf(http.StatusNotFound, "The schema registry has no such path.")
}

// splitPath returns the unescaped segments of a path, at least one. http.ServeMux would redirect a
// request for the subject "..", and refuse the slash that some clients put at the end.
func splitPath(address *url.URL) []string {
	escaped := cmp.Or(address.RawPath, address.EscapedPath())
	segments := strings.Split(strings.Trim(escaped, "/"), "/")
	for i, segment := range segments {
		segments[i], _ = url.PathUnescape(segment) // the server has checked the escapes
	}
	// The default context is the only one.
	if len(segments) > 2 && segments[0] == "contexts" && (segments[1] == "." || segments[1] == ":.:") {
		return segments[2:]
	}
	return segments
}

// WriteError answers a request with an error in Confluent's form. The code of a *registry.Error gives the
// status. Any other error is one of authentication, a timeout, or a failure of the store.
func WriteError(w http.ResponseWriter, r *http.Request, err error) {
	code := registry.CodeOf(err)
	switch {
	case code != 0:
	case errors.Is(err, ErrUnauthenticated):
		code = codeUnauthenticated
	case errors.Is(err, context.DeadlineExceeded):
		code = codeTimeout
	default:
		code = codeStoreFailed
	}
	status := int(code)
	if status > 999 {
		status /= 100
	}
	if status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", Challenge)
	}
	_ = begin(w, r, status).Encode(struct {
		Code    registry.Code `json:"error_code"`
		Message string        `json:"message"`
	}{code, err.Error()})
}

// begin sends the header of an answer, and returns an encoder for its body.
func begin(w http.ResponseWriter, r *http.Request, status int) *json.Encoder {
	accept := r.Header.Get("Accept")
	accepted := slices.IndexFunc(jsonTypes, func(name string) bool { return strings.Contains(accept, name) })
	w.Header().Set("Content-Type", jsonTypes[max(accepted, 0)])
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	return encoder
}
