package rpc

import (
	"net/url"

	"github.com/reprise-mq/reprise/broker/env"
	"google.golang.org/grpc/resolver"
)

// verbatim is a gRPC resolver that passes an address to the dialer as it is. gRPC's own is in a
// registry, in which a program may replace it.
type verbatim struct{}

// target returns the gRPC target that resolves to an address. The zone of an IPv6 address needs the
// escaping.
func (v verbatim) target(address env.Endpoint) string {
	return v.Scheme() + ":///" + url.PathEscape(string(address))
}

// Scheme implements resolver.Builder.
func (verbatim) Scheme() string { return "reprise" }

// Build implements resolver.Builder.
func (verbatim) Build(target resolver.Target, conn resolver.ClientConn, _ resolver.BuildOptions) (resolver.Resolver, error) {
	return verbatim{}, conn.UpdateState(resolver.State{Addresses: []resolver.Address{{Addr: target.Endpoint()}}})
}

// ResolveNow implements resolver.Resolver.
func (verbatim) ResolveNow(resolver.ResolveNowOptions) {}

// Close implements resolver.Resolver.
func (verbatim) Close() {}
