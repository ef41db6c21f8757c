package batch

import "github.com/reprise-mq/reprise/broker/api"

// Marker ends a producer's transaction in a partition. It is stored as a control batch.
type Marker struct {
	Producer api.ProducerID
	Epoch    api.Epoch
	Commit   bool
	// CoordinatorTerm is Kafka's coordinator epoch. Only its low 32 bits are stored.
	CoordinatorTerm api.Term
}

// Sizes of the key and the value of a marker's record.
const (
	markerKeyBytes   = 4
	markerValueBytes = 6
)

// EncodeMarker returns the control batch of a marker, with base offset 0.
func EncodeMarker(m Marker, now api.Milliseconds) []byte {
	r := Record{Key: make([]byte, markerKeyBytes), Value: make([]byte, markerValueBytes), Timestamp: now}
	if m.Commit {
		order.PutUint32(r.Key, 1)
	}
	order.PutUint32(r.Value[2:], uint32(m.CoordinatorTerm))
	data := r.append(make([]byte, headerSize), now, 0)
	order.PutUint64(data[atBaseTimestamp:], uint64(now))
	order.PutUint64(data[atMaxTimestamp:], uint64(now))
	writeHeader(data, 1, Producer{ID: m.Producer, Epoch: m.Epoch, Sequence: -1, Transactional: true}, controlBit)
	return data
}

// ParseMarker reads a control batch. It returns false if data is anything but one valid marker.
func ParseMarker(data []byte) (Marker, bool) {
	info, err := Parse(data)
	if err != nil || !info.Control || info.Count != 1 || info.Compression != None {
		return Marker{}, false
	}
	var r Record
	d := Decoder{info: info, cursor: cursor{data: data[headerSize:]}}
	if d.Decode(&r) != nil || len(r.Key) != markerKeyBytes || len(r.Value) != markerValueBytes || order.Uint32(r.Key) > 1 {
		return Marker{}, false
	}
	return Marker{
		Producer: info.Producer, Epoch: info.Epoch,
		Commit: order.Uint32(r.Key) == 1, CoordinatorTerm: api.Term(order.Uint32(r.Value[2:])),
	}, true
}

// IsControl reports whether a batch that Next has split off is a marker.
func IsControl(data []byte) bool { return data[atAttributes+1]&controlBit != 0 }

// TransactorOf returns the producer of a batch that Next has split off, if the batch belongs to a
// transaction. Otherwise it returns 0.
func TransactorOf(data []byte) api.ProducerID {
	if data[atAttributes+1]&transactionalBit == 0 {
		return 0
	}
	return api.ProducerID(order.Uint64(data[atProducerID:]))
}

// ClearTransactional turns a valid batch of a transaction into a plain one, in place. It leaves a
// plain batch as it is.
func ClearTransactional(data []byte) {
	if TransactorOf(data) != 0 {
		data[atAttributes+1] &^= transactionalBit
		seal(data)
	}
}
