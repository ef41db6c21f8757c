package kafka

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/world"
)

func TestBadPrefixesAreRefused(t *testing.T) {
	for _, prefix := range []string{
		"\x7f\xff\xff\xff", "\x80\x00\x00\x00", "\x00\x00\x00\x00", "GET / HT",
		"\x00\x00\x00\x20\x03\xe7\x00\x00", // an unknown key
		"\x00\x00\x00\x20\x00\x00\x00\x02", // Produce v2
		"\x02\x00\x00\x00\x00\x03\x00\x01", // Metadata of 32 MiB
	} {
		if size, err := NewConn(Config{}).FrameSize([]byte(prefix)); err == nil {
			t.Errorf("%q begins a frame of %d bytes", prefix, size)
		}
	}
}

func TestCountsAreBoundedBeforeDecoding(t *testing.T) {
	frame := frameOf(&kmsg.ProduceRequest{Version: 9, Topics: make([]kmsg.ProduceRequestTopic, maxElements+1)}, 0)
	x := exchange{conn: NewConn(Config{})}
	if err := x.decode(frame); !errors.Is(err, errElements) || x.request.(*kmsg.ProduceRequest).Topics != nil {
		t.Errorf("the request was decoded: %v", err)
	}
}

// FuzzRequests sends frames to a simulated cluster. Neither the gateway nor a node may panic.
func FuzzRequests(f *testing.F) {
	for _, q := range filledRequests() {
		f.Add(frameOf(q, 0)[sizeBytes:])
	}
	var c *testCluster
	f.Fuzz(func(t *testing.T, request []byte) {
		const clientsPerCluster = 300
		if c == nil || c.clients > clientsPerCluster {
			c = newTestCluster(t)
			c.StopOracle("the cluster outlives the test of one input")
			c.createTopic("orders", 2)
		}
		c.World.Failed = func(h *world.Host, what string) { t.Errorf("%s panicked: %s", h.Name, what) }
		k := c.connect(int32(len(request)%3+1), Config{AutoCreateTopics: true})
		k.conn.Receive(k.place.Clock.Now(), append(order.AppendUint32(nil, uint32(len(request))), request...))
		k.Flush()
		c.Run(20 * env.Millisecond)
		if len(k.received) > 0 && int(order.Uint32(k.received)) != len(k.received)-sizeBytes {
			t.Errorf("the answer is not one frame: %x", k.received)
		}
	})
}
