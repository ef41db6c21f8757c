package partition

import (
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/command"
)

// EncodePass makes the command that begins a pass, in place of a running one. end may be anything
// from the clean point to the result of State.PassDue. The command also ends the active segment, so
// that the pass can free it.
func EncodePass(tag Tag, now, age api.Milliseconds, end api.Offset) []byte {
	return appendOffsets(encodeWithAge(kindPass, tag, now, age), end)
}

// EncodePiece makes the command that carries the next piece of a pass.
func EncodePiece(tag Tag, now, age api.Milliseconds, p Piece) []byte {
	b := codec.AppendUvarint(encodeWithAge(kindPiece, tag, now, age), p.Pass)
	return p.memory.join(appendOffsets(b, p.From, p.To, p.FirstTombstone+1), p.Batches)
}

// EncodeStamp makes the command that starts the delete retention of the tombstones below an offset;
// see State.Unstamped. The age in a pass's last piece would be too early, because readers get the
// deleted values until that piece is committed.
func EncodeStamp(tag Tag, now, age api.Milliseconds, end api.Offset) []byte {
	return appendOffsets(encodeWithAge(kindStamp, tag, now, age), end)
}

// PieceOf returns the piece of a command, if it has one. Its batches are a part of data, not a copy.
func PieceOf(data []byte) (Piece, bool) {
	c, ok := decode(data)
	return c.piece, ok && c.head.Kind == kindPiece
}

func encodeWithAge(kind byte, tag Tag, now, age api.Milliseconds) []byte {
	return appendTimes(command.Append(nil, command.Head{Kind: kind, Tag: tag, Now: now}), age)
}

func readPiece(r *codec.Reader) Piece {
	return Piece{
		Pass: r.Uvarint(), From: api.Offset(r.Uvarint()), To: api.Offset(r.Uvarint()),
		FirstTombstone: api.Offset(r.Uvarint()) - 1, Batches: r.Bytes(),
	}
}

func appendTimes(b []byte, times ...api.Milliseconds) []byte {
	for _, t := range times {
		b = codec.AppendUvarint(b, uint64(t))
	}
	return b
}

func (r *rangeReader) time(least, most api.Milliseconds) api.Milliseconds {
	return api.Milliseconds(r.offset(api.Offset(least), api.Offset(most)))
}

func (t Compaction) append(b []byte) []byte {
	b = appendTimes(codec.AppendBool(b, t.On), t.DeleteRetention, t.MinLag, t.MaxLag, t.SegmentTime)
	return codec.AppendUvarint(b, uint64(t.DirtyRatio))
}

func readCompaction(from *codec.Reader) (Compaction, bool) {
	r := rangeReader{Reader: from}
	t := Compaction{
		On: r.Bool(), DeleteRetention: r.time(0, math.MaxInt64), MinLag: r.time(0, math.MaxInt64), MaxLag: r.time(0, math.MaxInt64),
		SegmentTime: r.time(0, math.MaxInt64), DirtyRatio: int64(r.offset(0, RatioScale)),
	}
	return t, r.ok()
}

// everCompacted reports whether the state has anything of compaction to save.
func (s *State) everCompacted() bool {
	return s.settings.Compaction != Compaction{} || s.cleaning.pass.Number > 0
}

func (c *cleaning) append(b []byte, level api.Level) []byte {
	b = codec.AppendUvarint(appendOffsets(b, c.sealed, c.point, c.tombstone, c.nextTombstone), uint64(c.newest))
	b = appendOffsets(codec.AppendUvarint(b, c.pass.Number), c.pass.End, c.pass.Cursor, c.pass.Ripe)
	b = codec.AppendUvarint(c.ended.append(b), uint64(len(c.stamps)))
	for _, t := range c.stamps {
		b = t.append(b)
	}
	b = codec.AppendUvarint(b, uint64(c.pieces.count()))
	previous := api.Offset(0)
	for i := range c.pieces.count() {
		l := c.pieces.at(i)
		b = codec.AppendUvarint(appendOffsets(b, l.from-previous, l.to-l.from), uint64(l.index))
		b = codec.AppendUvarint(b, uint64(l.batches))
		b = appendTimes(codec.AppendUvarint(b, uint64(l.bytes)), l.latest)
		previous = l.to
	}
	if level >= api.OperationsLevel {
		b = appendOffsets(b, c.purged)
	}
	return b
}

func (t stamp) append(b []byte) []byte { return appendTimes(appendOffsets(b, t.end), t.age) }

// readCleaning decodes the settings and the state of compaction into s, which has all the rest.
func (s *State) readCleaning(from *codec.Reader) (ok bool) {
	s.settings.Compaction, ok = readCompaction(from)
	r, c := &rangeReader{Reader: from}, &s.cleaning
	c.sealed = r.offset(0, s.end)
	c.point, c.tombstone, c.nextTombstone = r.offset(0, c.sealed), r.offset(0, noTombstone), r.offset(0, noTombstone)
	c.newest = api.Index(r.Uvarint())
	c.pass = Pass{Number: r.Uvarint(), End: r.offset(0, c.sealed), Cursor: r.offset(0, s.CleanPoint()), Ripe: r.offset(0, c.point)}
	c.ended = stamp{r.offset(0, c.point), r.time(0, s.age)}
	var last stamp
	for range r.Count(2) {
		last = stamp{r.offset(last.end+1, c.point), r.time(last.age, s.age)}
		c.stamps = append(c.stamps, last)
	}
	c.pieces = r.pieces(c.point, c.pass.Cursor)
	if c.purged = c.point; s.level >= api.OperationsLevel {
		c.purged = r.offset(0, c.point)
	}
	return ok && r.ok() && len(c.stamps) <= maxStamps && s.everCompacted() && c.fits(s.start)
}

// fits reports whether the pass and the pieces agree with each other, and with the log start.
func (c *cleaning) fits(start api.Offset) bool {
	switch p := c.pass; {
	case c.pieces.search(start) > 0, len(c.pieces.ahead) > 0 && c.pieces.ahead[0].from < p.Cursor && p.Cursor > start:
		return false
	case c.runs():
		return start <= p.Cursor && p.Cursor < p.End && c.point <= p.End
	default:
		return p == Pass{Number: p.Number}
	}
}

func (r *rangeReader) pieces(point, cursor api.Offset) pieces {
	p := pieces{behind: make([]livePiece, r.Count(6))}
	previous := api.Offset(0)
	for i := range p.behind {
		l := livePiece{from: previous + r.offset(0, point-previous)}
		l.to, l.index = l.from+r.offset(1, point-l.from), api.Index(r.Uvarint())
		l.size, l.latest = size{int64(r.offset(0, math.MaxInt32)), int64(r.offset(0, math.MaxInt32))}, api.Milliseconds(r.Uvarint())
		p.behind[i], previous = l, l.to
		p.add(l.size)
	}
	p.rewind()
	n := p.search(cursor)
	p.behind, p.ahead = slices.Clip(p.ahead[:n]), p.ahead[n:]
	for i := range p.behind {
		p.behind[i].oldest = 0 // as in the state that was saved
	}
	return p
}
