package verify

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// cannedConn ignores requests, and has fixed answers.
type cannedConn struct {
	net.Conn
	answers io.Reader
}

func (c cannedConn) Write(b []byte) (int, error) { return len(b), nil }
func (c cannedConn) Read(b []byte) (int, error)  { return c.answers.Read(b) }

// refusalsIn sends a request with the correlation id 1, and returns what is counted in the answers.
func refusalsIn(t *testing.T, q kmsg.Request, answers []byte) []Refusal {
	var counted refusals
	canned := cannedConn{answers: iotest.HalfReader(bytes.NewReader(answers))}
	conn := &countingConn{Conn: canned, refusals: &counted, asked: map[int32]kmsg.Response{}}
	_, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, q, 1))
	must(err)
	if got, err := io.ReadAll(conn); err != nil || !bytes.Equal(got, answers) {
		t.Errorf("the client gets other bytes than the broker has sent: %v", err)
	}
	return counted.list()
}

func refusedProduce(version int16, id int32, codes ...int16) []byte {
	answer := kmsg.ProduceResponse{Version: version, Topics: make([]kmsg.ProduceResponseTopic, 1)}
	for _, code := range codes {
		answer.Topics[0].Partitions = append(answer.Topics[0].Partitions, kmsg.ProduceResponseTopicPartition{ErrorCode: code})
	}
	frame := kbin.AppendInt32(nil, id)
	if answer.IsFlexible() {
		frame = append(frame, 0)
	}
	return kbin.AppendBytes(nil, answer.AppendTo(frame))
}

func TestRefusalsAreCountedOncePerAnswer(t *testing.T) {
	few := kerr.NotEnoughReplicas.Code
	want := []Refusal{{"Produce", "NOT_ENOUGH_REPLICAS", 1}, {"Produce", "error code 9999", 1}}
	for _, version := range []int16{3, 12} {
		unasked := refusedProduce(version, 2, kerr.CorruptMessage.Code)
		answers := append(unasked, refusedProduce(version, 1, 0, few, 9999, few)...)
		if got := refusalsIn(t, &kmsg.ProduceRequest{Version: version}, answers); !slices.Equal(got, want) {
			t.Errorf("version %d: got %v, want %v", version, got, want)
		}
	}
}

// The counting replaces the dialer, which must not turn TLS off.
func TestRefusalsAreCountedAboveTLS(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	trusting := &tls.Config{RootCAs: x509.NewCertPool()}
	trusting.RootCAs.AddCert(server.Certificate())
	address := server.Listener.Addr().String()
	r := &Run{config: Config{Bootstrap: []string{address}, Options: []kgo.Opt{kgo.DialTLSConfig(trusting)}}}
	must(r.countRefusals())

	client, err := kgo.NewClient(r.options()...)
	must(err)
	defer client.Close()
	dial := client.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	conn, err := dial(t.Context(), "tcp", address)
	must(err)
	defer conn.Close()
	if _, encrypted := conn.(*countingConn).Conn.(*tls.Conn); !encrypted {
		t.Error("the connection has no TLS")
	}
}

func FuzzRefusals(f *testing.F) {
	f.Add(int16(0), int16(12), refusedProduce(12, 1, 19))
	f.Add(int16(1), int16(4), []byte("HTTP/1.1 400 Bad Request\r\n"))
	f.Add(int16(3), int16(9), []byte{0, 0, 0, 9, 0, 0, 0, 1, 0xff, 0xff, 0xff, 0xff, 0x0f})
	f.Fuzz(func(t *testing.T, key, version int16, answers []byte) {
		if q := kmsg.RequestForKey(key); q != nil && 0 <= version && version <= q.MaxVersion() {
			q.SetVersion(version)
			refusalsIn(t, q, answers)
		}
	})
}
