package bridge

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var otherProtocols = map[string]string{
	"GET / HTTP/1.1":   `"GET "`,
	"\xff\xff\xff\xff": "no request",
	"\x00\x00\x00\x07": "no request",
}

func TestOtherProtocolsAreNamed(t *testing.T) {
	for sent, want := range otherProtocols {
		if _, _, err := readRequest(strings.NewReader(sent)); !errors.Is(err, errProtocol) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", sent, err, want)
		}
	}
}

func FuzzReadRequest(f *testing.F) {
	for sent := range otherProtocols {
		f.Add([]byte(sent))
	}
	f.Add(kmsg.NewRequestFormatter().AppendRequest(nil, kmsg.NewPtrMetadataRequest(), 7))
	f.Fuzz(func(t *testing.T, sent []byte) {
		h, frame, err := readRequest(bytes.NewReader(sent))
		var q kmsg.SASLAuthenticateRequest
		if err == nil && decodeRequest(h, frame, &q) == nil && !bytes.Contains(frame, q.SASLAuthBytes) {
			t.Errorf("%q is no part of %q", q.SASLAuthBytes, frame)
		}
		if err == nil && (!bytes.HasPrefix(sent, frame) || len(frame) != sizeBytes+int(int32At(sent, 0))) {
			t.Errorf("%q is not the first frame of %q", frame, sent)
		}
	})
}

func TestEveryVersionIsRewritten(t *testing.T) {
	ports, err := Listen([]string{"n1:9092", "n2:9092"})
	if err != nil {
		t.Fatal(err)
	}
	defer ports.Close()
	var port int32
	if _, err := fmt.Sscanf(strings.Split(ports.String(), ",")[1], "127.0.0.1:%d", &port); err != nil {
		t.Fatal(err)
	}
	for i, response := range responsesWith("n2", 9092) {
		for version := range response.MaxVersion() + 1 {
			got, err := ports.rewrite(header{key: kmsg.Key(response.Key()), version: version, correlation: 7}, framed(response, version))
			if want := framed(responsesWith(loopback, port)[i], version); err != nil || !bytes.Equal(got, want) {
				t.Errorf("%T v%d: got %q, %v; want %q", response, version, got, err, want)
			}
		}
	}
}

func responsesWith(host string, port int32) []kmsg.Response {
	return []kmsg.Response{
		&kmsg.MetadataResponse{Brokers: []kmsg.MetadataResponseBroker{{Host: host, Port: port}}},
		&kmsg.DescribeClusterResponse{Brokers: []kmsg.DescribeClusterResponseBroker{{Host: host, Port: port}}},
		&kmsg.ProduceResponse{Brokers: []kmsg.ProduceResponseBroker{{Host: host, Port: port}}},
		&kmsg.FetchResponse{Brokers: []kmsg.FetchResponseBroker{{Host: host, Port: port}}},
		&kmsg.ShareFetchResponse{NodeEndpoints: []kmsg.ShareFetchResponseNodeEndpoint{{Host: host, Port: port}}},
		&kmsg.ShareAcknowledgeResponse{NodeEndpoints: []kmsg.ShareAcknowledgeResponseNodeEndpoint{{Host: host, Port: port}}},
		&kmsg.FindCoordinatorResponse{Host: host, Port: port, Coordinators: []kmsg.FindCoordinatorResponseCoordinator{{Port: -1}, {Host: host, Port: port}}},
	}
}

func framed(response kmsg.Response, version int16) []byte {
	frame := []byte{0, 0, 0, 0, 0, 0, 0, 7}
	if response.SetVersion(version); response.IsFlexible() {
		frame = append(frame, 0)
	}
	frame = response.AppendTo(frame)
	frame[sizeBytes-1] = byte(len(frame) - sizeBytes)
	return frame
}
