// Package share has the progress of share groups in one partition, which is a part of the partition's
// replicated state. It checks and applies changes. It never chooses records or reads a clock: package
// dispatch does that on the leader.
//
// In the primitives of package codec, a change is
//
//	byte     kind, + 128 with KeepsLetters
//	bytes    group
//	update   bytes member, uvarint limit, uvarint number of steps, and for each: offsets, byte action
//	reset    uvarint epoch, position
//	delete   uvarint epoch
//	revoke   nothing
//	written  letters
//	owed     letters
//
// A saved table is
//
//	uvarint  number of shares, and for each: bytes group, uvarint limit, position
//	uvarint  number of fences, and for each: bytes group, uvarint epoch
//
// If the table UsesLetters, there follow
//
//	byte     for each share: 1 if it keeps letters
//	uvarint  number of outboxes, and for each: bytes group, letters
//
// Letters are
//
//	uvarint  their number, and for each: offsets, uvarint deliveries, byte 1 if rejected
//
// A position is
//
//	uvarint  next offset
//	uvarint  number of runs, and for each: offsets, uvarint deliveries, bytes member
//
// Offsets are two uvarints: the distance from the end of the previous ones or from 0, and their number.
package share

import (
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
)

const (
	// MaxGroups limits the shares of a partition.
	MaxGroups = 1000
	// maxFences is the number of groups whose last reset or deletion a partition remembers.
	maxFences = 128
)

// Table has the shares of a partition. The zero Table has none.
type Table struct {
	// shares is sorted by group.
	shares []Share
	// fences has at most one element of a group, the oldest first.
	fences []fence
	// outboxes is sorted by group.
	outboxes []Outbox
	// bytes is always the result of measure.
	bytes int
}

// fence stops late copies of a reset or a deletion. It outlives its share.
type fence struct {
	group string
	epoch uint64
}

// Kind is the kind of a Change. The numbers are stored in logs.
type Kind byte

const (
	// Update takes steps in a share.
	Update Kind = iota + 1
	// Reset creates or replaces a share.
	Reset
	// Delete removes a share.
	Delete
	// Revoke ends the locks of all groups. A leader begins with it.
	Revoke
	// Written removes letters from a group's Outbox. Without KeepsLetters, they are dropped, and the share keeps no more.
	Written
	// Owed adds letters to a group's Outbox, in the log that a recovery builds.
	Owed
)

// Change is applied as a whole or not at all.
type Change struct {
	Kind  Kind
	Group string

	// Member takes the steps of an Update. It is "" if the leader does, whoever holds the records.
	Member string
	// Limit is the number of deliveries after which a record is given up.
	Limit int32
	// Steps ascend, and do not overlap.
	Steps []Step
	// Lock is for the records that are delivered or renewed. It is not encoded.
	Lock *Lock

	// Epoch orders the resets and deletions of a group; see api.AlterShareRequest.
	Epoch uint64
	// Position is where a Reset puts the share.
	Position Position

	// KeepsLetters: the group has a dead-letter topic. An Update or a Reset without it leaves the share's flag as it is.
	KeepsLetters bool
	// Letters ascend, and do not overlap. For an Update they are not encoded: Apply sets them to the records that the
	// steps have given up.
	Letters []Letter
}

// Clone returns an independent table.
func (t *Table) Clone() *Table {
	return &Table{shares: slices.Clone(t.shares), fences: slices.Clone(t.fences), outboxes: slices.Clone(t.outboxes), bytes: t.bytes}
}

// IsZero reports whether there is nothing to save.
func (t *Table) IsZero() bool { return len(t.shares)+len(t.fences)+len(t.outboxes) == 0 }

// All returns the shares by group. Do not change the list.
func (t *Table) All() []Share { return t.shares }

// Get returns the share of a group, if it has one.
func (t *Table) Get(group string) (Share, bool) {
	if i, found := t.search(group); found {
		return t.shares[i], true
	}
	return Share{}, false
}

// LastEpoch returns the epoch of a group's last reset or deletion, or 0 if it has none that the table
// remembers.
func (t *Table) LastEpoch(group string) uint64 {
	if i := t.fenceOf(group); i >= 0 {
		return t.fences[i].epoch
	}
	return 0
}

// Bytes estimates the memory of the shares. A node asks all its partitions twice a second, so it visits no share.
func (t *Table) Bytes() int { return t.bytes }

// The memory of a share or an outbox, and that of a run or a letter.
const perShare, perRun = 64, 96

func (t *Table) measure() (sum int) {
	for i := range t.shares {
		sum += perShare + len(t.shares[i].Group) + perRun*len(t.shares[i].Runs)
	}
	for _, o := range t.outboxes {
		sum += perShare + len(o.Group) + perRun*len(o.Letters)
	}
	return sum
}

// measureGroup returns one group's part of measure.
func (t *Table) measureGroup(group string) int {
	var part Table
	if i, found := t.search(group); found {
		part.shares = t.shares[i : i+1]
	}
	if i, found := t.searchOutbox(group); found {
		part.outboxes = t.outboxes[i : i+1]
	}
	return part.measure()
}

// Apply makes a change, and counts the records that an Update affects.
func (t *Table) Apply(c *Change) (counts Counts, e *api.Error) {
	before := t.measureGroup(c.Group)
	counts, e = t.apply(c)
	t.bytes += t.measureGroup(c.Group) - before
	if c.Kind == Revoke {
		t.bytes = t.measure()
	}
	return counts, e
}

func (t *Table) apply(c *Change) (counts Counts, e *api.Error) {
	switch i, found := t.search(c.Group); {
	case c.Kind == Revoke:
		for i := range t.shares {
			t.shares[i].revoke(&counts)
		}
	case c.Kind == Update && found:
		counts, e = t.shares[i].update(c)
		if e == nil {
			t.giveUp(&t.shares[i], c, &counts)
		}
	case c.Kind == Update:
		e = api.Errorf(api.Code_INVALID_RECORD_STATE, "the group has acquired no records of this partition; fetch first")
	case c.Kind == Written:
		t.removeLetters(c, &counts)
	case c.Kind == Owed:
		t.owe(c.Group, c.Letters)
	case c.Kind == Reset && !found && len(t.outboxes) >= MaxGroups:
		e = api.Errorf(api.Code_GROUPS_FULL, "%d groups have dead letters that wait in the partition; see the node's log for the reason", len(t.outboxes))
	case c.Kind == Reset && !found && len(t.shares) >= MaxGroups:
		e = api.Errorf(api.Code_GROUPS_FULL, "the partition has %d share groups; delete those that are not used any more", MaxGroups)
	case !t.passFence(c):
	case c.Kind == Reset && found:
		t.shares[i] = Share{Group: c.Group, KeepsLetters: c.KeepsLetters || t.shares[i].KeepsLetters, Position: c.Position}
	case c.Kind == Reset:
		t.shares = slices.Insert(t.shares, i, Share{Group: c.Group, KeepsLetters: c.KeepsLetters, Position: c.Position})
	case found:
		t.shares = slices.Delete(t.shares, i, i+1)
	}
	return counts, e
}

func (t *Table) search(group string) (int, bool) {
	return slices.BinarySearchFunc(t.shares, group, func(s Share, group string) int { return strings.Compare(s.Group, group) })
}

func (t *Table) fenceOf(group string) int {
	return slices.IndexFunc(t.fences, func(f fence) bool { return f.group == group })
}

// passFence reports whether a reset or a deletion is new, and then remembers it.
func (t *Table) passFence(c *Change) bool {
	switch i := t.fenceOf(c.Group); {
	case c.Epoch == 0:
		return true
	case i >= 0 && c.Epoch <= t.fences[i].epoch:
		return false
	case i >= 0:
		t.fences = slices.Delete(t.fences, i, i+1)
	case len(t.fences) == maxFences:
		t.fences = slices.Delete(t.fences, 0, 1)
	}
	t.fences = append(t.fences, fence{c.Group, c.Epoch})
	return true
}
