package shares

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// This file follows a share's dead letters through its own log. topic.go follows them into their topic.

// letter says how a group has given a record up.
type letter struct {
	offset     api.Offset
	deliveries int32
	rejected   bool
}

func (l letter) String() string {
	how := "out of deliveries after"
	if l.rejected {
		how = "rejected in"
	}
	return fmt.Sprintf("offset %d, %s delivery %d", l.offset, how, l.deliveries)
}

// outbox has the dead letters of a share.
type outbox struct {
	// required: the group had its topic before the share began. Otherwise the log says from when it has one.
	required bool
	// keeps: a record that is given up now needs a letter. hasKept stays set after the share is deleted.
	keeps, hasKept bool
	// waiting has the letters that the log has not marked as written.
	waiting map[api.Offset]letter
	// owed has each letter that has ever waited. A reset lets the group give a record up again, so the others count.
	owed map[letter]bool
	// written counts the marks in the share's log, and stored the letters in the topic's log.
	written, stored map[letter]int
	// unconfirmed are the marks of the last entry, and finished counts all.
	unconfirmed []letter
	finished    int64
}

func newOutbox() outbox {
	return outbox{waiting: map[api.Offset]letter{}, owed: map[letter]bool{}, written: map[letter]int{}, stored: map[letter]int{}}
}

// letterError is a violation about dead letters.
type letterError struct {
	name oracle.Name
	text string
}

func (e *letterError) Error() string { return e.text }

func lost(format string, args ...any) error {
	return &letterError{LostLetter, fmt.Sprintf(format, args...)}
}

// noteTopic takes what a change says about the group's topic.
func (o *outbox) noteTopic(c *partition.ShareChange) {
	o.keeps = o.keeps || o.required || c.KeepsLetters
	o.hasKept = o.hasKept || o.keeps
}

// giveUp is called for a record that is rejected or out of deliveries. One that waits already keeps its letter.
func (o *outbox) giveUp(l letter) {
	if _, waits := o.waiting[l.offset]; o.keeps && !waits {
		o.waiting[l.offset] = l
		o.owed[l] = true
	}
}

// markWritten takes a change that removes letters. No plan takes a group's topic away, so none may be dropped.
func (o *outbox) markWritten(c *partition.ShareChange) error {
	for _, some := range c.Letters {
		for at := some.From; at < some.To; at++ {
			l, waits := o.waiting[at]
			if !waits {
				continue
			}
			if !c.KeepsLetters {
				return lost("the dead letter of %v, is dropped, although the group has a topic for it", l)
			}
			delete(o.waiting, at)
			o.written[l]++
			o.unconfirmed = append(o.unconfirmed, l)
			o.finished++
		}
	}
	return nil
}

// compareLetters checks the letters that wait in the partition's state.
func (o *outbox) compareLetters(state []letter) error {
	has := make(map[letter]bool)
	for _, l := range state {
		has[l] = true
	}
	for _, l := range o.waitingLetters() {
		if !has[l] {
			return lost("%v, is not in the dead-letter topic, and the partition keeps no such letter", l)
		}
	}
	for _, l := range state {
		if o.waiting[l.offset] != l {
			return &letterError{WrongLetter, fmt.Sprintf("the partition keeps a dead letter of %v, which the group does not owe", l)}
		}
	}
	return nil
}

func (o *outbox) waitingLetters() (list []letter) {
	for _, offset := range slices.Sorted(maps.Keys(o.waiting)) {
		list = append(list, o.waiting[offset])
	}
	return list
}

func lettersIn(state *partition.State, group string) (list []letter) {
	for _, some := range state.Shares().Letters(group) {
		for at := some.From; at < some.To; at++ {
			list = append(list, letter{at, some.Deliveries, some.Rejected})
		}
	}
	return list
}

// describeLetters adds the waiting letters to a share's records in flight, unless a reset has made their offsets
// unsettled again.
func (m *model) describeLetters(info *api.ShareInfo) {
	var last *api.ShareRange
	for _, l := range m.waitingLetters() {
		at := l.offset
		if at < m.log.start || at >= m.next() || at >= m.first && !m.records[m.indexOf(at)].settled {
			continue
		}
		if last == nil || last.Last+1 != int64(at) || m.waiting[at-1] != (letter{at - 1, l.deliveries, l.rejected}) {
			last = &api.ShareRange{First: int64(at), Deliveries: l.deliveries}
			info.Ranges = append(info.Ranges, last)
		}
		last.Last = int64(at)
		info.Start = min(info.Start, int64(at))
		info.InFlight++
	}
	slices.SortFunc(info.Ranges, func(a, b *api.ShareRange) int { return cmp.Compare(a.First, b.First) })
}
