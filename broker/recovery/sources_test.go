package recovery

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/partition"
)

func TestNewerSourceDividesABatch(t *testing.T) {
	var records []batch.Record
	for i := range 6 {
		records = append(records, batch.Record{Value: fmt.Appendf(nil, "%-100d", i)})
	}
	codecs := batch.NewCodecs(batch.NewGzip())
	data, _ := batch.Encode(records, batch.NoProducer, batch.NewGzip())
	used, missing := cover([]partition.Gap{{From: 8, To: 15}}, []source{
		{From: 10, To: 16, base: 10, data: partition.EncodeProduce(command.Tag{}, 0, 0, data)},
		{From: 11, To: 13, data: partition.EncodePiece(command.Tag{}, 0, 0, partition.Piece{From: 11, To: 13})},
	})
	got := ""
	for _, s := range used {
		batches, err := s.batches(s.data, codecs)
		for _, b := range batches {
			err = batch.Visit(b, codecs, func(o api.Offset, r batch.Record) { got += fmt.Sprintf("%d:%.2s", o, r.Value) })
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if got != "10:0 13:3 14:4 " || !slices.Equal(missing, []partition.Gap{{From: 8, To: 10}}) {
		t.Errorf("the records are %q, and %v are missing", got, missing)
	}
}
