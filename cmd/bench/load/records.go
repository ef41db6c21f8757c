package load

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-mq/reprise/cmd/bench/cluster"
)

// startMark and endMark are the values of the first and last record of each partition. A consumer
// reads up to endMark rather than up to an expected count, so it notices duplicates as well as
// losses.
const startMark, endMark = "start", "end"

// noise is the random data from which record values are sliced. It is larger than a batch, so the
// values in one batch differ and do not compress.
var noise = func() []byte {
	b := make([]byte, 4<<20)
	_, _ = rand.Read(b) // never fails
	return b
}()

// events takes the place of noise in loads with a codec. It compresses like an application's JSON.
var events = func() (b []byte) {
	for at := 0; len(b) < len(noise); at += 8 {
		n := binary.BigEndian.Uint32(noise[at:])
		b = fmt.Appendf(b, `{"event":"page_view","session":"%x","path":"/items/%d","load_ms":%d,"cached":%t}`,
			noise[at+4:at+8], n>>12, n>>1%2048, n%2 == 0)
	}
	return b
}()

// record returns the partition and the value of record i. The value points into a shared buffer,
// and must not be modified.
func (t *trial) record(i int) (int32, []byte) {
	size, partitions := t.options.RecordBytes, int(t.options.Partitions)
	at := i * size % (len(noise) - size)
	source := noise
	if t.options.Codec != cluster.Uncompressed {
		source = events
	}
	return int32(i % partitions), source[at : at+size]
}

// mark appends a record with the value mark (startMark or endMark) to each partition.
func (t *trial) mark(ctx context.Context, mark string) error {
	var all errgroup.Group
	for p := range t.options.Partitions {
		all.Go(func() error { return t.topic.Produce(ctx, p, []byte(mark)) })
	}
	if err := all.Wait(); err != nil {
		return fmt.Errorf("produce the %s marks: %w", mark, err)
	}
	return nil
}

// consume reads each partition up to its endMark record, and passes every record to visit. It
// returns the number of records, not counting startMark and endMark.
func (t *trial) consume(ctx context.Context, visit func(value []byte)) (records int, err error) {
	unfinished := t.options.Partitions
	err = t.topic.Consume(ctx, func(value []byte) bool {
		visit(value)
		if len(value) == t.options.RecordBytes {
			records++
		} else if string(value) == endMark {
			unfinished--
		}
		return unfinished > 0
	})
	if err != nil {
		return 0, fmt.Errorf("consume, after %d records: %w", records, err)
	}
	return records, nil
}

func checkCount(acknowledged, consumed int) error {
	if consumed != acknowledged {
		return fmt.Errorf("%d records were acknowledged, but %d were consumed", acknowledged, consumed)
	}
	return nil
}

// readBack appends endMark to each partition, consumes the topic, and checks that it holds as many
// records as were acknowledged. It returns the cost of consuming.
func (t *trial) readBack(ctx context.Context, acknowledged int) (cost, error) {
	if err := t.mark(ctx, endMark); err != nil {
		return cost{}, err
	}
	return t.costOf(func() error {
		consumed, err := t.consume(ctx, func([]byte) {})
		if err != nil {
			return err
		}
		return checkCount(acknowledged, consumed)
	})
}
