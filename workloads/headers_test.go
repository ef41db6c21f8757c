package workloads

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/histories"
)

func TestChangedHeadersAreCorruption(t *testing.T) {
	for name, change := range map[string]func(*batch.Record){
		"lost":          func(r *batch.Record) { r.Headers = nil },
		"reordered":     func(r *batch.Record) { slices.Reverse(r.Headers) },
		"null is empty": func(r *batch.Record) { r.Headers[2].Value = []byte{} },
		"another's":     func(r *batch.Record) { r.Value = histories.Payload(8, 100) },
	} {
		records := []batch.Record{{Value: histories.Payload(7, 100)}}
		AddHeaders(records)
		if got := ParseRecord(0, records[0]); got != (histories.Record{Value: 7}) {
			t.Fatalf("an intact record is %+v", got)
		}
		if change(&records[0]); !ParseRecord(0, records[0]).Corrupt {
			t.Errorf("%s: the record counts as intact", name)
		}
	}
}
