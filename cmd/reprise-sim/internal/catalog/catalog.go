// Package catalog gives each run of 'reprise-sim exec' a schema registry that begins with the user's schema files. It
// is the registry of real nodes, with its state in memory, so no fault reaches it.
package catalog

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"time"

	"github.com/reprise-mq/reprise/broker/registry"
	"github.com/reprise-mq/reprise/broker/registry/rest"
	"github.com/reprise-mq/reprise/cmd/internal/schema"
)

// Catalog has the schemas that are registered at the start of each run.
type Catalog struct {
	store recorder
	// preloaded has all versions in the store.
	preloaded []preloaded
}

// recorder is a store that keeps its records, so that each run can begin with them.
type recorder struct {
	*rest.Memory
	records []registry.Record
}

func (r *recorder) Do(ctx context.Context, decide func(*registry.State) []registry.Record) error {
	return r.Memory.Do(ctx, func(s *registry.State) []registry.Record {
		records := decide(s)
		r.records = append(r.records, records...)
		return records
	})
}

// New returns an empty catalog.
func New() *Catalog {
	c := &Catalog{store: recorder{Memory: rest.NewMemory()}}
	// A run has no history that a new schema could break. A program that wants checks sets a level.
	_ = c.store.Do(context.Background(), func(s *registry.State) []registry.Record {
		records, err := s.SetConfig("", registry.Config{Level: "NONE"})
		if err != nil {
			panic(err)
		}
		return records
	})
	return c
}

// Add registers a file, which schema.ReadFile describes, under a subject.
func (c *Catalog) Add(subject, name string) (*schema.Encoder, error) {
	file, err := schema.ReadFile(name)
	if err != nil {
		return nil, err
	}
	encoder, err := clientOf(&c.store).Register(context.Background(), subject, file)
	if err != nil {
		return nil, err
	}
	return encoder, c.store.Known(context.Background(), func(s *registry.State) bool {
		c.preloaded = withNewVersions(c.preloaded, s)
		return true
	})
}

// clientOf reaches a store without a socket.
func clientOf(store rest.Store) *schema.Registry {
	transport := direct{rest.NewHandler(store, rest.Options{})}
	return schema.NewRegistry(time.Hour, schema.Endpoint{URL: &url.URL{Scheme: "http", Host: "exec"}, Transport: transport})
}

type direct struct{ handler http.Handler }

func (d direct) RoundTrip(q *http.Request) (*http.Response, error) {
	answer := httptest.NewRecorder()
	d.handler.ServeHTTP(answer, q)
	return answer.Result(), nil
}

// Registry is the schema registry of one run.
type Registry struct {
	// URL is on the loopback interface. Any login is accepted.
	URL    string
	client *schema.Registry
	server *http.Server
}

// Serve starts a registry with the catalog's schemas. Calls may run side by side, but not beside Add.
func (c *Catalog) Serve() (*Registry, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("cannot start the schema registry: %w", err)
	}
	store := rest.NewMemory()
	_ = store.Do(context.Background(), func(*registry.State) []registry.Record { return c.store.records }) // it never fails
	handler := respeller{api: rest.NewHandler(store, rest.Options{}), store: store, preloaded: c.preloaded}
	server := &http.Server{Handler: handler, ReadHeaderTimeout: time.Hour} // a fault may freeze a client
	go func() { _ = server.Serve(listener) }()
	return &Registry{URL: "http://" + listener.Addr().String(), client: clientOf(store), server: server}, nil
}

// Close frees the port. Decode still works.
func (r *Registry) Close() { _ = r.server.Close() }

// Decode returns a key or value as rules compare it. Only one goroutine may call Decode.
func (r *Registry) Decode(data []byte) []byte { return r.client.Comparable(context.Background(), data) }
