package rpc_test

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/broker/server"
)

// founder returns the configuration of a node that founds a cluster if it finds none.
func founder(t *testing.T, files rpc.TLS, log *logged) server.Config {
	t.Helper()
	cfg := server.Config{Node: server.NodeConfig("v1"), Data: t.TempDir(), Listen: "127.0.0.1:0", Log: slog.New(slog.NewTextHandler(log, nil))}
	cfg.Node.Init, cfg.Node.JournalFileBytes = true, 1<<20
	if files.Given() {
		var err error
		if cfg.Credentials, err = files.ServerCredentials(); err != nil {
			t.Fatal(err)
		}
	}
	return cfg
}

// A node that may found a cluster notices a peer whose handshake fails, and logs the cause.
func TestFailedHandshakeIsSomebody(t *testing.T) {
	ours, theirs := newAuthority(t), newAuthority(t)
	plain, _ := startLoggedNode(t, rpc.Credentials{})
	secure, _ := ours.startNode(ours.issue("node"))
	misnamed, _ := ours.startNode(ours.issue("misnamed", setOtherHost))
	for _, c := range []struct {
		what, peer, secret, says string
		files                    rpc.TLS
	}{
		{"another name", misnamed, "", "its certificate is valid for", ours.issue("first")},
		{"another authority", secure, "", "authority that is not trusted", theirs.issue("second")},
		{"TLS against plain text", plain, "", "it speaks plain text", ours.issue("third")},
		{"plain text against TLS", secure, "", "it speaks TLS", rpc.TLS{}},
		{"a peer secret", plain, "secret", "peer secret", rpc.TLS{}},
	} {
		log := &logged{}
		cfg := founder(t, c.files, log)
		cfg.Node.Join, cfg.Auth.PeerSecret = []env.Endpoint{env.Endpoint(c.peer)}, c.secret
		node, err := server.Start(cfg)
		if err != nil {
			t.Fatal(err)
		}
		log.await(t, c.what, "founds a cluster only when")
		log.await(t, c.what, c.says)
		node.Kill()
	}
}

// A node that advertises the address of a running node ends, even if it does not trust that node's
// certificate.
func TestAddressOfAnotherNode(t *testing.T) {
	a := newAuthority(t)
	files := a.issue("node")
	files.CA = ""
	taken, _ := a.startNode(files)
	cfg := founder(t, files, &logged{})
	cfg.Node.Address = env.Endpoint(taken)
	node, err := server.Start(cfg)
	if err == nil { // the first probe was too slow
		defer node.Kill()
		select {
		case <-node.Failed():
			err = node.Err()
		case <-time.After(time.Minute):
		}
	}
	if !errors.Is(err, rpc.ErrAddressTaken) {
		t.Errorf("the node ends with %v", err)
	}
}
