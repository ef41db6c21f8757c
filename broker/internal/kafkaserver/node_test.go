package kafkaserver_test

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/rpc/tlstest"
	"github.com/reprise-mq/reprise/broker/server"
)

const patience = 2 * time.Minute

// startNode starts a real node with the smallest budget of memory, and returns its address.
func startNode(t *testing.T, change func(*server.Config)) (string, *logged) {
	log := &logged{}
	cfg := server.Config{
		Node: server.NodeConfig("test"), Data: t.TempDir(), Listen: "127.0.0.1:0", AutoCreateTopics: true,
		Log: slog.New(slog.NewTextHandler(log, nil)),
	}
	cfg.Node.Init, cfg.Node.JournalFileBytes, cfg.Node.MemoryBytes = true, 4<<20, 8<<20
	change(&cfg)
	s, err := server.Start(cfg)
	check(t, err)
	t.Cleanup(s.Kill)
	await(t, "the node", s.Serves)
	return s.Address(), log
}

func await(t testing.TB, what string, is func() bool) {
	t.Helper()
	for end := time.Now().Add(patience); !is(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("waited in vain for %s", what)
		}
	}
}

func dial(t testing.TB, address string) wire {
	conn, err := net.Dial("tcp", address)
	check(t, err)
	t.Cleanup(func() { conn.Close() })
	check(t, conn.SetDeadline(time.Now().Add(patience)))
	return wire{conn, t}
}

func (w wire) createTopic() wire {
	w.ask(metadata())
	await(w.t, "topic t", func() bool { return produced(w.ask(produce(-1, batchOf(w.t, nil, batch.Plain{})))).ErrorCode == 0 })
	return w
}

// roundTrip produces random values of the given sizes without waiting for the answers, and reads them back.
func (w wire) roundTrip(sizes ...int) {
	w.t.Helper()
	var values [][]byte
	for i, size := range sizes {
		values = append(values, make([]byte, size))
		prng.New(uint64(i)).Read(values[i])
		w.send(encode(produce(-1, batchOf(w.t, values[i], batch.Plain{}))))
	}
	var end int64
	for range sizes {
		p := produced(w.receive(produce(-1, nil)))
		if end = p.BaseOffset + 1; p.ErrorCode != 0 {
			w.t.Fatalf("a produce fails with code %d", p.ErrorCode)
		}
	}
	for len(values) > 0 {
		for data := fetched(w.ask(fetch(end-int64(len(values)), 0))); len(data) > 0; values = values[1:] {
			first, rest, err := batch.Next(data)
			check(w.t, err)
			if records, err := batch.Records(first, batch.NewCodecs()); err != nil || !bytes.Equal(records[0].Value, values[0]) {
				w.t.Fatalf("the value of %d bytes has changed; error %v", len(values[0]), err)
			}
			data = rest
		}
	}
}

// expectEnd waits until the node has closed the connection.
func (w wire) expectEnd() {
	w.t.Helper()
	if _, err := io.Copy(io.Discard, w); errors.Is(err, os.ErrDeadlineExceeded) {
		w.t.Fatal("the connection stays open")
	}
}

// mixedSizes lie on both sides of the sizes of the buffers. They repeat, so that buffers are reused.
var mixedSizes = []int{1, 4000, 4100, 32 << 10, 70 << 10, 1e6, 1e6, 3, 1e6, 300 << 10, 4000, 1e6, 4100}

// addressByGRPC returns the first node's address, as our own client is told it.
func addressByGRPC(t *testing.T, cfg client.Config) string {
	c, err := client.New(cfg)
	check(t, err)
	defer c.Close(t.Context())
	m, err := c.Metadata(t.Context())
	check(t, err)
	return m.GetNodes()[0].GetAddress()
}

func TestEachListenerHasBothProtocols(t *testing.T) {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	outside := free.Addr().String()
	_, port, _ := net.SplitHostPort(outside)
	free.Close()
	inside, _ := startNode(t, func(cfg *server.Config) {
		cfg.ExtraListen, cfg.Node.ExtraAddresses = []string{outside}, []string{"localhost:" + port}
	})
	for at, want := range map[string]string{inside: inside, outside: "localhost:" + port} {
		w := dial(t, at).createTopic()
		w.roundTrip(mixedSizes...)
		told := w.ask(metadata()).(*kmsg.MetadataResponse).Brokers[0]
		if own := addressByGRPC(t, client.Config{Bootstrap: []string{at}}); own != want || fmt.Sprint(told.Host, ":", told.Port) != want {
			t.Errorf("clients at %s are told %s and %+v, want %s", at, own, told, want)
		}
	}
}

func TestBothProtocolsUnderTLS(t *testing.T) {
	ca, err := tlstest.New(t.TempDir())
	check(t, err)
	files, err := ca.Issue("admin")
	check(t, err)
	files.Requested = true
	credentials, err := files.ServerCredentials()
	check(t, err)
	at, log := startNode(t, func(cfg *server.Config) {
		cfg.Credentials, cfg.Auth = credentials, server.Auth{Required: true, SuperUsers: []string{"User:CN=admin"}}
	})
	if got := addressByGRPC(t, client.Config{Bootstrap: []string{at}, Credentials: credentials}); got != at {
		t.Errorf("gRPC is told %s, want %s", got, at)
	}
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	check(t, err)
	roots := x509.NewCertPool()
	roots.AddCert(pair.Leaf)
	dialTLS := func(version uint16, shown ...tls.Certificate) wire {
		return wire{tls.Client(dial(t, at), &tls.Config{RootCAs: roots, ServerName: "127.0.0.1", MaxVersion: version, Certificates: shown}), t}
	}
	dialTLS(tls.VersionTLS12, pair).createTopic().roundTrip(mixedSizes...)
	dialTLS(tls.VersionTLS13, pair).roundTrip(mixedSizes...)

	for why, w := range map[string]wire{"asks who you are": dialTLS(tls.VersionTLS13), "it speaks plain text": dial(t, at)} {
		w.send(encode(metadata()))
		w.expectEnd()
		await(t, why, func() bool { return log.count(why) == 1 })
	}
	chatty := dialTLS(tls.VersionTLS13)
	go chatty.Write(bytes.Repeat(encode(&kmsg.ApiVersionsRequest{}), 10_000))
	chatty.expectEnd()
}

func TestProducesWithoutAcksBeforeAClose(t *testing.T) {
	const records = 500
	at, _ := startNode(t, func(*server.Config) {})
	reader, writer := dial(t, at).createTopic(), dial(t, at)
	writer.send(bytes.Repeat(encode(produce(0, batchOf(t, []byte("x"), batch.Plain{}))), records))
	writer.Close()
	await(t, "the last record", func() bool { return len(fetched(reader.ask(fetch(records, 0)))) > 0 })
}

func TestADeadNodeLeavesTheMetadata(t *testing.T) {
	c := embed.Run(t, embed.Config{AutoCreateTopics: true})
	expectUp := func(at *embed.Node, want int) {
		w := dial(t, at.Address())
		await(t, "the list of brokers", func() bool {
			m := w.ask(metadata()).(*kmsg.MetadataResponse)
			return len(m.Brokers) == want && m.Topics[0].ErrorCode == 0 && len(m.Topics[0].Partitions[0].ISR) == want
		})
	}
	expectUp(c.Node(2), 3)
	c.Node(1).Kill()
	expectUp(c.Node(2), 2)
	expectUp(c.Node(3), 2)
	check(t, c.Node(1).Start())
	expectUp(c.Node(3), 3)
}
