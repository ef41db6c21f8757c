package server

import (
	"net"
	"net/http"
)

// SchemaRegistryAddress is the HOST:PORT at which the server offers the schema registry, or "" if it does not.
func (s *Server) SchemaRegistryAddress() string { return s.registryAddress }

// serveRegistry offers the schema registry at a listener until the server ends.
func (s *Server) serveRegistry(l net.Listener) {
	web := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	})}
	s.registryAddress = l.Addr().String()
	s.stopRegistry = func() { _ = web.Close() }
	go web.Serve(l)
}
