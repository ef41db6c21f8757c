package rpc_test

import (
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/rpc"
)

// stage is the configuration of a node at some point of a change of security.
type stage struct {
	name string
	// listener is zero for a node without security by listener.
	listener rpc.Security
	files    rpc.TLS
	guard    rpc.Guard
}

// Nodes of neighbouring stages talk to each other, both ways. A fallback hides no mistake, and ends with the change.
func TestNodesChangeTheirSecurity(t *testing.T) {
	a := newAuthority(t)
	mutual := a.issue("node")
	foreign := newAuthority(t).issue("node")
	at := func(name string, plain, encrypted rpc.Protocol, files rpc.TLS, secret string, optional bool) stage {
		shown := files
		if encrypted == rpc.SASLSSL {
			shown.CA = "" // asks for no certificate
		}
		return stage{
			name: name, listener: rpc.Security{Plain: plain, Encrypted: encrypted, Files: shown}, files: files,
			guard: rpc.Guard{Required: true, SuperUsers: []string{"User:CN=node"}, PeerSecret: secret, PeerAuthOptional: optional},
		}
	}
	var (
		open        = stage{name: "open"}
		secretOnly  = stage{name: "logins in plain text", guard: rpc.Guard{Required: true, PeerSecret: "s"}}
		tlsOnly     = stage{name: "TLS without logins", files: mutual}
		toLogins    = at("to logins", rpc.Plaintext, "", rpc.TLS{}, "s", true)
		toTLS       = at("from logins to TLS", rpc.SASLPlaintext, rpc.SASLSSL, mutual, "s", false)
		fromTLS     = at("from TLS to logins", "", rpc.SSL, mutual, "s", true)
		toBoth      = at("to TLS and logins", rpc.Plaintext, rpc.SASLSSL, mutual, "s", true)
		both        = at("TLS and logins", "", rpc.SASLSSL, mutual, "s", false)
		toMutual    = at("to certificates", rpc.Plaintext, rpc.SSL, mutual, "", true)
		certified   = at("certificates", "", rpc.SSL, mutual, "", false)
		otherSecret = at("another secret", rpc.Plaintext, rpc.SASLSSL, mutual, "t", true)
		otherCA     = at("another CA", rpc.Plaintext, rpc.SASLSSL, foreign, "s", true)
	)
	for _, change := range [][]stage{
		{open, toBoth, toBoth, both, both},
		{open, toMutual, toMutual, certified, certified},
		{open, toLogins, toLogins, secretOnly},
		{secretOnly, toTLS, toTLS, both},
		{tlsOnly, fromTLS, fromTLS, both},
	} {
		for i := range len(change) - 1 {
			wantLinks(t, change[i], change[i+1], true)
		}
	}
	for _, pair := range [][2]stage{
		{open, both}, {open, certified}, {open, toTLS}, {secretOnly, both}, {tlsOnly, both}, {toBoth, otherSecret}, {toBoth, otherCA},
	} {
		wantLinks(t, pair[0], pair[1], false)
	}
}

// wantLinks checks whether the first message of each node reaches the other.
func wantLinks(t *testing.T, one, other stage, want bool) {
	t.Run(one.name+" with "+other.name, func(t *testing.T) {
		for _, pair := range [][2]stage{{one, other}, {other, one}} {
			from, to := startStage(t, pair[0]), startStage(t, pair[1])
			from.Send(to.address, &api.Message{Body: &api.Message_Request{Request: &api.Request{Id: 1}}})
			for end := time.Now().Add(time.Minute); !to.heard.Load() && !from.lost.Load(); time.Sleep(time.Millisecond) {
				if time.Now().After(end) {
					t.Fatal("the message is neither delivered nor lost")
				}
			}
			if got := to.heard.Load(); got != want {
				t.Errorf("%q reaches %q: %v", pair[0].name, pair[1].name, got)
			}
		}
	})
}

// stagedNode is the network of a node, and its inbox.
type stagedNode struct {
	*rpc.Network
	address     env.Endpoint
	heard, lost atomic.Bool
}

func (n *stagedNode) Receive(env.Endpoint, *api.Message, int) bool {
	n.heard.Store(true)
	return true
}

func (n *stagedNode) Lost(env.Endpoint) { n.lost.Store(true) }

func startStage(t *testing.T, s stage) *stagedNode {
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	var c rpc.Credentials
	if s.files.Given() {
		c, err = s.files.ServerCredentials()
		must(err)
	}
	n := &stagedNode{address: env.Endpoint(l.Addr().String())}
	n.Network = rpc.NewNetwork(n.address, n, c)
	if s.listener != (rpc.Security{}) {
		must(n.SecureBy([]rpc.Security{s.listener}))
	}
	must(n.GuardBy(s.guard))
	go n.Serve(l)
	t.Cleanup(n.Close)
	return n
}
