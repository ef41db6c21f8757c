package memconn

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func FuzzScannerFindsAcks(f *testing.F) {
	for version := range byte(11) {
		for acks := int16(-1); acks <= 1; acks++ {
			f.Add(version, acks, version*9, "client")
		}
	}
	f.Fuzz(func(t *testing.T, version byte, acks int16, chunk byte, id string) {
		WantsNoAcks([]byte(id)) // no bytes make it panic
		q := &kmsg.ProduceRequest{Version: 3 + int16(version%11), Acks: acks}
		data := kmsg.NewRequestFormatter(kmsg.FormatterClientID(id[:min(len(id), 1000)])).AppendRequest(nil, q, 1)
		var s scanner
		for part := range slices.Chunk(data, int(chunk)+1) {
			s.scan(part, func(kmsg.Key) {})
		}
		if s.noAcks != (acks == 0) {
			t.Errorf("version %d with acks=%d: noAcks is %t", q.Version, acks, s.noAcks)
		}
	})
}
