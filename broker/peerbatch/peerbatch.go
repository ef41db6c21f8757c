// Package peerbatch packs the raft messages from one node to another, of all groups together, into
// an api.PeerBatch. It also unpacks them.
//
// Frequent messages, such as heartbeats, travel as a few numbers instead of as a raftpb.Message.
//
// This package is not a stable API.
package peerbatch

import (
	"iter"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/raftentry"
)

// maxNumberBytes is the maximum length of an encoded number, in bytes.
const maxNumberBytes = 10

// maxKeptBytes is the largest buffer that a Packer keeps after Reset.
const maxKeptBytes = 8 << 20

// Packer encodes raft messages into memory that it uses again. The zero value is ready for use.
type Packer struct {
	// buffer holds messages that were encoded since the last Reset.
	buffer []byte
}

// Reset frees the buffer for reuse. Batches filled by earlier calls of Add point into the buffer,
// and must not be used afterwards.
func (p *Packer) Reset() {
	p.buffer = p.buffer[:0]
	if cap(p.buffer) > maxKeptBytes {
		p.buffer = nil
	}
}

// Add puts a message of a group into a batch. It returns how many bytes this adds to the batch, not
// counting headers. For heartbeats and their answers, the result is an upper limit. The batch
// shares no memory with m, and is valid until Reset.
func (p *Packer) Add(batch *api.PeerBatch, group api.GroupID, m *raftpb.Message) (bytes int) {
	switch {
	case IsHeartbeat(m):
		batch.Heartbeats = append(batch.Heartbeats, uint64(group), m.GetFrom(), m.GetTo(), m.GetTerm(), m.GetCommit())
		return api.HeartbeatNumbers * maxNumberBytes
	case IsHeartbeatAnswer(m):
		batch.HeartbeatAnswers = append(batch.HeartbeatAnswers, uint64(group), m.GetFrom(), m.GetTo(), m.GetTerm())
		return api.HeartbeatAnswerNumbers * maxNumberBytes
	}
	packed := p.Pack(group, m)
	batch.Raft = append(batch.Raft, packed)
	return len(packed.Message)
}

// Pack encodes a message of a group. The result is valid until Reset.
func (p *Packer) Pack(group api.GroupID, m *raftpb.Message) *api.RaftMessage {
	return &api.RaftMessage{Group: uint64(group), Message: p.encode(m)}
}

// IsHeartbeat reports whether m is a heartbeat that confirms no read.
func IsHeartbeat(m *raftpb.Message) bool {
	return m.GetType() == raftpb.MsgHeartbeat && len(m.GetContext()) == 0
}

// IsHeartbeatAnswer reports whether m answers a heartbeat that confirms no read.
func IsHeartbeatAnswer(m *raftpb.Message) bool {
	return m.GetType() == raftpb.MsgHeartbeatResp && len(m.GetContext()) == 0
}

func (p *Packer) encode(m *raftpb.Message) []byte {
	start := len(p.buffer)
	p.buffer = mustAppend(p.buffer, m)
	return slices.Clip(p.buffer[start:])
}

// Messages yields the messages of a batch, each with its group. It skips messages that cannot be
// decoded. A message is valid only until the next one is yielded. Its fields point into the batch.
// Do not change the batch afterwards, because raft may keep such a pointer.
func Messages(batch *api.PeerBatch) iter.Seq2[api.GroupID, *raftpb.Message] {
	return func(yield func(api.GroupID, *raftpb.Message) bool) {
		for _, packed := range batch.GetRaft() {
			if m := decode(packed.GetMessage()); m != nil && !yield(api.GroupID(packed.GetGroup()), m) {
				return
			}
		}
		if len(batch.GetHeartbeats())+len(batch.GetHeartbeatAnswers()) == 0 {
			return
		}
		m := &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum()}
		for list := batch.GetHeartbeats(); len(list) >= api.HeartbeatNumbers; list = list[api.HeartbeatNumbers:] {
			m.From, m.To, m.Term, m.Commit = &list[1], &list[2], &list[3], &list[4]
			if !yield(api.GroupID(list[0]), m) {
				return
			}
		}
		m.Type, m.Commit = raftpb.MsgHeartbeatResp.Enum(), nil
		for list := batch.GetHeartbeatAnswers(); len(list) >= api.HeartbeatAnswerNumbers; list = list[api.HeartbeatAnswerNumbers:] {
			m.From, m.To, m.Term = &list[1], &list[2], &list[3]
			if !yield(api.GroupID(list[0]), m) {
				return
			}
		}
	}
}

// IsIntact reports whether all entries of a batch match their CRCs. The CRC of its frame proves that, unless
// another node has passed the batch on.
func IsIntact(batch *api.PeerBatch) bool {
	for _, m := range Messages(batch) {
		if slices.ContainsFunc(m.Entries, raftentry.IsDamaged) {
			return false
		}
	}
	return true
}
