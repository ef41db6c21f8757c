package recovery

import (
	"cmp"
	"slices"
	"sort"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
)

// source is an intact entry that has all records of some offsets: a batch, a piece or a restored range.
type source struct {
	partition.Gap
	// base is the entry's first offset, even if a newer source has replaced that.
	base api.Offset
	term api.Term
	// The entry is at place, or else it is from the journal and in data.
	place segment.Extent
	data  []byte
	// fate is nil outside transactions.
	fate *fate
}

// copyBytes estimates what the source takes in a new log.
func (s *source) copyBytes() int64 {
	const rangeBytes = 24 // the numbers of a partition.Range
	if s.fate != nil && s.fate.decided && !s.fate.committed {
		return 0
	}
	return segment.FrameBytes(s.data) + s.place.Length + rangeBytes
}

// cover gives each wanted offset to the last source that has it. Both results ascend, as wanted does.
func cover(wanted []partition.Gap, sources []source) (used []source, missing []partition.Gap) {
	for _, s := range slices.Backward(sources) {
		first := sort.Search(len(wanted), func(i int) bool { return wanted[i].To > s.From })
		end, rest := first, []partition.Gap(nil)
		for ; end < len(wanted) && wanted[end].From < s.To; end++ {
			w, part := wanted[end], s
			part.Gap = partition.Gap{From: max(w.From, s.From), To: min(w.To, s.To)}
			used = append(used, part)
			rest = append(rest, partition.Gap{From: w.From, To: part.From}, partition.Gap{From: part.To, To: w.To})
		}
		wanted = slices.Replace(wanted, first, end, joined(rest)...)
	}
	slices.SortFunc(used, func(a, b source) int { return cmp.Compare(a.From, b.From) })
	return used, joined(wanted)
}

// joined sorts disjoint ranges, joins adjacent ones, and drops empty ones.
func joined(ranges []partition.Gap) (out []partition.Gap) {
	slices.SortFunc(ranges, func(a, b partition.Gap) int { return cmp.Compare(a.From, b.From) })
	for _, g := range ranges {
		if n := len(out); n > 0 && out[n-1].To == g.From {
			out[n-1].To = g.To
		} else if g.From < g.To {
			out = append(out, g)
		}
	}
	return out
}

// batches returns copies of the entry's batches, cut to the source's offsets. Each copy is plain, and
// has its offset and term.
func (s *source) batches(entry []byte, codecs batch.Codecs) (out [][]byte, err error) {
	entry = slices.Clone(entry)
	piece, isPiece := partition.PieceOf(entry)
	rest := piece.Batches
	if restored, ok := partition.RangeOf(entry); ok {
		rest = restored.Batches
	} else if produced, ok := partition.Batch(entry); ok {
		rest = produced
		batch.SetBaseOffset(rest, s.base)
	}
	for len(rest) > 0 {
		var data []byte
		if data, rest, err = batch.Next(rest); err != nil {
			return nil, err
		}
		base, term := batch.Position(data)
		if batch.IsControl(data) || base >= s.To || batch.End(data) <= s.From {
			continue
		}
		if !isPiece {
			term = s.term
		}
		batch.ClearTransactional(data)
		batch.ClearProducer(data)
		batch.SetBaseOffset(data, base)
		if base < s.From || batch.End(data) > s.To {
			if data, err = s.cut(data, codecs); err != nil {
				return nil, err
			}
		}
		if len(data) > 0 {
			batch.SetLeaderEpoch(data, term)
			out = append(out, data)
		}
	}
	return out, nil
}

// cut returns the source's part of a batch that a pass has divided, or nil if that has no record.
func (s *source) cut(data []byte, codecs batch.Codecs) ([]byte, error) {
	var kept batch.Run
	d, err := batch.NewDecoder(data, codecs)
	for err == nil && d.More() && d.Offset() < s.To {
		var record batch.Raw
		wanted := d.Offset() >= s.From
		if record, err = d.DecodeRaw(); err == nil && wanted {
			kept.Add(record)
		}
	}
	return kept.Flush(nil, 0, batch.Plain{}), err
}
