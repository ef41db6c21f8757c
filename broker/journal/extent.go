package journal

import (
	"fmt"
	"slices"
	"sort"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
)

// Extent says where the data of entry Index is, if it was written directly to a segment. The
// journal then writes the extent instead of the data.
type Extent struct {
	Index api.Index
	// Segment names a file in the group's folder. The data is Length bytes from Position on.
	Segment          api.Index
	Position, Length int64
	// Sum is the CRC-32C of the data.
	Sum uint32
}

// Holder owns the segment files into which a group's extents point.
type Holder interface {
	// SyncAhead syncs the data of all extents written so far, and the names of their files.
	SyncAhead(done func(error))
}

// RequestExtents reports whether the next batch may include extents of h. The first call starts
// the conversion of the journal's files to version 3, and the result is false until the conversion
// is done. Earlier releases cannot open a converted journal.
func (j *Journal) RequestExtents(h Holder) bool {
	j.ExpectExtents()
	if j.conversion != converted {
		return false
	}
	// Each holder costs a sync, and many syncs take longer than writing the data twice.
	most := j.opts.Limits.Holders
	if j.choice.direct {
		most *= 4 // the choice finds out if these are too many
	}
	return len(j.holders) < most || slices.Contains(j.holders, h)
}

// Gathering returns the number of the batch that gets the next update.
func (j *Journal) Gathering() uint64 { return j.next }

// PrefersExtents reports whether entries should be written directly that may go either way; see choice. The
// caller is about to append them, and bytes is the size of their data. isFirst is set for a group's first call
// in a batch.
func (j *Journal) PrefersExtents(bytes int, isFirst bool) bool {
	j.load.optional += bytes
	if isFirst {
		j.load.portions++
	}
	return j.choice.direct
}

// ExpectExtents starts the conversion to version 3 early, so that a node's first large entry need not pass the journal.
func (j *Journal) ExpectExtents() {
	if j.conversion == unconverted {
		j.conversion = converting
		j.convert()
	}
}

// ExpectsExtents reports whether ExpectExtents has nothing left to do.
func (j *Journal) ExpectsExtents() bool { return j.conversion != unconverted }

// MayHaveExtents reports whether data may ever have been written directly to this node's segments.
func (j *Journal) MayHaveExtents() bool { return j.withExtents }

// timeBatch tells j.choice how long the batch in flight has taken, and lets the next one linger if that pays.
func (j *Journal) timeBatch() {
	if j.opts.Now == nil {
		return
	}
	now := j.opts.Now()
	wait := j.choice.linger(j.inFlightLoad, now-j.inFlightSince)
	if wait > 0 {
		j.lingering = true
		j.opts.After(wait, func() { j.lingering = false })
	}

	// The wait is a part of what direct writes cost.
	if !j.choice.batchEnded(j.inFlightLoad, j.inFlightSince, now+wait) {
		return
	}
	if j.choice.direct {
		j.traceMark("journal: direct writes preferred")
	} else {
		j.traceMark("journal: direct writes given up")
	}
}

// syncHolders makes the data of the next batch's extents durable, and then calls write.
func (j *Journal) syncHolders(write func()) {
	// The batch waits for these syncs, although it could be synced in parallel. So an extent in the
	// journal proves that its data was durable, and missing data always means damage. Otherwise
	// recovery could not tell damage from a write that a crash cut short, and would have to drop entries
	// that the node may have acknowledged.
	//
	// The extra 1 is for the call at the end, which starts the write if there is no holder to wait for.
	left := len(j.holders) + 1
	synced := func(err error) {
		if err != nil {
			j.opts.Fail(fmt.Errorf("journal: entries written directly: %w", err))
			return
		}
		left--
		if left == 0 {
			write()
		}
	}

	holders := j.holders
	j.holders = nil
	syncAll := func() {
		for _, h := range holders {
			h.SyncAhead(synced)
		}
	}
	if j.choice.direct && j.inFlightLoad.isMostlyOptional() {
		// This saves the disk requests, and costs the CPU more steps. So it pays only while the disk is the limit.
		j.disk.SyncTogether(syncAll)
	} else {
		syncAll()
	}
	synced(nil)
}

// extentsBelow counts the extents of the entries before an index.
func extentsBelow(extents []Extent, index api.Index) int {
	return sort.Search(len(extents), func(k int) bool { return extents[k].Index >= index })
}

// maxExtentBytes limits the length of an extent. No entry is that large.
const maxExtentBytes = 1 << 30

// extentsFit reports whether the extents are in order, and each belongs to one of the entries.
func extentsFit(extents []Extent, entries []*raftpb.Entry) bool {
	if len(entries) == 0 {
		return len(extents) == 0
	}

	next := api.Index(entries[0].GetIndex())
	last := api.Index(entries[len(entries)-1].GetIndex())
	for _, x := range extents {
		inOrder := x.Index >= next && x.Index <= last
		validRange := x.Position >= 0 && x.Length > 0 && x.Length <= maxExtentBytes
		if !inOrder || !validRange {
			return false
		}
		next = x.Index + 1
	}
	return true
}

// minExtent is the smallest size of an encoded extent: a byte for each field.
const minExtent = 5

func appendExtents(b []byte, extents []Extent) []byte {
	b = codec.AppendUvarint(b, uint64(len(extents)))
	for _, x := range extents {
		b = codec.AppendUvarint(b, uint64(x.Index))
		b = codec.AppendUvarint(b, uint64(x.Segment))
		b = codec.AppendUvarint(b, uint64(x.Position))
		b = codec.AppendUvarint(b, uint64(x.Length))
		b = codec.AppendUvarint(b, uint64(x.Sum))
	}
	return b
}

func decodeExtents(r *codec.Reader) (extents []Extent) {
	for range r.Count(minExtent) {
		extents = append(extents, Extent{
			Index:    api.Index(r.Uvarint()),
			Segment:  api.Index(r.Uvarint()),
			Position: int64(r.Uvarint()),
			Length:   int64(r.Uvarint()),
			Sum:      uint32(r.Uvarint()),
		})
	}
	return extents
}
