package kafkaserver_test

import (
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/batch"
)

// wire is a client's end of a connection. It uses only versions without tagged fields.
type wire struct {
	net.Conn
	t testing.TB
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func encode(requests ...kmsg.Request) (frames []byte) {
	for _, q := range requests {
		frames = append(frames, kmsg.NewRequestFormatter().AppendRequest(nil, q, 1)...)
	}
	return frames
}

func (w wire) send(frames []byte) {
	w.t.Helper()
	_, err := w.Write(frames)
	check(w.t, err)
}

func (w wire) receive(q kmsg.Request) kmsg.Response {
	w.t.Helper()
	var head struct{ Size, Correlation int32 }
	check(w.t, binary.Read(w, binary.BigEndian, &head))
	body, r := make([]byte, head.Size-4), q.ResponseKind()
	_, err := io.ReadFull(w, body)
	check(w.t, err)
	if r.IsFlexible() && r.Key() != kmsg.ApiVersions.Int16() {
		body = body[1:] // the tags of the header
	}
	check(w.t, r.ReadFrom(body))
	return r
}

func (w wire) ask(q kmsg.Request) kmsg.Response {
	w.t.Helper()
	w.send(encode(q))
	return w.receive(q)
}

// metadata asks for topic t.
func metadata() kmsg.Request {
	return &kmsg.MetadataRequest{Version: 4, AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}
}

func produce(acks int16, records []byte) kmsg.Request {
	return &kmsg.ProduceRequest{Version: 7, Acks: acks, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}},
	}}
}

func produced(r kmsg.Response) kmsg.ProduceResponseTopicPartition {
	return r.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
}

func fetch(offset int64, wait time.Duration) kmsg.Request {
	return &kmsg.FetchRequest{Version: 4, ReplicaID: -1, MinBytes: 1, MaxBytes: 50 << 20, MaxWaitMillis: int32(wait.Milliseconds()), Topics: []kmsg.FetchRequestTopic{
		{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{{FetchOffset: offset, PartitionMaxBytes: 8 << 20}}},
	}}
}

func fetched(r kmsg.Response) []byte {
	return r.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches
}

func batchOf(t testing.TB, value []byte, codec batch.Codec) []byte {
	data, err := batch.Encode([]batch.Record{{Value: value}}, batch.NoProducer, codec)
	check(t, err)
	return data
}

// logged collects the lines of a log.
type logged struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logged) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logged) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), text)
}
