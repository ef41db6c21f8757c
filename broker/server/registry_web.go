package server

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/session"
	"github.com/reprise-mq/reprise/broker/registry"
	"github.com/reprise-mq/reprise/broker/registry/rest"
	"github.com/reprise-mq/reprise/broker/rpc"
)

// This file stands between the schema registry's port and package rest. It authenticates requests, maps their
// operations to ACLs, and limits what clients can take from the node.

// The limits of the registry's port. docs/guides/schemas.md states them.
const (
	maxRegistryConnections = 2048
	// maxHeaderBytes leaves room for the longest token and subject.
	maxHeaderBytes = session.MaxTokenBytes + 10<<10
	// The bodies of all requests share maxBodiesBytes, apart from the first freeBodyBytes of each. So large
	// requests cannot keep usual ones out.
	maxBodiesBytes = 32 << 20
	freeBodyBytes  = 16 << 10
	// So many requests are worked on at a time; see registryPort.laneOf. Further ones wait.
	maxLookups, maxListings, maxOtherRequests = 64, 4, 64

	// transferTime is how long a client may take to send a request, and then to get its answer. It is also how
	// long a connection may be idle.
	transferTime = 30 * time.Second
	// headerTime is the part of transferTime for the TLS handshake, and again for the header.
	headerTime = 5 * time.Second
	// registryPatience is how long a request waits for its turn and the cluster. It outlasts several elections.
	registryPatience = 10 * time.Second
)

// The first three digits of a code are its HTTP status.
const (
	codeUnavailable registry.Code = 50301 // nothing has changed; retry, here or at another node
	codeTimedOut    registry.Code = 50002 // a change may have been stored
)

// registryPort is the HTTP server of the schema registry.
type registryPort struct {
	web     *http.Server
	network *rpc.Network
	api     http.Handler
	// answered is called for each request, with the status of its answer.
	answered func(status int, took time.Duration)

	connections atomic.Int64
	bodiesBytes atomic.Int64 // at most maxBodiesBytes, but for a moment
	// Each request in progress has an element in one of these lanes.
	lookups, listings, others chan struct{}
}

// The keys of a request's context.
type (
	connectionKey struct{}
	callerKey     struct{}
)

func newRegistryPort(network *rpc.Network, store rest.Store, clusterID func() string, answered func(int, time.Duration)) *registryPort {
	p := &registryPort{
		network:  network,
		api:      rest.NewHandler(store, rest.Options{Authorize: permissionsOf, Report: auditRegistry, ClusterID: clusterID}),
		answered: answered,
		lookups:  make(chan struct{}, maxLookups),
		listings: make(chan struct{}, maxListings),
		others:   make(chan struct{}, maxOtherRequests),
	}
	p.web = &http.Server{
		Handler:           p,
		MaxHeaderBytes:    maxHeaderBytes,
		ReadHeaderTimeout: headerTime,
		ReadTimeout:       transferTime,
		WriteTimeout:      transferTime,
		ConnState:         p.follow,
		ConnContext: func(ctx context.Context, conn net.Conn) context.Context {
			return context.WithValue(ctx, connectionKey{}, conn)
		},
		// The library would write a line for each failed handshake, without a limit. follow reports those.
		ErrorLog: log.New(io.Discard, "", 0),
	}
	return p
}

func (p *registryPort) follow(conn net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		p.connections.Add(1)
	case http.StateClosed:
		p.connections.Add(-1)
		p.network.ReportRefusal(conn)
	}
}

// ServeHTTP answers a request of the registry's API.
func (p *registryPort) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	begun := time.Now()
	if p.connections.Load() > maxRegistryConnections/2 {
		// Otherwise the idle connections of clients' pools could take all places.
		w.Header().Set("Connection", "close")
	}
	answer := &registryAnswer{ResponseWriter: w, request: r}
	if err := p.serve(answer, r); err != nil {
		rest.WriteError(answer, r, err)
	}
	p.answered(answer.status, time.Since(begun))
}

// serve passes a request to the API, or returns why it does not.
func (p *registryPort) serve(w *registryAnswer, r *http.Request) error {
	caller, refused := p.network.Identify(r.Context().Value(connectionKey{}).(net.Conn), r.Header.Get("Authorization"))
	switch {
	case refused.GetCode() == api.Code_SASL_AUTHENTICATION_FAILED:
		return registry.Errorf(http.StatusUnauthorized, "%s", refused.GetMessage())
	case refused != nil:
		return registry.Errorf(codeUnavailable, "%s", refused.GetMessage())
	}
	w.caller = caller

	// The body is read first, so that a slow sender keeps nobody from their turn.
	body := &chargedBody{total: &p.bodiesBytes}
	defer body.release()
	if err := body.fill(r.Body); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(context.WithValue(r.Context(), callerKey{}, caller), registryPatience)
	defer cancel()
	lane := p.laneOf(r.URL.Path)
	select {
	case lane <- struct{}{}:
		defer func() { <-lane }()
	case <-ctx.Done():
		return registry.Errorf(codeUnavailable, "The node has too many requests for the registry. Try again, or try another node.")
	}
	r = r.WithContext(ctx)
	r.Body = io.NopCloser(&body.data)
	p.api.ServeHTTP(w, r)
	return nil
}

// laneOf keeps look-ups by id apart, because consumers need them while all other requests wait for a leader.
// Lists of all schemas have a narrow lane, because they can take tens of megabytes.
func (p *registryPort) laneOf(path string) chan struct{} {
	switch {
	case strings.HasSuffix(strings.TrimRight(path, "/"), "/schemas"):
		return p.listings
	case strings.HasPrefix(path, "/schemas/"):
		return p.lookups
	}
	return p.others
}

// permissionsOf implements rest.Options.Authorize.
func permissionsOf(r *http.Request) (func(rest.Operation, string) bool, error) {
	caller := r.Context().Value(callerKey{}).(*session.Caller)
	return func(op rest.Operation, subject string) bool { return caller.May(needOf(op, subject)) }, nil
}

var aclOperations = map[rest.Operation]api.Acl_Operation{
	rest.Read:        api.Acl_DESCRIBE,
	rest.Write:       api.Acl_WRITE,
	rest.Delete:      api.Acl_DELETE,
	rest.ReadConfig:  api.Acl_DESCRIBE_CONFIGS,
	rest.WriteConfig: api.Acl_ALTER_CONFIGS,
	rest.Import:      api.Acl_ALTER_CONFIGS,
}

// needOf returns the permission that an operation takes; see docs/reference/permissions.md.
func needOf(op rest.Operation, subject string) access.Need {
	if subject == "" || op == rest.Import {
		return access.Need{Operation: aclOperations[op], Resource: api.Acl_CLUSTER, Name: access.ClusterName}
	}
	// Only one suffix goes, because orders-key-value belongs to the topic orders-key.
	topic, isKey := strings.CutSuffix(subject, "-key")
	if !isKey {
		topic = strings.TrimSuffix(subject, "-value")
	}
	return access.Need{Operation: aclOperations[op], Resource: api.Acl_TOPIC, Name: cmp.Or(topic, subject)}
}

// chargedBody is a request's body in memory. It is charged as it arrives, and not by its declared length,
// so that a client must send what it wants to occupy.
type chargedBody struct {
	data    bytes.Buffer
	total   *atomic.Int64
	charged int64
}

// fill may read more than a request may have, so that package rest sees and explains the excess.
func (b *chargedBody) fill(from io.Reader) error {
	for b.data.Len() <= rest.MaxRequestBytes {
		_, err := io.CopyN(&b.data, from, freeBodyBytes)
		switch {
		case err == io.EOF:
			return nil
		case errors.Is(err, os.ErrDeadlineExceeded):
			return registry.Errorf(http.StatusRequestTimeout, "The request has not arrived within %v.", transferTime)
		case err != nil:
			return registry.Errorf(http.StatusBadRequest, "Cannot read the request: %v", err)
		}
		b.charged += freeBodyBytes
		if b.total.Add(freeBodyBytes) > maxBodiesBytes {
			return registry.Errorf(codeUnavailable, "The node has too many large requests for the registry. Try again, or try another node.")
		}
	}
	return nil
}

func (b *chargedBody) release() { b.total.Add(-b.charged) }

// registryAnswer notes the status of an answer, and limits the time for sending it.
type registryAnswer struct {
	http.ResponseWriter
	request *http.Request
	caller  *session.Caller // nil before authentication
	status  int
	// replaced: another answer was sent in place of the API's.
	replaced bool
}

// WriteHeader implements http.ResponseWriter.
func (a *registryAnswer) WriteHeader(status int) {
	// Clients give up after a denial, so a node that cannot confirm its ACLs asks for a retry instead.
	if status == http.StatusForbidden && a.caller.Unsure() != nil {
		rest.WriteError(a, a.request, registry.Errorf(codeUnavailable, "%s", a.caller.Unsure().GetMessage()))
		a.replaced = true
		return
	}
	a.status = status
	// It fails only if the connection is closed.
	_ = http.NewResponseController(a.ResponseWriter).SetWriteDeadline(time.Now().Add(transferTime))
	a.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (a *registryAnswer) Write(data []byte) (int, error) {
	if a.replaced {
		return len(data), nil
	}
	return a.ResponseWriter.Write(data)
}
