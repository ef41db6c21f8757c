package rpc

import (
	"errors"
	"net"
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
)

// serveAs serves at a listener, and advertises the given address.
func serveAs(t *testing.T, l net.Listener, advertised string) *Network {
	n := NewNetwork(env.Endpoint(advertised), &notes{}, Credentials{})
	go n.Serve(l)
	t.Cleanup(n.Close)
	return n
}

func TestOwnAddress(t *testing.T) {
	own, silent := listen(t, "127.0.0.1:0"), listen(t, "127.0.0.1:0")
	defer silent.Close()
	if err := serveAs(t, own, own.Addr().String()).WatchOwnAddress(); err != nil {
		t.Errorf("at its own address: %v", err)
	}
	second := serveAs(t, listen(t, "127.0.0.1:0"), silent.Addr().String())
	if err := second.CheckOwnAddress(); err != nil {
		t.Errorf("at an address without an answer: %v", err)
	}
	first := NewNetwork(second.address, &notes{}, Credentials{})
	if err := first.GuardBy(Guard{PeerSecret: "of another cluster"}); err != nil {
		t.Fatal(err)
	}
	go first.Serve(silent)
	defer first.Close()
	if err := second.WatchOwnAddress(); !errors.Is(err, ErrAddressTaken) {
		t.Errorf("once another node answers there: %v", err)
	}
}

// A peer that fails the handshake is there. A peer that refuses the connection is not.
func TestAccepts(t *testing.T) {
	s, other := serveGuarded(t, Guard{PeerSecret: "secret"}), serve(t)
	s.Send(other.address, batchFrom(1))
	s.await("the loss of the link", func() bool { return s.hasLost(other.address) })
	if !s.Accepts(other.address) {
		t.Error("a peer without the secret counts as absent")
	}
	other.Close()
	s.await("the peer's absence", func() bool {
		s.Send(other.address, batchFrom(1))
		return !s.Accepts(other.address)
	})
}
