package rest

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/reprise-mq/reprise/broker/registry"
)

// MaxRequestBytes limits the body of a request. It leaves room to escape the largest schema.
const MaxRequestBytes = 4 << 20

// call is one request, with the arguments in its path. Those that the path lacks are zero.
type call struct {
	*handler
	request *http.Request
	query   url.Values
	allow   func(Operation, string) bool

	subject string
	version registry.Version
	id      registry.ID
	guid    string

	offset, limit int // of a list; a limit under 1 is none

	// denial is nil unless the request was denied. stored: it has changed the registry.
	denial *Report
	stored bool
}

// follow returns the answer of the request's route.
func (c *call) follow(r route, path []string) (answer any, err error) {
	err = c.bind(r, path)
	if err == nil {
		answer, err = r.serve(c)
	}
	c.report(r, answer, err)
	return answer, err
}

// bind reads the request's arguments, and checks the route's permission.
func (c *call) bind(r route, path []string) error {
	for i, name := range r.path {
		if err := c.bindSegment(name, path[i]); err != nil {
			return err
		}
	}
	// These two parameters only ever select a context, or a part of a list.
	for _, name := range []string{"subject", "subjectPrefix"} {
		if subject := c.subjectParameter(name); strings.HasPrefix(subject, ":.") {
			return registry.CheckSubject(subject)
		}
	}
	var err error
	if c.offset, err = c.number("offset"); err != nil {
		return err
	}
	if c.limit, err = c.number("limit"); err != nil {
		return err
	}
	if c.subject == "" && r.needs == Read {
		return nil
	}
	return c.authorize(r.needs, c.subject)
}

func (c *call) bindSegment(name, text string) error {
	switch name {
	case "{subject}":
		c.subject = registry.Unqualified(text)
		return registry.CheckSubject(c.subject)
	case "{version}":
		if strings.EqualFold(text, "latest") {
			text = "-1"
		}
		number, err := strconv.ParseInt(text, 10, 32)
		c.version = registry.Version(number)
		if err != nil || c.version < 1 && c.version != registry.Latest {
			return registry.Errorf(registry.InvalidVersion,
				"The version '%s' is neither latest nor a positive 32-bit number.", text)
		}
	case "{id}":
		id, err := strconv.ParseInt(text, 10, 32)
		if err != nil {
			return registry.Errorf(registry.SchemaNotFound, "Schema %s not found", text)
		}
		c.id = registry.ID(id)
	case "{guid}":
		c.guid = text
		if text == "" {
			return registry.Errorf(registry.SchemaNotFound, "Schema not found")
		}
	}
	return nil
}

func (c *call) authorize(op Operation, subject string) error {
	if c.allow(op, subject) {
		return nil
	}
	c.denial = &Report{Denied: true, Operation: op, Subject: subject}
	if subject == "" {
		return registry.Errorf(codeForbidden, "The user may not %s the registry.", op)
	}
	return registry.Errorf(codeForbidden, "The user may not %s subject '%s'.", op, subject)
}

// flag reads a parameter in any case, because Python's client sends "True".
func (c *call) flag(name string) bool { return strings.EqualFold(c.query.Get(name), "true") }

// deletedOnly also knows the spelling of Python's client.
func (c *call) deletedOnly() bool { return c.flag("deletedOnly") || c.flag("deleted_only") }

// subjectParameter returns a parameter without a prefix that stands for all contexts or the default one.
func (c *call) subjectParameter(name string) string {
	return registry.Unqualified(strings.TrimPrefix(c.query.Get(name), ":*:"))
}

func (c *call) number(name string) (int, error) {
	text := c.query.Get(name)
	if text == "" {
		return 0, nil
	}
	number, err := strconv.Atoi(text)
	if err != nil {
		return 0, registry.Errorf(http.StatusBadRequest, "The parameter %s must be a whole number.", name)
	}
	return number, nil
}

// decode reads the request's body.
func (c *call) decode(into any) error {
	// Any web page can make a browser post a form or plain text to a port on the loopback interface.
	given, _, _ := strings.Cut(strings.ToLower(c.request.Header.Get("Content-Type")), ";")
	given = strings.TrimSpace(given)
	if given != "" && given != "application/octet-stream" && !slices.Contains(jsonTypes, given) {
		return registry.Errorf(http.StatusUnsupportedMediaType, "The Content-Type must be one of %v.", jsonTypes)
	}
	body, err := io.ReadAll(c.request.Body)
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		return registry.Errorf(http.StatusRequestEntityTooLarge,
			"The request exceeds the limit of %d bytes.", MaxRequestBytes)
	}
	if err == nil && !utf8.Valid(body) {
		err = errors.New("it is not UTF-8") // encoding/json would replace the bytes silently
	}
	if err == nil {
		err = json.Unmarshal(bytes.TrimPrefix(body, []byte("\uFEFF")), into)
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field == "schema" {
		err = errors.New(`the member "schema" must be a string that holds the schema's text`)
	}
	if err != nil {
		return registry.Errorf(http.StatusBadRequest, "Cannot read the request's JSON: %v", err)
	}
	return nil
}

// change returns the answer of a decision once its records are committed.
func change[T any](c *call, decide func(*registry.State) (T, []registry.Record, error)) (T, error) {
	var answer T
	var refused error
	var records []registry.Record
	err := c.store.Do(c.request.Context(), func(s *registry.State) []registry.Record {
		answer, records, refused = decide(s)
		return records
	})
	if err != nil {
		var none T
		return none, err
	}
	c.stored = c.stored || len(records) > 0
	return answer, refused
}

// read returns the answer of a query on the current state.
func read[T any](c *call, query func(*registry.State) (T, error)) (T, error) {
	return change(c, func(s *registry.State) (T, []registry.Record, error) {
		answer, err := query(s)
		return answer, nil, err
	})
}

// page returns the part of a list that the request asks for. It is never nil, which would be sent as null.
func page[T any](c *call, list []T) []T {
	list = list[min(max(c.offset, 0), len(list)):]
	if c.limit > 0 {
		list = list[:min(c.limit, len(list))]
	}
	if len(list) == 0 {
		return []T{}
	}
	return list
}

// pick returns something of each entry.
func pick[T any](entries []registry.Entry, part func(registry.Entry) T) []T {
	parts := make([]T, len(entries))
	for i, e := range entries {
		parts[i] = part(e)
	}
	return parts
}

// readable drops the entries that the client may not read.
func (c *call) readable(entries []registry.Entry) []registry.Entry {
	return slices.DeleteFunc(entries, func(e registry.Entry) bool { return !c.allow(Read, e.Subject) })
}
