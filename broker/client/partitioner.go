package client

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
)

// AnyPartition lets the client choose the partition. Records with equal keys go to the same
// partition, by the hash that Kafka's clients use. Records without a key go to one random partition
// for about a batch, and then the client chooses again. They avoid partitions that are unavailable.
const AnyPartition int32 = -1

// partitioner distributes a topic's records over its partitions.
type partitioner struct {
	partitions int32
	// until is when the client asks again for the number of partitions.
	until time.Time
	// sticky is the current partition for records without a key.
	sticky int32
	// left is how many more bytes go to that partition before another is chosen.
	left int
}

const (
	// spreadAge is how long the client caches a topic's number of partitions. During that time, added
	// partitions may get no records.
	spreadAge = time.Minute
	// stickyBytes is how many bytes of records without a key go to one partition before the client
	// chooses again. Switching more often would make batches small (KIP-794).
	stickyBytes = 16 << 10
	// maxSpreads limits the number of topics whose partitioners are cached in Client.spread.
	maxSpreads = 65_536
)

// choose returns the partition for the records of one call. key is the key of the first record, and
// bytes is the size of all records.
func (c *Client) choose(s *partitioner, key []byte, bytes int) int32 {
	if key != nil {
		return int32(murmur2(key)&0x7fffffff) % s.partitions
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.left <= 0 {
		s.sticky, s.left = int32(c.random.Below(int64(s.partitions))), stickyBytes
	}
	s.left -= bytes
	return s.sticky
}

// partitionerOf returns a topic's partitioner, and looks the topic up on first use. An expired
// partitioner is still returned while it is refreshed in the background, so that a slow or failed
// refresh does not affect a produce.
func (c *Client) partitionerOf(ctx context.Context, topic string) (*partitioner, error) {
	c.mu.Lock()
	s, now := c.spread[topic], time.Now()
	old := s != nil && now.After(s.until)
	if old {
		s.until = now.Add(spreadAge)
	}
	c.mu.Unlock()
	if s == nil {
		return c.lookUp(ctx, topic)
	}
	if old {
		go func() { _, _ = c.lookUp(context.Background(), topic) }()
	}
	return s, nil
}

// checkPartitionCount forgets the cached number of a topic's partitions if a chosen partition does
// not exist. That happens when the topic was deleted and created again with fewer partitions.
func (c *Client) checkPartitionCount(topic string, r core.Result) {
	if r.Err.GetCode() != api.Code_UNKNOWN_TOPIC_OR_PARTITION {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.spread, topic)
}

// lookUp asks for a topic's number of partitions and makes a new partitioner. If the topic does not
// exist, it forgets the old partitioner.
func (c *Client) lookUp(ctx context.Context, topic string) (*partitioner, error) {
	n, err := c.partitionCount(ctx, topic)
	c.mu.Lock()
	defer c.mu.Unlock()
	if errors.Is(err, ErrUnknownTopic) {
		delete(c.spread, topic)
	}
	if err != nil {
		return nil, err
	}
	if len(c.spread) >= maxSpreads {
		clear(c.spread)
	}
	s := &partitioner{partitions: n, until: time.Now().Add(spreadAge)}
	c.spread[topic] = s
	return s, nil
}

// partitionCount asks for a topic's number of partitions on behalf of a produce. Its errors say
// that the produce definitely failed, because no record has been sent yet.
func (c *Client) partitionCount(ctx context.Context, topic string) (int32, error) {
	m, err := c.Metadata(ctx, topic)
	op := "produce to " + topic
	if e := (*Error)(nil); errors.As(err, &e) && e.Code != api.Code_UNKNOWN_TOPIC_OR_PARTITION {
		return 0, &Error{Op: op, Code: e.Code, Definite: true, Message: "cannot look up the topic's partitions: " + e.Message, cause: e.cause}
	}
	for _, t := range m.GetTopics() {
		if t.Name == topic && len(t.Partitions) > 0 {
			return int32(len(t.Partitions)), nil
		}
	}
	return 0, &Error{Op: op, Code: api.Code_UNKNOWN_TOPIC_OR_PARTITION, Definite: true, Message: "there is no such topic; create it, or check the name"}
}

// murmur2 is Austin Appleby's MurmurHash2, 32 bits, with Kafka's seed.
func murmur2(data []byte) uint32 {
	const seed, m, r = 0x9747b28c, 0x5bd1e995, 24
	h := seed ^ uint32(len(data))
	for ; len(data) >= 4; data = data[4:] {
		k := binary.LittleEndian.Uint32(data) * m
		k = (k ^ k>>r) * m
		h = h*m ^ k
	}
	for i := len(data) - 1; i >= 0; i-- {
		h ^= uint32(data[i]) << (8 * i)
	}
	if len(data) > 0 {
		h *= m
	}
	h = (h ^ h>>13) * m
	return h ^ h>>15
}
