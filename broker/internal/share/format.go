package share

import (
	"math"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
)

// keepsLettersBit is added to the kind of a change.
const keepsLettersBit = 0x80

// Append encodes the change.
func (c *Change) Append(b []byte) []byte {
	kind := byte(c.Kind)
	if c.KeepsLetters {
		kind |= keepsLettersBit
	}
	b = codec.AppendBytes(append(b, kind), c.Group)
	switch c.Kind {
	case Update:
		b = codec.AppendUvarint(codec.AppendBytes(b, c.Member), uint64(c.Limit))
		b = codec.AppendUvarint(b, uint64(len(c.Steps)))
		end := api.Offset(0)
		for _, s := range c.Steps {
			b, end = append(appendOffsets(b, end, s.From, s.To), byte(s.Action)), s.To
		}
	case Reset:
		b = c.Position.append(codec.AppendUvarint(b, c.Epoch))
	case Delete:
		b = codec.AppendUvarint(b, c.Epoch)
	case Written, Owed:
		b = appendLetters(b, c.Letters)
	}
	return b
}

// ReadChanges decodes consecutive changes. It returns none if any is malformed.
func ReadChanges(data []byte) (changes []Change) {
	for r := (&reader{Reader: codec.NewReader(data)}); r.Len() > 0; {
		if changes = append(changes, r.change()); !r.ok() {
			return nil
		}
	}
	return changes
}

// Append encodes the table.
func (t *Table) Append(b []byte) []byte {
	b = codec.AppendUvarint(b, uint64(len(t.shares)))
	for _, s := range t.shares {
		b = s.append(codec.AppendUvarint(codec.AppendBytes(b, s.Group), uint64(s.limit)))
	}
	b = codec.AppendUvarint(b, uint64(len(t.fences)))
	for _, f := range t.fences {
		b = codec.AppendUvarint(codec.AppendBytes(b, f.group), f.epoch)
	}
	return b
}

// ReadTable decodes a table, and reports whether it is valid.
func ReadTable(from *codec.Reader) (t Table, ok bool) {
	r := &reader{Reader: from}
	for i := range r.Count(4) {
		s := Share{Group: r.String(), limit: r.deliveries(), Position: r.position()}
		r.require(i == 0 || t.shares[i-1].Group < s.Group)
		t.shares = append(t.shares, s)
	}
	for range r.Count(2) {
		t.fences = append(t.fences, fence{r.String(), r.Uvarint()})
	}
	t.bytes = t.measure()
	return t, r.ok() && len(t.shares) <= MaxGroups && len(t.fences) <= maxFences
}

// AppendLetters encodes what follows the rest of a table that UsesLetters.
func (t *Table) AppendLetters(b []byte) []byte {
	for i := range t.shares {
		b = codec.AppendBool(b, t.shares[i].KeepsLetters)
	}
	b = codec.AppendUvarint(b, uint64(len(t.outboxes)))
	for _, o := range t.outboxes {
		b = appendLetters(codec.AppendBytes(b, o.Group), o.Letters)
	}
	return b
}

// ReadLetters decodes what AppendLetters has encoded, and reports whether it is valid.
func (t *Table) ReadLetters(from *codec.Reader) bool {
	r := &reader{Reader: from}
	for i := range t.shares {
		t.shares[i].KeepsLetters = r.Bool()
	}
	for i := range r.Count(6) {
		o := Outbox{Group: r.String(), Letters: r.letters()}
		r.require(i == 0 || t.outboxes[i-1].Group < o.Group)
		t.outboxes = append(t.outboxes, o)
	}
	t.bytes = t.measure()
	return r.ok() && t.UsesLetters()
}

func appendLetters(b []byte, letters []Letter) []byte {
	b = codec.AppendUvarint(b, uint64(len(letters)))
	end := api.Offset(0)
	for _, l := range letters {
		b = appendOffsets(b, end, l.From, l.To)
		b = codec.AppendUvarint(b, uint64(l.Deliveries))
		b = codec.AppendBool(b, l.Rejected)
		end = l.To
	}
	return b
}

func (p *Position) append(b []byte) []byte {
	b = codec.AppendUvarint(codec.AppendUvarint(b, uint64(p.Next)), uint64(len(p.Runs)))
	end := api.Offset(0)
	for _, r := range p.Runs {
		b = codec.AppendUvarint(appendOffsets(b, end, r.From, r.To), uint64(r.Deliveries))
		b, end = codec.AppendBytes(b, r.Member), r.To
	}
	return b
}

func appendOffsets(b []byte, previous, from, to api.Offset) []byte {
	return codec.AppendUvarint(codec.AppendUvarint(b, uint64(from-previous)), uint64(to-from))
}

// reader also checks the values. bad stays set once one is invalid.
type reader struct {
	*codec.Reader
	bad bool
}

func (r *reader) ok() bool           { return !r.bad && r.Err() == nil }
func (r *reader) require(holds bool) { r.bad = r.bad || !holds }
func (r *reader) deliveries() int32  { return int32(r.upTo(MaxDeliveries)) }

func (r *reader) upTo(most api.Offset) api.Offset {
	n := r.Uvarint()
	r.require(n <= uint64(most))
	return api.Offset(min(n, uint64(most)))
}

func (r *reader) offsets(previous, most api.Offset) (from, to api.Offset) {
	from = previous + r.upTo(most-previous)
	to = from + r.upTo(most-from)
	r.require(from < to)
	return from, to
}

func (r *reader) change() Change {
	kind := r.Byte()
	c := Change{Kind: Kind(kind &^ keepsLettersBit), KeepsLetters: kind&keepsLettersBit != 0, Group: r.String()}
	switch c.Kind {
	case Update:
		c.Member, c.Limit = r.String(), r.deliveries()
		var s Step
		for range r.Count(3) {
			s.From, s.To = r.offsets(s.To, math.MaxInt64)
			s.Action = Action(r.Byte())
			r.require(s.Action <= Skip)
			c.Steps = append(c.Steps, s)
		}
	case Reset:
		c.Epoch, c.Position = r.Uvarint(), r.position()
	case Delete:
		c.Epoch = r.Uvarint()
	case Written, Owed:
		c.Letters = r.letters()
	default:
		r.require(c.Kind == Revoke)
	}
	return c
}

func (r *reader) position() Position {
	p := Position{Next: r.upTo(math.MaxInt64)}
	var run Run
	for range r.Count(4) {
		run.From, run.To = r.offsets(run.To, p.Next)
		run.Deliveries, run.Member = r.deliveries(), r.String()
		r.require(run.Member == "" || run.Deliveries > 0)
		p.Runs = append(p.Runs, run)
	}
	return p
}

func (r *reader) letters() (letters []Letter) {
	var l Letter
	for range r.Count(4) {
		l.From, l.To = r.offsets(l.To, math.MaxInt64)
		l.Deliveries = r.deliveries()
		l.Rejected = r.Bool()
		letters = append(letters, l)
	}
	r.require(len(letters) > 0)
	return letters
}
