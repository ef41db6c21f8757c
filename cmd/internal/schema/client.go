package schema

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/broker/registry/format"
)

// ErrUnavailable is wrapped by the errors that are no fault of a record: the registry cannot be reached, refuses the
// login, or has failed. Other records would fail too.
var ErrUnavailable = errors.New("cannot use the schema registry")

const (
	// maxAnswerBytes has room for the largest schema, in JSON.
	maxAnswerBytes = 8 * format.MaxBytes
	retryPause     = 250 * time.Millisecond
	// attemptTime is how long one of several endpoints may take.
	attemptTime = 5 * time.Second
)

// Endpoint is one address of a registry.
type Endpoint struct {
	// URL may have a user and a password, which go with every request.
	URL       *url.URL
	Transport http.RoundTripper
	// Login adds credentials to a request, and may be nil. Requests go without it until the endpoint answers one with
	// the status 401. From then on Login is called for each request, with that answer's WWW-Authenticate header.
	Login func(q *http.Request, challenge string) error
	// Confirm, if not nil, is given the id of the Kafka cluster that the registry belongs to, or "" if the registry
	// does not say. The endpoint gets no other request until Confirm has returned nil.
	Confirm func(ctx context.Context, clusterID string) error
	// challenge is the WWW-Authenticate header of the latest answer with the status 401, or nil if there was none.
	challenge *string
}

// client sends requests to the endpoints of a registry in turn, until one answers.
type client struct {
	endpoints []Endpoint
	timeout   time.Duration
	// current is the position of the endpoint to ask first.
	current int
	// reached: some endpoint has taken a connection. Until then, a wrong address is more likely than an outage.
	reached bool
}

// refusal is a registry's answer with an error.
type refusal struct {
	status  int
	Message string `json:"message"`
}

func (r *refusal) Error() string {
	return fmt.Sprintf("%s (HTTP %d)", strings.TrimSuffix(shortened(r.Message), "."), r.status)
}

// call posts the body, or gets the path if the body is nil. All of this package's requests can be repeated.
func (c *client) call(ctx context.Context, path string, body any, answer *stored) error {
	limited, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	for attempts := 1; ; attempts++ {
		e := &c.endpoints[c.current]
		err := c.attempt(limited, e, path, body, answer)
		c.reached = c.reached || !cannotConnect(err)
		refused, isRefused := errors.AsType[*refusal](err)
		if err == nil || isRefused && refused.isAboutRequest() {
			return err
		}
		endOfRound := attempts%len(c.endpoints) == 0
		if endOfRound && c.reached && isTransient(err) {
			select {
			case <-time.After(retryPause):
			case <-limited.Done():
			}
		}
		if limited.Err() != nil || !isTransient(err) || endOfRound && !c.reached {
			if errors.Is(err, context.DeadlineExceeded) {
				err = fmt.Errorf("no answer within %v", c.timeout)
			}
			return fmt.Errorf("%w at %s://%s: %s", ErrUnavailable, e.URL.Scheme, e.URL.Host, shortened(err.Error()))
		}
		c.current = (c.current + 1) % len(c.endpoints)
	}
}

// isAboutRequest reports whether a request about another schema may succeed.
func (r *refusal) isAboutRequest() bool {
	switch r.status {
	case http.StatusBadRequest, http.StatusForbidden, http.StatusNotFound, http.StatusConflict,
		http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		return true
	}
	return false
}

func cannotConnect(err error) bool {
	failed, ok := errors.AsType[*net.OpError](err)
	return ok && failed.Op == "dial"
}

func isTransient(err error) bool {
	if refused, ok := errors.AsType[*refusal](err); ok {
		return refused.status >= http.StatusInternalServerError || refused.status == http.StatusTooManyRequests
	}
	if failed, ok := errors.AsType[*net.OpError](err); ok {
		return failed.Op != "remote error" // an alert of TLS
	}
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, context.DeadlineExceeded)
}

func (c *client) attempt(ctx context.Context, e *Endpoint, path string, body any, answer *stored) error {
	if len(c.endpoints) > 1 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, min(attemptTime, c.timeout/2))
		defer cancel()
	}
	if err := e.confirm(ctx); err != nil {
		return err
	}
	status, text, err := e.ask(ctx, path, body)
	if err != nil {
		return err
	}
	if status == http.StatusOK && json.Unmarshal(text, answer) == nil && (answer.Text != "" || answer.ID != 0) {
		return nil
	}
	return refusalOf(status, text)
}

// confirm calls Confirm, unless that has succeeded before.
func (e *Endpoint) confirm(ctx context.Context) error {
	if e.Confirm == nil {
		return nil
	}
	status, text, err := e.ask(ctx, "/v1/metadata/id", nil)
	if err != nil {
		return err
	}
	if status == http.StatusUnauthorized || status >= http.StatusInternalServerError {
		return refusalOf(status, text)
	}
	var answer struct {
		Scope struct{ Clusters map[string]string }
	}
	_ = json.Unmarshal(text, &answer) // any other answer names no cluster
	if err := e.Confirm(ctx, answer.Scope.Clusters["kafka-cluster"]); err != nil {
		return err
	}
	e.Confirm = nil
	return nil
}

// ask sends a request, and repeats it once if the endpoint first asks for a login.
func (e *Endpoint) ask(ctx context.Context, path string, body any) (status int, answer []byte, err error) {
	hasAsked := e.challenge != nil
	status, answer, err = e.send(ctx, path, body)
	if !hasAsked && e.challenge != nil {
		return e.send(ctx, path, body)
	}
	return status, answer, err
}

// refusalOf returns the error for an answer other than the expected one.
func refusalOf(status int, text []byte) error {
	refused := &refusal{status: status}
	if json.Unmarshal(text, refused) == nil && refused.Message != "" {
		return refused
	}
	refused.Message = fmt.Sprintf("it answers %.100q", bytes.TrimSpace(text))
	if refused.isAboutRequest() {
		return errors.New(refused.Error()) // this is no registry, so no other request will succeed
	}
	return refused
}

// send follows no redirect, because a login is meant for one address.
func (e *Endpoint) send(ctx context.Context, path string, body any) (status int, answer []byte, _ error) {
	method, text := http.MethodGet, []byte(nil)
	if body != nil {
		method = http.MethodPost
		text, _ = json.Marshal(body) // it has only strings and numbers
	}
	address := e.URL.Scheme + "://" + e.URL.Host + strings.TrimSuffix(e.URL.EscapedPath(), "/") + path
	q, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(text))
	if err != nil {
		return 0, nil, err
	}
	q.Header.Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	if e.URL.User != nil {
		password, _ := e.URL.User.Password()
		q.SetBasicAuth(e.URL.User.Username(), password)
	}
	if e.challenge != nil {
		if err := e.Login(q, *e.challenge); err != nil {
			return 0, nil, err
		}
	}
	response, err := e.Transport.RoundTrip(q)
	if _, isPlain := errors.AsType[tls.RecordHeaderError](err); isPlain {
		return 0, nil, errors.New("it does not speak TLS; try http://")
	}
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode == http.StatusUnauthorized && e.Login != nil {
		e.challenge = new(response.Header.Get("WWW-Authenticate"))
	}
	answer, err = io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes+1))
	if len(answer) > maxAnswerBytes {
		return 0, nil, fmt.Errorf("its answer has more than %d MiB", maxAnswerBytes>>20)
	}
	return response.StatusCode, answer, err
}
