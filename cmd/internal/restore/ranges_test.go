package restore

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

func TestEndsOfRanges(t *testing.T) {
	for _, c := range []struct {
		name       string
		codec      batch.Codec
		valueBytes int
		// The log has count batches of one record, step offsets apart, and ends at count*step.
		count, step api.Offset
		want        []api.Offset
	}{
		{"small compressed batches", batch.NewSnappy(), 300, 2000, 3, []api.Offset{5998, 6000}},
		{"size as sent", batch.Plain{}, rangeBytes / 3, 5, 1, []api.Offset{2, 4, 5}},
		{"size decompressed", batch.NewSnappy(), unpackedBytes / 3, 5, 1, []api.Offset{2, 4, 5}},
		{"large batches", batch.Plain{}, rangeBytes, 2, 1, []api.Offset{1, 2}},
		{"long gap", batch.Plain{}, 0, 1, 1<<60 + 7, []api.Offset{1, 1<<60 + 1, 1<<60 + 7}},
	} {
		var ends []api.Offset
		cut := cutter{checker: &batch.Checker{Codecs: batch.NewCodecs(batch.NewSnappy())}, yield: func(r offsetRange) bool {
			ends = append(ends, r.to)
			return true
		}}
		data, err := batch.Encode([]batch.Record{{Value: make([]byte, c.valueBytes)}}, batch.NoProducer, c.codec)
		check(t, err)
		for i := range c.count {
			batch.SetBaseOffset(data, i*c.step)
			check(t, cut.add(data))
		}
		if cut.skipTo(c.count * c.step); !slices.Equal(ends, c.want) {
			t.Errorf("%s: the ranges end at %v, want %v", c.name, ends, c.want)
		}
	}
}
