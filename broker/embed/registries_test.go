package embed_test

import (
	"errors"

	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/resolver"
)

// A program may replace what gRPC keeps in its process-wide registries. All tests of this package run
// with replacements that always fail, so that neither clients nor nodes can rely on these registries.
func init() {
	encoding.RegisterCodec(foreignCodec{})
	resolver.Register(foreignResolver("passthrough"))
	resolver.Register(foreignResolver("dns"))
	resolver.SetDefaultScheme("dns")
}

var errForeign = errors.New("this belongs to the program around Reprise")

type foreignCodec struct{}

func (foreignCodec) Name() string                { return "proto" }
func (foreignCodec) Marshal(any) ([]byte, error) { return nil, errForeign }
func (foreignCodec) Unmarshal([]byte, any) error { return errForeign }

type foreignResolver string

func (r foreignResolver) Scheme() string { return string(r) }

func (foreignResolver) Build(resolver.Target, resolver.ClientConn, resolver.BuildOptions) (resolver.Resolver, error) {
	return nil, errForeign
}
