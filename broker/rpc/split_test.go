package rpc

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/internal/session"
	"google.golang.org/grpc/credentials/insecure"
)

// The first bytes decide, however they are cut, and are not lost.
func TestFirstBytesDecide(t *testing.T) {
	for first, want := range map[string]bool{
		"PRI * HTTP/2.0": false, "\x16\x03\x01\x02": false, "": false,
		"\x00\x00\x00\x0a\x00": true, "PRIX": true, "PR": true,
	} {
		ours, theirs := net.Pipe()
		go func() {
			for i := range len(first) {
				theirs.Write([]byte{first[i]})
			}
			theirs.Close()
		}()
		c := &bufferedConn{Conn: ours}
		got := beginsAsKafka(c)
		if all, err := io.ReadAll(c); got != want || string(all) != first || err != nil {
			t.Errorf("%q is Kafka's: %v, want %v; then %q is read, with error %v", first, got, want, all, err)
		}
	}
}

// silentClient returns both ends of a connection that was silent until gRPC's handshake timed out.
func silentClient(t *testing.T) (session.Socket, net.Conn) {
	n, handed := NewNetwork("node:1", &notes{}, Credentials{}), make(chan session.Socket)
	t.Cleanup(n.Close)
	n.ServeKafkaBy(func(_ *session.Gate, s session.Socket) {
		s.Client.Trust()
		handed <- s
		<-n.closing
	})
	l := n.listener(0, listen(t, "127.0.0.1:0"))
	defer l.Close()
	theirs, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { theirs.Close() })
	ours, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	ours.SetDeadline(time.Now())
	if _, _, err := (splitter{insecure.NewCredentials(), n}).ServerHandshake(ours); err == nil {
		t.Fatal("the connection stays with gRPC")
	}
	return <-handed, theirs
}

func TestKafkaClientsMayBeginLate(t *testing.T) {
	ours, theirs := silentClient(t)
	theirs.Write([]byte("late"))
	theirs.Close()
	if got, err := io.ReadAll(ours); string(got) != "late" || err != nil {
		t.Errorf("read %q, %v", got, err)
	}
}
