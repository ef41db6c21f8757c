package peerbatch

import (
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/crc"
	"github.com/reprise-mq/reprise/broker/internal/raftentry"
)

// Numbers of the fields on the way from an api.Message to a raft message.
const (
	fieldPeer    = 3 // of api.Message
	fieldRaft    = 4 // of api.PeerBatch
	fieldGroup   = 1 // of api.RaftMessage
	fieldMessage = 2 // of api.RaftMessage
)

// A Loan takes memory in chunks of chunkBytes. The fields before an entry's data have at most headBytes.
const chunkBytes, headBytes = 4 << 10, 256

// Loan has the last raft messages of a batch, encoded for an env.Lender. It points to the data of their
// entries, and never reads it. The zero value is empty.
type Loan struct {
	pieces [][]byte
	// sum is the CRC of the pieces.
	sum uint32
	// open has the bytes after the pieces. Earlier pieces lie before it in the same memory.
	open []byte
}

// IsEmpty reports whether the loan has no message.
func (l *Loan) IsEmpty() bool { return len(l.pieces) == 0 }

// Takes reports whether a message belongs into the loan: it has entries to lend, or must follow such a one.
func (l *Loan) Takes(m *raftpb.Message) bool {
	return hasData(m) || !l.IsEmpty() && !IsHeartbeat(m) && !IsHeartbeatAnswer(m)
}

func hasData(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgApp && len(m.Entries) > 0 }

// Add is Packer.Add for a message that the loan takes.
func (l *Loan) Add(group api.GroupID, m *raftpb.Message) (bytes int) {
	if !hasData(m) {
		bytes = proto.Size(m)
		l.begin(group, bytes)
		l.open = mustAppend(l.open, m)
		return bytes
	}
	var scratch [headBytes]byte
	for _, e := range m.Entries {
		bytes += len(appendEntryHead(scratch[:0], e, 0)) + len(e.Data)
	}
	numbers := appendNumbers(scratch[:0], m)
	bytes += len(numbers)
	l.begin(group, bytes)
	l.open = append(l.open, numbers...)
	for _, e := range m.Entries {
		sum := raftentry.Sum(e)
		l.open = appendEntryHead(l.open, e, sum)
		l.close()
		l.add(e.Data, crc.Join(l.sum, sum, len(e.Data)))
	}
	return bytes
}

// begin adds the fields before a raft message of so many bytes.
func (l *Loan) begin(group api.GroupID, bytes int) {
	var scratch [headBytes]byte
	head := appendLength(appendNumber(scratch[:0], fieldGroup, uint64(group)), fieldMessage, bytes)
	l.open = append(appendLength(l.open, fieldRaft, len(head)+bytes), head...)
}

// close makes a piece of the open bytes.
func (l *Loan) close() {
	l.add(l.open, crc.Update(l.sum, l.open))
	if l.open = l.open[len(l.open):]; cap(l.open) < headBytes {
		l.open = make([]byte, 0, chunkBytes)
	}
}

// add appends a piece. sum is the CRC of all pieces.
func (l *Loan) add(piece []byte, sum uint32) {
	if len(piece) > 0 {
		l.pieces, l.sum = append(l.pieces, piece), sum
	}
}

// End returns the encoded api.Message of a batch and its loan, and the CRC of that. It empties the loan.
func (l *Loan) End(batch *api.PeerBatch) (pieces [][]byte, sum uint32) {
	l.close()
	pieces, sum = Enclose(fieldPeer, mustAppend(nil, batch), l.pieces, l.sum)
	clear(l.pieces)
	*l = Loan{pieces: l.pieces[:0], open: l.open}
	return pieces, sum
}

// Enclose encodes a length-delimited field, whose value is a head and then pieces with a known CRC. It returns
// the field's pieces and CRC.
func Enclose(field protowire.Number, head []byte, pieces [][]byte, sum uint32) ([][]byte, uint32) {
	bytes := 0
	for _, b := range pieces {
		bytes += len(b)
	}
	head = append(appendLength(make([]byte, 0, maxNumberBytes+len(head)), field, len(head)+bytes), head...)
	return append([][]byte{head}, pieces...), crc.Join(crc.Sum(head), sum, bytes)
}
