package oracle

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

func TestARetryMayDifferOnlyInItsTimestamps(t *testing.T) {
	encode := func(p batch.Producer, value string, at api.Milliseconds) []byte {
		data, err := batch.Encode([]batch.Record{{Value: []byte(value), Timestamp: at}}, p, batch.Plain{})
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	first := encode(batch.Producer{ID: 7}, "a", 1)
	for _, test := range []struct {
		name         string
		stored, sent []byte
		want         bool
	}{
		{"a later timestamp", first, encode(batch.Producer{ID: 7}, "a", 2), true},
		{"another value", first, encode(batch.Producer{ID: 7}, "b", 2), false},
		{"another producer", first, encode(batch.Producer{ID: 8}, "a", 2), false},
		{"another epoch", first, encode(batch.Producer{ID: 7, Epoch: 1}, "a", 2), false},
		{"another sequence", first, encode(batch.Producer{ID: 7, Sequence: 1}, "a", 2), false},
		{"no idempotence", encode(batch.NoProducer, "a", 1), encode(batch.NoProducer, "a", 2), false},
		{"a malformed batch", first, first[:20], false},
	} {
		if got := isRestamped(test.stored, test.sent, batch.NewCodecs()); got != test.want {
			t.Errorf("%s: got %v, want %v", test.name, got, test.want)
		}
	}
}
