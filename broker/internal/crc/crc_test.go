package crc

import (
	"bytes"
	"testing"
)

func TestJoinAndCut(t *testing.T) {
	head, data := []byte("head"), bytes.Repeat([]byte("seventeen letters"), 1<<20)
	for n := 0; n < len(data); n += 1 + n/3 {
		for _, body := range [][]byte{data[:n], data[:len(data)>>min(n, 24)]} {
			whole := Sum(head, body)
			if Join(Sum(head), Sum(body), len(body)) != whole || Cut(Sum(head), whole, len(body)) != Sum(body) {
				t.Fatalf("wrong for a body of %d bytes", len(body))
			}
		}
	}
}
