package fetch

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
)

// ReadCommitted reads committed batches for compaction, from an offset that is in the log and below
// the stable one. It reads about maxBytes, or the rest of a piece.
//
// Each frame's Data is a batch, which the caller may keep, but must not change. There
// may be none. The records below from must be ignored, because a pass may have dropped them. next is
// above from. The callback may run before ReadCommitted returns.
func (p *Partition) ReadCommitted(from api.Offset, maxBytes int, done func(batches []segment.Frame, next api.Offset, err error)) {
	if next := p.skip(api.Isolation_COMMITTED_RECORDS, from); next > from {
		done(nil, next, nil)
		return
	}
	work := files.Work{Class: files.Compaction}
	p.readChunk(work, api.Isolation_COMMITTED_RECORDS, from, maxBytes, func(c chunk, err error) {
		c.loan.Keep()
		done(c.frames, c.next, err)
	})
}

// readChunk reads about maxBytes from an offset, which must be in the log and below p.latest. If the
// read fails because a pass has replaced its source meanwhile, it is repeated.
//
// A chunk never mixes cleaned batches with others. So an aborted transaction is listed only where
// its marker is sure to come before the producer's next transaction.
func (p *Partition) readChunk(work files.Work, i api.Isolation, from api.Offset, maxBytes int, done func(chunk, error)) {
	store := p.Store()
	at, piece := p.State().Locate(from)
	finish := func(c chunk, err error) {
		if err != nil && p.Lost(store) == nil && p.replaced(from, piece) {
			p.readChunk(work, i, from, maxBytes, done)
			return
		}
		done(c, err)
	}
	switch {
	case at > from:
		done(chunk{next: at}, nil)
	case piece == 0:
		p.readDirty(work, i, from, maxBytes, finish)
	default:
		p.readPiece(work, piece, from, finish)
	}
}

// replaced reports whether an offset is still in the log, but has another source than it had.
func (p *Partition) replaced(offset api.Offset, was api.Index) bool {
	at, piece := p.State().Locate(offset)
	return offset >= p.State().LogStart() && (at > offset || piece != was)
}

// readPiece reads the batches of a piece from an offset on. They are the same in every isolation.
func (p *Partition) readPiece(work files.Work, index api.Index, from api.Offset, done func(chunk, error)) {
	p.Store().EntriesFor(work, index, 1, func(entries []*raftpb.Entry, err error) {
		if err != nil {
			done(chunk{}, err)
			return
		}
		piece, _ := partition.PieceOf(entries[0].GetData())
		c := chunk{frames: appendBatches(nil, piece.Batches, from)}
		if len(c.frames) == 0 {
			panic(fmt.Sprintf("fetch: entry %d is no piece with a record from offset %d on", index, from))
		}
		c.next = endOf(c.frames[len(c.frames)-1])
		done(c, nil)
	})
}

// appendBatches appends a frame for each batch that has a record from an offset on. The batches carry
// their own base offsets and terms.
func appendBatches(frames []segment.Frame, batches []byte, from api.Offset) []segment.Frame {
	for data, rest := cutBatch(batches); data != nil; data, rest = cutBatch(rest) {
		if end := batch.End(data); end > from {
			base, term := batch.Position(data)
			frames = append(frames, segment.Frame{Base: base, Count: int32(end - base), Term: term, Data: data})
		}
	}
	return frames
}
