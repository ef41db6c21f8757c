package world

import (
	"bytes"
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/netsim"
)

// sink keeps what arrives on a stream.
type sink struct {
	data           []byte
	pieces, closes int
}

func (s *sink) Received(data []byte) { s.data, s.pieces = append(s.data, data...), s.pieces+1 }
func (s *sink) Closed()              { s.closes++ }

// A stream delivers its bytes in order, in other pieces than were written, and then its end. That
// also holds across a pause of the receiver.
func TestStreamCarriesBytes(t *testing.T) {
	const writes = 200
	w, hosts, _ := startTalkers(t, "c", "n")
	var client, server sink
	hosts["n"].Listen(func(*Stream) Receiver { return &server })
	s := hosts["c"].Dial("n", &client)
	var sent []byte
	for i := range writes {
		if i == writes-5 {
			hosts["n"].Pause()
		}
		data := bytes.Repeat([]byte{byte(i), 1, 2}, 10)
		sent = append(sent, data...)
		s.Write(data)
		w.pass(env.Millisecond)
	}
	s.Close()
	w.pass(env.Second)
	hosts["n"].Resume()
	w.pass(env.Second)
	if !bytes.Equal(server.data, sent) || server.pieces <= writes || server.closes != 1 || client.closes != 0 {
		t.Errorf("%d of %d bytes arrived in %d pieces; the ends got %d and %d calls of Closed", len(server.data), len(sent), server.pieces, client.closes, server.closes)
	}
}

// A stream that breaks loses what is on its way, and each end that still runs notices it once. A new
// stream is then refused.
func TestStreamBreaks(t *testing.T) {
	for _, c := range []struct {
		name         string
		fault        func(*testWorld, *Host)
		serverCloses int
	}{
		{"cut", func(w *testWorld, _ *Host) { w.StartFault(1, netsim.Fault{Cut: true}) }, 1},
		{"kill", func(_ *testWorld, n *Host) { n.Kill() }, 0},
		{"restart without a listener", func(w *testWorld, n *Host) { n.Kill(); w.start(n) }, 0},
	} {
		w, hosts, _ := startTalkers(t, "c", "n")
		var client, second, server sink
		hosts["n"].Listen(func(*Stream) Receiver { return &server })
		s := hosts["c"].Dial("n", &client)
		s.Write([]byte("first"))
		w.pass(env.Second)
		s.Write([]byte("lost"))
		c.fault(w, hosts["n"])
		hosts["c"].Dial("n", &second).Write([]byte("refused"))
		w.pass(env.Second)
		if string(server.data) != "first" || server.closes != c.serverCloses || client.closes != 1 || second.closes != 1 {
			t.Errorf("%s: the server has %+v, the client %+v, and the second stream %+v", c.name, server, client, second)
		}
	}
}
