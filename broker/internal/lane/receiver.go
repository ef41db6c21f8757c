package lane

import (
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
)

const (
	// maxEntryBytes limits the size that a part may announce. No entry is that large.
	maxEntryBytes = 128 << 20
	// A part that is further behind than lateParts is from a sender that has started again.
	lateParts = 1 << 16
)

// Receiver is the receiving end of a lane. The zero value is ready for use.
type Receiver struct {
	// data has the parts of one entry up to the number last. Its capacity is the size of the entry.
	data []byte
	last uint64
	idle int
	// reported: the sender was told of a gap after last.
	reported bool
}

// Last returns the number to acknowledge.
func (r *Receiver) Last() uint64 { return r.last }

// Add takes a part or a query. It returns the append that this completes, if any, and whether to report a gap.
func (r *Receiver) Add(p *api.EntryPart) (_ Append, gap bool) {
	isQuery := len(p.GetData()) == 0
	switch ahead := int64(p.GetNumber() - r.last); {
	case ahead > windowParts || ahead < -lateParts: // one end has dropped what it held
		r.data = nil
	case ahead <= 0:
		return Append{}, false
	case ahead > 1 || isQuery:
		gap, r.reported = isQuery || !r.reported, true
		return Append{}, gap
	}
	return r.join(p), false
}

// join adds the next part to its entry. An entry that lacks its beginning is dropped.
func (r *Receiver) join(p *api.EntryPart) Append {
	data := r.data
	if p.GetSize() > 0 && p.GetSize() <= maxEntryBytes {
		data = make([]byte, 0, p.GetSize())
	}
	*r = Receiver{last: p.GetNumber()}
	if data == nil || len(p.GetData()) > cap(data)-len(data) {
		return Append{}
	}
	if data = append(data, p.GetData()...); len(data) < cap(data) {
		r.data = data
		return Append{}
	}
	m := &raftpb.Message{}
	if proto.Unmarshal(p.GetAppend().GetMessage(), m) != nil || len(m.Entries) != 1 {
		return Append{}
	}
	m.Entries[0].Data = data
	return Append{api.GroupID(p.GetAppend().GetGroup()), m}
}

// Tick frees the memory of an entry whose sender has gone.
func (r *Receiver) Tick() {
	if r.idle++; r.idle >= idleTicks {
		r.data = nil
	}
}
