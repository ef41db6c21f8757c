package dispatch

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/internal/share"
)

// drawLog returns batches with gaps between them, as compaction leaves them, and the value at each offset.
func drawLog(t *rapid.T) (data []byte, values []string) {
	for range rapid.IntRange(1, 5).Draw(t, "batches") {
		values = append(values, make([]string, rapid.IntRange(0, 2).Draw(t, "gap"))...)
		base := api.Offset(len(values))
		var records []batch.Record
		for range rapid.IntRange(1, 4).Draw(t, "records") {
			value := strconv.Itoa(len(values)) + strings.Repeat("x", rapid.SampledFrom([]int{0, 100, 2000}).Draw(t, "size"))
			values = append(values, value)
			records = append(records, batch.Record{Value: []byte(value)})
		}
		codec := rapid.SampledFrom([]batch.Codec{batch.Plain{}, batch.NewSnappy()}).Draw(t, "codec")
		encoded, _ := batch.Encode(records, batch.NoProducer, codec)
		batch.SetBaseOffset(encoded, base)
		data = append(data, encoded...)
	}
	return data, values
}

func TestLetterBatchCopiesTheRightRecordsAndFits(t *testing.T) {
	const maxBytes = 1000
	checker := &batch.Checker{Codecs: batch.NewCodecs(batch.NewSnappy())}
	rapid.Check(t, func(t *rapid.T) {
		data, values := drawLog(t)
		offsets := rapid.SliceOfNDistinct(rapid.IntRange(0, len(values)-1), 1, -1, rapid.ID).Draw(t, "given up")
		slices.Sort(offsets)
		var letters []share.Letter
		for _, offset := range offsets {
			letters = share.AppendLetter(letters, share.Letter{From: api.Offset(offset), To: api.Offset(offset) + 1})
		}

		b := &letterBatch{route: Route{MaxBytes: maxBytes}, goal: rapid.IntRange(1, maxBytes).Draw(t, "goal")}
		b.fill(letters, newChunk(letters[0].From, &api.FetchResponse{Batches: data}, nil), checker)
		written, err := batch.Records(b.data, checker.Codecs)
		if err != nil || len(b.data) > maxBytes || int(share.CountLetters(b.letters)) != len(written) {
			t.Fatalf("%d bytes with %d records for the letters %v: %v, %v", len(b.data), len(written), b.letters, err, b.failure)
		}
		for i, r := range written {
			want := values[offsets[i]]
			if len(want) > maxBytes {
				want = ""
			}
			if got := string(r.Header(api.DeadLetterOffsetHeader)); got != strconv.Itoa(offsets[i]) || string(r.Value) != want {
				t.Fatalf("the letter for offset %d names offset %s, and has the value %q", offsets[i], got, r.Value)
			}
		}
	})
}
