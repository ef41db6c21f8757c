package lane

import (
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
)

const (
	// maxEntryBytes limits the size that a part may announce. No entry is that large.
	maxEntryBytes = 128 << 20
	// After idleTicks without a part, an incomplete entry is dropped.
	idleTicks = 200
)

// Receiver is the receiving end of a lane. The zero value is ready for use.
type Receiver struct {
	// data has the parts of one entry up to the number last. Its capacity is the size of the entry.
	data []byte
	last uint64
	idle int
}

// Add takes a part, and returns the append that it completes. An entry that lacks a part is dropped.
func (r *Receiver) Add(p *api.EntryPart) (_ Append, complete bool) {
	data := r.data
	if p.GetSize() > 0 && p.GetSize() <= maxEntryBytes {
		data = make([]byte, 0, p.GetSize())
	} else if p.GetNumber() != r.last+1 {
		data = nil
	}
	*r = Receiver{last: p.GetNumber()}
	if data == nil || len(p.GetData()) > cap(data)-len(data) {
		return Append{}, false
	}
	if data = append(data, p.GetData()...); len(data) < cap(data) {
		r.data = data
		return Append{}, false
	}
	m := &raftpb.Message{}
	if proto.Unmarshal(p.GetAppend().GetMessage(), m) != nil || len(m.Entries) != 1 {
		return Append{}, false
	}
	m.Entries[0].Data = data
	return Append{api.GroupID(p.GetAppend().GetGroup()), m}, true
}

// Tick frees the memory of an entry whose sender has gone.
func (r *Receiver) Tick() {
	if r.idle++; r.idle >= idleTicks {
		*r = Receiver{}
	}
}
