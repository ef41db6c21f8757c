package rpc_test

import (
	"net"
	"runtime"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/rpc"
)

// An idle connection keeps no large buffer at either end, even after large messages in both
// directions.
func TestMemoryOfIdleConnections(t *testing.T) {
	const connections = 32
	secure, err := newAuthority(t).issue("node").ServerCredentials()
	if err != nil {
		t.Fatal(err)
	}
	for name, credentials := range map[string]rpc.Credentials{"plain": {}, "TLS": secure} {
		t.Run(name, func(t *testing.T) {
			address, before := serveLargeAnswers(t, credentials), liveBytes()
			for range connections {
				answered := make(answers, 1)
				client := rpc.NewClientNetwork(answered, credentials)
				defer client.Close()
				for done := false; !done; done = <-answered {
					q := api.NewRequest(&api.ProduceRequest{Batch: make([]byte, 300_000)})
					client.Send(address, &api.Message{Body: &api.Message_Request{Request: q}})
				}
			}
			each := (liveBytes() - before) / connections
			t.Logf("both ends of a connection take %d KiB", each>>10)
			if each > 256<<10 {
				t.Error("an idle connection keeps a large buffer")
			}
		})
	}
}

func liveBytes() int {
	runtime.GC()
	runtime.GC() // the second collection empties the pools
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// answers is the inbox of a client. It gets true for an answer, and false for a broken link.
type answers chan bool

func (a answers) Receive(env.Endpoint, *api.Message, int) bool {
	a <- true
	return true
}

func (a answers) Lost(env.Endpoint) {
	select {
	case a <- false:
	default:
	}
}

// largeAnswers is the inbox of a node that answers every request with many bytes.
type largeAnswers struct{ network *rpc.Network }

func (*largeAnswers) Lost(env.Endpoint) {}

func (l *largeAnswers) Receive(from env.Endpoint, _ *api.Message, _ int) bool {
	r := api.NewResponse(&api.FetchResponse{Batches: make([]byte, 300_000)})
	l.network.Send(from, &api.Message{Body: &api.Message_Response{Response: r}})
	return true
}

func serveLargeAnswers(t *testing.T, credentials rpc.Credentials) env.Endpoint {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address, node := env.Endpoint(l.Addr().String()), &largeAnswers{}
	node.network = rpc.NewNetwork(address, node, credentials)
	go node.network.Serve(l)
	t.Cleanup(node.network.Close)
	return address
}
