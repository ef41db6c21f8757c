package entrylane

import (
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/crc"
	"github.com/reprise-mq/reprise/broker/internal/pages"
	"github.com/reprise-mq/reprise/broker/internal/raftentry"
)

const (
	// maxEntryBytes limits the size that a part may announce. No entry is that large.
	maxEntryBytes = 128 << 20
	// A part that is further behind than lateParts is from a sender that has started again.
	lateParts = 1 << 16
)

// Receiver is the receiving end of a lane. The zero value is ready for use.
type Receiver struct {
	// entry has the parts up to the number last. It is nil between entries.
	entry *entry
	last  uint64
	idle  int
	// reported: the sender was told of a gap after last.
	reported bool
}

// entry is the data of an entry that is arriving.
type entry struct {
	// first is the number of its first part.
	first uint64
	size  int
	// data has a capacity below size until Allocate has ended.
	data       []byte
	allocating bool
	// sum is the CRC of data.
	sum uint32
}

func (e *entry) lacksMemory() bool { return e != nil && cap(e.data) < e.size }

// Last returns the number to acknowledge. An entry without its memory is not acknowledged, so its
// sender stops after one window.
func (r *Receiver) Last() uint64 {
	if r.entry.lacksMemory() {
		return r.entry.first - 1
	}
	return r.last
}

// Allocate gets the memory for an entry of more than one window, if that is due. Call it after Add.
// run is env.Workers.Run, because clearing 50 MiB can take longer than an election timeout. done should
// acknowledge Last.
func (r *Receiver) Allocate(run func(bytes int, work, done func()), done func()) {
	e := r.entry
	if !e.lacksMemory() || e.allocating {
		return
	}
	e.allocating = true
	var memory []byte
	run(e.size, func() { memory = pages.Make(e.size) }, func() {
		e.data = append(memory[:0], e.data...)
		done()
	})
}

// Add takes a part or a query. It returns the append that this completes, if any, and whether to report a gap.
func (r *Receiver) Add(p *api.EntryPart) (_ Append, gap bool) {
	isQuery := len(p.GetData()) == 0
	switch ahead := int64(p.GetNumber() - r.last); {
	case ahead > windowParts || ahead < -lateParts: // one end has dropped what it held
		r.entry = nil
	case ahead <= 0:
		return Append{}, false
	case ahead > 1 || isQuery:
		gap, r.reported = isQuery || !r.reported, true
		return Append{}, gap
	}
	return r.join(p), false
}

// join adds the next part to its entry. An entry is dropped if it lacks its beginning, or does not match its CRC.
func (r *Receiver) join(p *api.EntryPart) Append {
	e := r.entry
	if size := p.GetSize(); size > 0 && size <= maxEntryBytes {
		e = &entry{first: p.GetNumber(), size: int(size), data: make([]byte, 0, min(int(size), windowParts*len(p.GetData())))}
	}
	*r = Receiver{last: p.GetNumber()}
	if e == nil || len(p.GetData()) > cap(e.data)-len(e.data) {
		return Append{}
	}
	e.sum = crc.Update(e.sum, p.GetData())
	if e.data = append(e.data, p.GetData()...); len(e.data) < e.size {
		r.entry = e
		return Append{}
	}
	m := &raftpb.Message{}
	if proto.Unmarshal(p.GetAppend().GetMessage(), m) != nil || len(m.Entries) != 1 {
		return Append{}
	}
	if m.Entries[0].Data = e.data; raftentry.Sum(m.Entries[0]) != e.sum {
		return Append{}
	}
	return Append{api.GroupID(p.GetAppend().GetGroup()), m}
}

// Tick frees the memory of an entry whose sender has gone.
func (r *Receiver) Tick() {
	if r.idle++; r.idle >= idleTicks {
		r.entry = nil
	}
}
