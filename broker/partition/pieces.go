package partition

import (
	"fmt"
	"sort"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

// Piece has the records that a pass keeps of the offsets from From up to, but not including, To.
type Piece struct {
	// Pass is the number of the pass.
	Pass     uint64
	From, To api.Offset
	// FirstTombstone is the offset of the first tombstone in Batches, or NoOffset.
	FirstTombstone api.Offset
	// Batches ascend, belong to no transaction, and may be none. Each has its base offset, and as
	// its leader epoch the term in which its records were produced. Kafka's clients compare epochs
	// before offsets, so they would not commit a position whose epoch has decreased.
	Batches []byte
	memory  staged
}

// pieceHeadBytes is the most that a command has before the batches of its piece.
const pieceHeadBytes = headBytes + 4*10

// Prepare is like Write.Prepare.
func (p Piece) Prepare() Piece {
	p.memory, p.Batches = stage(pieceHeadBytes, p.Batches)
	return p
}

// livePiece is a piece that serves reads.
type livePiece struct {
	// The piece serves no record below from, and its last record is just below to.
	from, to api.Offset
	index    api.Index
	// oldest is the lowest index of this piece and those after it in pieces.ahead.
	oldest api.Index
	// size is zero once a part is replaced, because retention must not count that part twice.
	size
	// latest is the highest timestamp of its records.
	latest api.Milliseconds
}

// size counts batches and their bytes.
type size struct{ batches, bytes int64 }

func (s *size) add(n size)      { *s = size{s.batches + n.batches, s.bytes + n.bytes} }
func (s *size) subtract(n size) { *s = size{s.batches - n.batches, s.bytes - n.bytes} }

// describe checks the batches of a piece, and sums them up.
func (p *Piece) describe(index api.Index, level api.Level) (livePiece, bool) {
	l := livePiece{to: p.From, index: index}
	for rest := p.Batches; len(rest) > 0; {
		var data []byte
		data, rest, _ = batch.Next(rest) // after an error, Parse refuses the empty data
		info, err := parseAt(level, data)
		if err != nil || info.Transactional || info.BaseOffset < l.to {
			return l, false
		}
		if l.bytes == 0 {
			l.from, l.latest = info.BaseOffset, info.MaxTimestamp
		}
		l.to, l.latest = batch.End(data), max(l.latest, info.MaxTimestamp)
		l.add(size{1, int64(info.Length)})
	}
	return l, l.to <= p.To && (p.FirstTombstone == NoOffset || p.From <= p.FirstTombstone && p.FirstTombstone < l.to)
}

// parseAt parses a batch of a piece or of a restored range, as a log of some cluster level does.
func parseAt(level api.Level, data []byte) (batch.Info, error) {
	if level < api.SettingsLevel && data != nil && batch.HasAppendTime(data) {
		return batch.Info{}, fmt.Errorf("%w: unknown attributes, or that of append times", batch.ErrInvalid)
	}
	if level < api.IntegrityLevel {
		return batch.Parse(data)
	}
	return batch.ParseStored(data)
}

// pieces lists the live pieces by offset. The list is split at the cursor of the running pass, so
// that a new piece costs constant time.
type pieces struct {
	// behind has the pieces of the running pass, and ahead has all others.
	behind, ahead []livePiece
	size
}

func (p *pieces) count() int { return len(p.behind) + len(p.ahead) }

func (p *pieces) at(i int) *livePiece {
	if i < len(p.behind) {
		return &p.behind[i]
	}
	return &p.ahead[i-len(p.behind)]
}

// search returns the position of the first piece with a record at or above an offset, or else count.
func (p *pieces) search(offset api.Offset) int {
	return sort.Search(p.count(), func(i int) bool { return p.at(i).to > offset })
}

// replace puts a piece in place of all that is ahead of the cursor and below the offset to.
func (p *pieces) replace(l livePiece, to api.Offset) {
	p.ahead = p.without(p.ahead, to)
	if len(p.ahead) > 0 && p.ahead[0].from < to {
		p.subtract(p.ahead[0].size)
		p.ahead[0].from, p.ahead[0].size = to, size{}
	}
	if l.bytes > 0 {
		p.behind = append(p.behind, l)
		p.add(l.size)
	}
}

// trim drops the pieces that lie wholly below the log start.
func (p *pieces) trim(start api.Offset) {
	p.behind, p.ahead = p.without(p.behind, start), p.without(p.ahead, start)
}

func (p *pieces) without(list []livePiece, below api.Offset) []livePiece {
	for ; len(list) > 0 && list[0].to <= below; list = list[1:] {
		p.subtract(list[0].size)
	}
	return list
}

// rewind puts all pieces ahead of the cursor. Their indexes need not ascend, because a pass may have
// been abandoned.
func (p *pieces) rewind() {
	p.behind, p.ahead = nil, append(p.behind, p.ahead...)
	oldest := ^api.Index(0)
	for i := len(p.ahead) - 1; i >= 0; i-- {
		oldest = min(oldest, p.ahead[i].index)
		p.ahead[i].oldest = oldest
	}
}

// OldestPiece returns the lowest raft index of a piece that serves reads, or 0 if there is none.
func (s *State) OldestPiece() api.Index {
	switch p := &s.cleaning.pieces; {
	case len(p.ahead) > 0:
		return p.ahead[0].oldest
	case len(p.behind) > 0:
		return p.behind[0].index
	}
	return 0
}

// BytesAhead returns the size of the pieces that the running or the next pass has yet to replace.
func (s *State) BytesAhead() (sum int64) {
	for _, l := range s.cleaning.pieces.ahead {
		sum += l.bytes
	}
	return sum
}

// NewestPiece returns the raft index of the last piece, even if its records are deleted, or 0.
func (s *State) NewestPiece() api.Index { return s.cleaning.newest }

// Locate says where to read for an offset. If compaction has left a gap between pieces there, at is
// the end of the gap. piece is the raft index of the piece that serves at, or 0 if none does.
func (s *State) Locate(offset api.Offset) (at api.Offset, piece api.Index) {
	c := &s.cleaning
	if offset < s.start || offset >= c.point {
		return offset, 0
	}
	if i := c.pieces.search(offset); i < c.pieces.count() {
		return max(offset, c.pieces.at(i).from), c.pieces.at(i).index
	}
	return c.point, 0
}
