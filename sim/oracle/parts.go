package oracle

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/peerbatch"
)

// partKey identifies a part of a large entry.
type partKey struct {
	from       *host
	to, number uint64
}

// checkPart collects the parts of a large entry. With the last one, it checks the whole append.
func (p *promises) checkPart(key partKey, part *api.EntryPart) {
	if len(part.GetData()) == 0 {
		return
	}
	if p.parts[key] = part; part.GetAppend() == nil {
		return
	}
	for id, m := range peerbatch.Messages(&api.PeerBatch{Raft: []*api.RaftMessage{part.GetAppend()}}) {
		m.Entries[0].Data = p.takeEntry(key)
		p.checkLeader(key.from, id, m)
	}
}

// takeEntry removes the parts that end with key, and joins their data. It returns nil if the node has
// only repeated the end of an entry.
func (p *promises) takeEntry(key partKey) []byte {
	var data [][]byte
	for ; p.parts[key] != nil; key.number-- {
		part := p.parts[key]
		delete(p.parts, key)
		if data = append(data, part.GetData()); part.GetSize() > 0 {
			slices.Reverse(data)
			return slices.Concat(data...)
		}
	}
	return nil
}
