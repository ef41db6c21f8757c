package share

import (
	"cmp"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
)

// Letter has the offsets from From up to, but not including, To, which a group has given up in the same way.
type Letter struct {
	From, To   api.Offset
	Deliveries int32
	// Rejected is false if the records are out of deliveries.
	Rejected bool
}

// Outbox has the records of a group that wait to be written to its dead-letter topic. It is no part of the share, so
// that neither retention nor a reset or a deletion of the group can lose a letter.
type Outbox struct {
	Group string
	// Letters ascend, do not overlap, and are not empty. A change replaces the list.
	Letters []Letter
}

// Outboxes returns the waiting letters by group. Do not change the list.
func (t *Table) Outboxes() []Outbox { return t.outboxes }

// Letters returns the waiting letters of a group. Later changes leave the list as it is.
func (t *Table) Letters(group string) []Letter {
	if i, found := t.searchOutbox(group); found {
		return t.outboxes[i].Letters
	}
	return nil
}

// UsesLetters reports whether the table has anything that needs api.ProductionLevel.
func (t *Table) UsesLetters() bool {
	return len(t.outboxes) > 0 || slices.ContainsFunc(t.shares, func(s Share) bool { return s.KeepsLetters })
}

// UsesLetters reports whether the change needs api.ProductionLevel.
func (c *Change) UsesLetters() bool { return c.KeepsLetters || c.Kind == Written || c.Kind == Owed }

// CountLetters returns the number of offsets in letters.
func CountLetters(letters []Letter) (n api.Offset) {
	for _, l := range letters {
		n += l.To - l.From
	}
	return n
}

// Describe returns a share as it is in a log with these bounds. Deleted records count as settled, although they
// leave the share only at its next delivery. Waiting letters count as available records, so that a restored group
// gets them again.
func (t *Table) Describe(s Share, logStart, logEnd api.Offset, withRanges bool) *api.ShareInfo {
	letters := t.Letters(s.Group)
	if letters == nil {
		return s.describe(logStart, logEnd, withRanges)
	}

	// After a reset, the share may have the offsets of letters again.
	var unsettled []Letter
	for _, r := range s.Runs {
		unsettled = append(unsettled, Letter{From: r.From, To: r.To})
	}
	s.Runs = slices.Clone(s.Runs)
	for _, l := range without(letters, unsettled) {
		if l.From < s.Next {
			s.Runs = append(s.Runs, Run{From: l.From, To: min(l.To, s.Next), Deliveries: l.Deliveries})
		}
	}
	slices.SortFunc(s.Runs, func(a, b Run) int { return cmp.Compare(a.From, b.From) })
	return s.describe(logStart, logEnd, withRanges)
}

// giveUp takes the records that an Update of a share has rejected or exhausted.
func (t *Table) giveUp(s *Share, c *Change, counts *Counts) {
	if s.KeepsLetters {
		t.owe(s.Group, c.Letters)
		return
	}
	counts[Drop] = counts[Exhaust]
}

// owe adds letters. An offset that waits already keeps its letter.
func (t *Table) owe(group string, letters []Letter) {
	if len(letters) == 0 {
		return
	}
	old := t.Letters(group)
	all := slices.Concat(old, without(letters, old))
	slices.SortFunc(all, func(a, b Letter) int { return cmp.Compare(a.From, b.From) })

	var joined []Letter
	for _, l := range all {
		joined = AppendLetter(joined, l)
	}
	t.setLetters(group, joined)
}

// removeLetters applies a change of the kind Written.
func (t *Table) removeLetters(c *Change, counts *Counts) {
	t.setLetters(c.Group, without(t.Letters(c.Group), c.Letters))
	if c.KeepsLetters {
		counts[DeadLetter] = uint64(CountLetters(c.Letters))
		return
	}
	counts[Drop] = uint64(CountLetters(c.Letters))
	if i, found := t.search(c.Group); found {
		t.shares[i].KeepsLetters = false
	}
}

func (t *Table) setLetters(group string, letters []Letter) {
	i, found := t.searchOutbox(group)
	switch {
	case found && len(letters) == 0:
		t.outboxes = slices.Delete(t.outboxes, i, i+1)
	case found:
		t.outboxes[i].Letters = letters
	case len(letters) > 0:
		t.outboxes = slices.Insert(t.outboxes, i, Outbox{group, letters})
	}
}

func (t *Table) searchOutbox(group string) (int, bool) {
	return slices.BinarySearchFunc(t.outboxes, group, func(o Outbox, group string) int {
		return strings.Compare(o.Group, group)
	})
}

// AppendLetter appends a letter, or extends the last one.
func AppendLetter(letters []Letter, l Letter) []Letter {
	if n := len(letters); n > 0 {
		last := &letters[n-1]
		if last.To == l.From && last.Deliveries == l.Deliveries && last.Rejected == l.Rejected {
			last.To = l.To
			return letters
		}
	}
	return append(letters, l)
}

// without returns the parts of letters that are not among the offsets of others. Both lists ascend.
func without(letters, others []Letter) (rest []Letter) {
	for _, l := range letters {
		for len(others) > 0 && others[0].From < l.To {
			other := others[0]
			if l.From < other.From {
				before := l
				before.To = other.From
				rest = append(rest, before)
			}
			l.From = max(l.From, other.To)
			if other.To > l.To {
				break // it may reach into the next letter
			}
			others = others[1:]
		}
		if l.From < l.To {
			rest = append(rest, l)
		}
	}
	return rest
}
