package batch

import (
	"math"
	"slices"
	"testing"
)

// The headers of several records share an allocation. Appending to one record's headers must not
// overwrite those of the next record.
func TestHeadersOfRecordsAreApart(t *testing.T) {
	data := encode(t, Plain{}, NoProducer, Record{Headers: []Header{{Key: "a"}}}, Record{Headers: []Header{{Key: "b"}}})
	records, err := Records(data, plain)
	if err != nil {
		t.Fatal(err)
	}
	records[0].Headers = append(records[0].Headers, Header{Key: "c"})
	if records[1].Headers[0].Key != "b" {
		t.Error(records)
	}
}

func TestEstimateCount(t *testing.T) {
	data := encode(t, Plain{}, NoProducer, Record{}, Record{}, Record{})
	if n := EstimateCount(slices.Concat(data, data, data[:10])); n != 6 {
		t.Errorf("%d records in two batches of 3", n)
	}
	order.PutUint32(data[atCount:], math.MaxUint32)
	if n := EstimateCount(data); n > len(data)/minRecordSize {
		t.Errorf("%d records in %d bytes", n, len(data))
	}
}
