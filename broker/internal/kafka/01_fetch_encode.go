package kafka

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// The numbers of tagged fields: one of the answer, and two of a partition.
const endpointsTag, divergingTag, leaderTag = 0, 0, 1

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
	w.number(4, int64(f.x.throttleMillis()))
	if f.q.Version >= 7 {
		w.number(2, 0) // error code
		w.number(4, int64(sessionID))
	}
	cursors := f.cursors
	w.length(4, len(f.topics))
	for _, t := range f.topics {
		if f.x.usesTopicIDs() {
			w.open = append(w.open, t.uuid[:]...)
		} else {
			w.text(&t.name)
		}
		w.length(4, t.cursors)
		for range t.cursors {
			f.encodePartition(&w, shift(&cursors))
		}
		w.tags()
	}
	if nodes := f.x.hints.nodes; len(nodes) > 0 {
		w.onlyTag(endpointsTag, func(w *pieceWriter) { w.endpoints(nodes) })
	} else {
		w.tags()
	}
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
	case code == codeNone && f.isolation == api.Isolation_READ_COMMITTED,
		code == codeUnknownTopicOrPartition, code == codeUnknownTopicID, code == codeTopicAuthorizationFailed:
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
	w.records(c.bytes, c.records...)
	c.encodeTags(w)
}

func (c *cursor) encodeTags(w *pieceWriter) {
	switch {
	case c.diverges():
		w.onlyTag(divergingTag, func(w *pieceWriter) {
			w.number(4, int64(c.out.DivergingEpoch.Epoch))
			w.number(8, c.out.DivergingEpoch.EndOffset)
			w.tags()
		})
	case c.out.CurrentLeader.LeaderID >= 0:
		w.onlyTag(leaderTag, func(w *pieceWriter) {
			w.number(4, int64(c.out.CurrentLeader.LeaderID))
			w.number(4, int64(c.out.CurrentLeader.LeaderEpoch))
			w.tags()
		})
	default:
		w.tags()
	}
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

// records adds batches of a total length, without a copy.
func (w *pieceWriter) records(bytes int, batches ...[]byte) {
	if w.length(4, bytes); bytes > 0 {
		w.pieces = append(append(w.pieces, w.open), batches...)
		w.open = w.open[len(w.open):]
	}
}

func (w *pieceWriter) tags() {
	if w.flexible {
		w.open = append(w.open, 0)
	}
}

// onlyTag ends a struct with one tagged field.
func (w *pieceWriter) onlyTag(tag byte, write func(*pieceWriter)) {
	value := pieceWriter{flexible: true}
	write(&value)
	w.open = append(binary.AppendUvarint(append(w.open, 1, tag), uint64(len(value.open))), value.open...)
}

func (w *pieceWriter) text(s *string) {
	if s == nil {
		w.length(2, -1)
		return
	}
	w.length(2, len(*s))
	w.open = append(w.open, *s...)
}

func (w *pieceWriter) endpoints(nodes []kmsg.MetadataResponseBroker) {
	w.length(4, len(nodes))
	for _, n := range nodes {
		w.number(4, int64(n.NodeID))
		w.text(&n.Host)
		w.number(4, int64(n.Port))
		w.text(n.Rack)
		w.tags()
	}
}
