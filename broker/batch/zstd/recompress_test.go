package zstd_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/batch/zstd"
)

// levels has a quick and a thorough level of each codec. This package is the lowest that knows them all.
var levels = [][]int{batch.Gzip: {1, -1, 9}, batch.Snappy: {0}, batch.LZ4: {9, 1, 17}, batch.Zstd: {-131_072, 3, 22}}

func ordersBatch() ([]byte, batch.Codecs) {
	var records []batch.Record
	for i := range 2000 {
		records = append(records, batch.Record{Value: fmt.Appendf(nil, `{"order":%d,"customer":"customer-%d","cents":%d,"state":"paid"}`, i, i*i%977, i*7919%10007)})
	}
	data, _ := batch.Encode(records, batch.Producer{ID: 1, Sequence: 7, Transactional: true}, batch.Plain{}) // they are small
	return data, batch.NewCodecs(batch.NewGzip(), batch.NewSnappy(), batch.NewLZ4(), zstd.New())
}

func TestRecompress(t *testing.T) {
	plain, codecs := ordersBatch()
	data, checker := plain, batch.Checker{Codecs: codecs}
	for id, list := range levels {
		sizes := make(map[int]bool)
		for _, level := range list {
			to := batch.Packing{Compression: batch.Compression(id), Level: level}
			data, _, _ = batch.Recompress(data, codecs, to, batch.MaxBytes)
			if info, err := checker.CheckKafka(data, len(plain)/2); err != nil || info.Compression != to.Compression {
				t.Fatalf("%v: %+v, %v", to, info, err)
			}
			sizes[len(data)] = true
		}
		if len(list) > 1 && len(sizes) == 1 {
			t.Errorf("the levels of %v make no difference", batch.Compression(id))
		}
	}
	if back, _, err := batch.Recompress(data, codecs, batch.Packing{}, batch.MaxBytes); !bytes.Equal(back, plain) {
		t.Errorf("the batch has changed: %v", err)
	}
}

func BenchmarkRecompress(b *testing.B) {
	data, codecs := ordersBatch()
	for id, list := range levels {
		for _, level := range list {
			to := batch.Packing{Compression: batch.Compression(id), Level: level}
			b.Run(fmt.Sprint(to.Compression, "/", level), func(b *testing.B) {
				b.SetBytes(int64(len(data)))
				for b.Loop() {
					if _, _, err := batch.Recompress(data, codecs, to, batch.MaxBytes); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
