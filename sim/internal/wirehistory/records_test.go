package wirehistory

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/histories"
)

// A log has the same batch at offsets 0 and 1. Its values must show the checker whether that is right.
func TestValuesOfEqualBatches(t *testing.T) {
	for _, test := range []struct {
		name     string
		producer batch.Producer
		sends    int
		want     []histories.Value
	}{
		{"sent twice, and the second came first", batch.NoProducer, 2, []histories.Value{2, 1}},
		{"sent once", batch.NoProducer, 1, []histories.Value{1, 1}},
		{"an idempotent retry", batch.Producer{ID: 7}, 2, []histories.Value{1, 1}},
		{"never sent", batch.NoProducer, 0, []histories.Value{histories.Unreadable, histories.Unreadable}},
	} {
		data, err := batch.Encode([]batch.Record{{Timestamp: 1}}, test.producer, batch.Plain{})
		if err != nil {
			t.Fatal(err)
		}
		r := newRecords(batch.NewCodecs())
		var last *operation
		for range test.sends {
			last = r.sent(&operation{}, data)
		}
		var log []byte
		for offset := range api.Offset(2) {
			batch.SetBaseOffset(data, offset)
			log = append(log, data...)
		}
		fetched, _ := r.fetched(&operation{}, &api.FetchResponse{Batches: log})
		if last != nil {
			r.place(last, 0)
		}
		r.identifyFetched()
		if got := []histories.Value{fetched[0].Value, fetched[1].Value}; !slices.Equal(got, test.want) {
			t.Errorf("%s: the values are %v, want %v", test.name, got, test.want)
		}
	}
}
