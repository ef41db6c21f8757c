package batch

import (
	"slices"
	"testing"
)

// benchShapes runs a benchmark on batches of 500 records, for several kinds of record.
func benchShapes(b *testing.B, run func(records []Record, data []byte) error) {
	for _, shape := range []struct {
		name   string
		record Record
	}{
		{"100B", Record{Value: make([]byte, 100)}},
		{"1KiB", Record{Value: make([]byte, 1024)}},
		{"headers", Record{Value: make([]byte, 100), Headers: []Header{{"trace", []byte("1")}, {"type", nil}}}},
	} {
		b.Run(shape.name, func(b *testing.B) {
			records := slices.Repeat([]Record{shape.record}, 500)
			data := encode(b, Plain{}, NoProducer, records...)
			b.SetBytes(int64(len(data)))
			b.ReportAllocs()
			for b.Loop() {
				if err := run(records, data); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkEncode(b *testing.B) {
	benchShapes(b, func(records []Record, _ []byte) error {
		_, err := Encode(records, NoProducer, Plain{})
		return err
	})
}

func BenchmarkValidate(b *testing.B) {
	benchShapes(b, func(_ []Record, data []byte) error {
		_, err := Validate(data, plain, MaxBytes)
		return err
	})
}

func BenchmarkRecords(b *testing.B) {
	benchShapes(b, func(_ []Record, data []byte) error {
		_, err := Records(data, plain)
		return err
	})
}
