package backupdir

import (
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// A node accepts a share within these bounds.
const (
	// MaxRanges limits the ranges of one Offset.
	MaxRanges     = 1 << 16
	maxDeliveries = math.MaxInt16
)

// Range has the offsets from First up to, but not including, End.
type Range struct {
	First api.Offset `json:"first"`
	End   api.Offset `json:"end"`
	// Deliveries counts those that have ended without finishing the records.
	Deliveries int32 `json:"deliveries,omitempty"`
}

// WithShare returns o with the progress of a share, or with the offset -1 for nil. A delivery that is under
// way does not count, because its member cannot acknowledge it after a restore.
func (o Offset) WithShare(s *api.ShareInfo) Offset {
	if s == nil {
		return o.with(-1, nil)
	}
	ranges := make([]Range, len(s.Ranges))
	for i, r := range s.Ranges {
		if ranges[i] = (Range{api.Offset(r.First), api.Offset(r.Last) + 1, r.Deliveries}); r.Member != "" {
			ranges[i].Deliveries--
		}
	}
	return o.with(api.Offset(s.Next), ranges)
}

// Share returns the progress as the share of a group.
func (o Offset) Share(group string) *api.ShareInfo {
	s := &api.ShareInfo{Group: group, Start: int64(o.Offset), Next: int64(o.next())}
	for _, r := range o.Unfinished {
		s.Ranges = append(s.Ranges, &api.ShareRange{First: int64(r.First), Last: int64(r.End) - 1, Deliveries: r.Deliveries})
	}
	return s
}

// Below returns o without its progress from an offset on.
func (o Offset) Below(end api.Offset) Offset { return o.with(min(o.next(), end), o.Unfinished) }

// Merge returns o with the progress of both. A record is finished if either has finished it, and otherwise has
// the higher of its delivery counts.
func (o Offset) Merge(other Offset) Offset {
	next := max(o.next(), other.next())
	a := append(slices.Clip(o.Unfinished), Range{First: o.next(), End: next})
	b := append(slices.Clip(other.Unfinished), Range{First: other.next(), End: next})
	var both []Range
	for len(a) > 0 && len(b) > 0 {
		if a[0].End > b[0].End {
			a, b = b, a
		}
		both = append(both, Range{max(a[0].First, b[0].First), a[0].End, max(a[0].Deliveries, b[0].Deliveries)})
		a = a[1:]
	}
	return o.with(next, both)
}

// SameProgress reports whether both have the same offsets and ranges.
func (o Offset) SameProgress(other Offset) bool {
	return o.Offset == other.Offset && o.Next == other.Next && slices.Equal(o.Unfinished, other.Unfinished)
}

func (o Offset) next() api.Offset { return max(o.Offset, o.Next) }

// with returns o with the parts of ascending ranges that are below next. It chooses the shortest form, so
// equal progress has equal fields.
func (o Offset) with(next api.Offset, ranges []Range) Offset {
	var kept []Range
	for _, r := range ranges {
		r.End = min(r.End, next)
		switch last := len(kept) - 1; {
		case r.First >= r.End:
		case last >= 0 && kept[last].End == r.First && kept[last].Deliveries == r.Deliveries:
			kept[last].End = r.End
		default:
			kept = append(kept, r)
		}
	}
	if last := len(kept) - 1; last >= 0 && kept[last].End == next && kept[last].Deliveries == 0 {
		next, kept = kept[last].First, kept[:last]
	}
	if o.Offset, o.Next, o.Unfinished = next, 0, nil; len(kept) > 0 {
		o.Offset, o.Next, o.Unfinished = kept[0].First, next, kept
	}
	return o
}

func (g Group) hasRanges() bool {
	return slices.ContainsFunc(g.Offsets, func(o Offset) bool { return len(o.Unfinished) > 0 })
}

func (o Offset) hasInvalidRanges() bool {
	if len(o.Unfinished) == 0 {
		return o.Next != 0
	}
	at := o.Offset
	for _, r := range o.Unfinished {
		if r.First < at || r.End <= r.First || r.Deliveries < 0 || r.Deliveries > maxDeliveries {
			return true
		}
		at = r.End
	}
	return o.Unfinished[0].First != o.Offset || at > o.Next || len(o.Unfinished) > MaxRanges
}
