package kafka

import (
	"encoding/binary"

	"github.com/reprise-mq/reprise/broker/api"
)

// encode ends a fetch. It returns the answer with its records as pieces of their own, for writev. kmsg
// would copy them.
func (f *fetcher) encode(head []byte) [][]byte {
	f.noteTailing()
	var sessionID int32
	if f.session != nil {
		f.session.finish(f)
		sessionID = f.session.id
	}
	w := pieceWriter{open: head, flexible: f.q.IsFlexible()}
	w.number(4, int64(f.throttleMillis()))
	if f.q.Version >= 7 {
		w.number(2, 0) // error code
		w.number(4, int64(sessionID))
	}
	cursors := f.cursors
	w.length(4, len(f.topics))
	for _, t := range f.topics {
		w.length(2, len(t.name))
		w.open = append(w.open, t.name...)
		w.length(4, t.cursors)
		for range t.cursors {
			f.encodePartition(&w, shift(&cursors))
		}
		w.tags()
	}
	w.tags()
	return append(w.pieces, w.open)
}

func (f *fetcher) encodePartition(w *pieceWriter, c *cursor) {
	const null = -1
	w.number(4, int64(c.out.Partition))
	w.number(2, int64(c.out.ErrorCode))
	w.number(8, c.out.HighWatermark)
	w.number(8, c.out.LastStableOffset)
	if f.q.Version >= 5 {
		w.number(8, c.out.LogStartOffset)
	}
	aborted := null
	switch code := c.out.ErrorCode; {
	case code == codeNone && f.isolation == api.Isolation_READ_COMMITTED, code == codeUnknownTopicOrPartition, code == codeTopicAuthorizationFailed:
		aborted = len(c.aborted) // where Kafka's list is never null
	}
	w.length(4, aborted)
	for _, a := range c.aborted {
		w.number(8, a.ProducerId)
		w.number(8, a.FirstOffset)
		w.tags()
	}
	if f.q.Version >= 11 {
		w.number(4, int64(c.out.PreferredReadReplica))
	}
	w.length(4, c.bytes)
	if c.bytes > 0 {
		w.pieces = append(append(w.pieces, w.open), c.records...)
		w.open = w.open[len(w.open):]
	}
	w.tags()
}

// pieceWriter writes fields, as scanner reads them. The frame is pieces, followed by open.
type pieceWriter struct {
	pieces   [][]byte
	open     []byte
	flexible bool
}

func (w *pieceWriter) number(width int, n int64) {
	var b [8]byte
	order.PutUint64(b[:], uint64(n))
	w.open = append(w.open, b[len(b)-width:]...)
}

func (w *pieceWriter) length(width, n int) {
	if w.flexible {
		w.open = binary.AppendUvarint(w.open, uint64(n+1))
		return
	}
	w.number(width, int64(n))
}

func (w *pieceWriter) tags() {
	if w.flexible {
		w.open = append(w.open, 0)
	}
}
