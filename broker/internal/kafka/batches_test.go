package kafka

import (
	"bytes"
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/batch"
)

func TestBadBatchesGetKafkasCodes(t *testing.T) {
	k := newTestCluster(t).createTopic("orders", 1)
	flipped := func(at int, bits byte) *kmsg.ProduceRequest {
		q := produceBytes(0, 10)
		q.Topics[0].Partitions[0].Records[at] ^= bits
		return q
	}
	for _, row := range []struct {
		name string
		q    *kmsg.ProduceRequest
		want int16
	}{
		{"CRC", flipped(17, 1), codeCorruptMessage},
		{"base offset", flipped(7, 1), codeInvalidRecord},
		{"zstd", flipped(22, byte(batch.Zstd)), codeUnsupportedCompressionType},
		{"append time", flipped(22, 1<<3), codeInvalidTimestamp},
		{"transactional", flipped(22, 1<<4), codeTransactionalIDAuthorizationFailed},
		{"future", produceRecord(0, batch.NoProducer, batch.Record{Timestamp: math.MaxInt64}), codeInvalidTimestamp},
		{"size", produceBytes(0, 1<<20), codeMessageTooLarge},
	} {
		row.q.Version = 6
		if got := roundTrip[*kmsg.ProduceResponse](k, row.q).Topics[0].Partitions[0].ErrorCode; got != row.want {
			t.Errorf("%s: error %d, want %d", row.name, got, row.want)
		}
	}
}

func TestBatchesKeepTheirCompression(t *testing.T) {
	const afterLeaderEpoch = 16
	k := newTestCluster(t).createTopic("orders", 1)
	for offset, codec := range []batch.Codec{batch.NewGzip(), batch.NewSnappy(), batch.NewLZ4()} {
		sent, _ := batch.Encode([]batch.Record{{Value: make([]byte, 1000)}}, batch.NoProducer, codec)
		q := produceBytes(0, 0)
		q.Topics[0].Partitions[0].Records = sent
		roundTrip[*kmsg.ProduceResponse](k, q)
		got := roundTrip[*kmsg.FetchResponse](k, fetchFrom(int64(offset), 0)).Topics[0].Partitions[0].RecordBatches
		if !bytes.HasSuffix(got, sent[afterLeaderEpoch:]) {
			t.Errorf("%s: sent %x, fetched %x", codec.ID(), sent, got)
		}
	}
}
