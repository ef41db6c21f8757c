package journal

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// replayer rebuilds the raft groups' states from batches with consecutive numbers.
//
// Only at the end of its scan does recovery know which batches are valid, and the files are too
// large to stay in memory until then. So recovery offers each whole batch as it finds it. It uses
// the result only if the applied batches turn out to be exactly the valid ones.
type replayer struct {
	// next is the number of the batch to apply next. An invalid batch sets next to 0. Batch
	// numbers begin at 1, so the replay then stops.
	next    uint64
	applied []location
	// last is the last applied batch, as it is on the disk.
	last []byte
	// images and live become the journal's fields of the same names.
	images map[api.GroupID]*Image
	live   []*file
	// plain is the memory in which each batch is decoded.
	plain []byte
}

func newReplayer(first uint64) replayer {
	return replayer{next: first, images: make(map[api.GroupID]*Image)}
}

// offer applies a whole batch of the file s, if the batch has the next number.
func (p *replayer) offer(l location, s *slot, data []byte) {
	if l.Number != p.next {
		return
	}

	if n := len(p.live); n == 0 || p.live[n-1].slot != s {
		p.live = append(p.live, &file{slot: s, first: l.Number})
	}
	f := p.live[len(p.live)-1]
	f.last = l.Number
	f.end = l.end()

	p.plain = appendUntagged(p.plain[:0], data)
	updates, err := decodeUpdates(p.plain)
	if err != nil || !p.apply(updates, f) {
		p.next = 0
		return
	}
	p.next++
	p.applied = append(p.applied, l)
	p.last = data
}

// apply applies the updates of a batch to the raft groups' states, and returns false if one is
// invalid.
func (p *replayer) apply(updates []Update, f *file) bool {
	for k := range updates {
		u := &updates[k]
		i := p.images[u.Group]
		if u.reset {
			if i != nil {
				i.detach()
			}
			i = &Image{Group: u.Group}
			i.attach(f)
			p.images[u.Group] = i
		}
		if i == nil {
			// The group's state began in a file that was freed. A later batch either holds a full copy of
			// that state, or deletes the group.
			continue
		}
		if i.check(u) != nil {
			return false
		}

		for _, e := range u.Entries {
			e.Data = slices.Clone(e.Data) // the next batch overwrites p.plain
		}
		// Detaching and attaching again keeps the file's count of bytes in step with the image.
		home := i.firstFile
		i.detach()
		i.apply(u)
		if u.Forget {
			delete(p.images, u.Group)
			continue
		}
		i.attach(home)
	}
	return true
}
