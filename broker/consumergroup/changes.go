package consumergroup

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/logclock"
)

// MaxDeletions limits the deleted offsets that a shard remembers, each for logclock.Expiry.
const MaxDeletions = 10_000

// Change is the latest commit or deletion of a group's offset in a partition.
type Change struct {
	key
	// Position counts the shard's earlier changes. It jumps ahead in a recovery.
	Position api.Offset
	// Time is the leader's wall clock at the change.
	Time api.Milliseconds
}

type key struct {
	Group     string
	Partition Partition
}

// changes is an index of the committed offsets by their latest change, so that they can be read like a
// fully compacted log. It has no copy of them. It is empty below api.SettingsLevel.
type changes struct {
	// end is the position of the next change.
	end   api.Offset
	byKey map[key]*Change
	// all has the values of byKey, and deletions those without an offset.
	all, deletions timeline
	// touched has the keys that the current command has changed, in any order.
	touched []key
}

// ChangesEnd returns the position of the next change.
func (s *State) ChangesEnd() api.Offset { return s.changes.end }

// ChangesFrom returns the changes from a position on. Committed has their offsets, unless they are deletions.
func (s *State) ChangesFrom(position api.Offset) iter.Seq[Change] {
	return s.changes.all.from(func(c *Change) bool { return c.Position >= position })
}

// ChangesSince returns the changes from a time on. It is exact unless a leader's clock was set back.
func (s *State) ChangesSince(time api.Milliseconds) iter.Seq[Change] {
	return s.changes.all.from(func(c *Change) bool { return c.Time >= time })
}

// LastChangeTime returns the time of the latest change, or 0.
func (s *State) LastChangeTime() api.Milliseconds {
	if pages := s.changes.all.pages; len(pages) > 0 {
		return lastOf(lastOf(pages)).Time
	}
	return 0
}

// touch notes that the offset of a partition was set or removed.
func (g *group) touch(p Partition) {
	if g.changes != nil {
		g.changes.touched = append(g.changes.touched, key{g.name, p})
	}
}

func (g *group) touchAll() {
	//detvet:allow maporder numberChanges sorts them
	for p := range g.offsets {
		g.touch(p)
	}
}

// track makes a group report its changes, if the level allows it.
func (s *State) track(name string) {
	if g := s.groups[name]; s.level >= api.SettingsLevel {
		g.name, g.changes = name, s.changes
	}
}

// beginChanges makes a change of each offset from before api.SettingsLevel.
func (s *State) beginChanges() {
	for _, name := range slices.Sorted(maps.Keys(s.groups)) {
		s.track(name)
		s.groups[name].touchAll()
	}
	s.numberChanges()
}

// numberChanges gives positions to the changes of a command, and forgets old deletions.
func (s *State) numberChanges() {
	x, now := s.changes, s.clock.Stamp()
	if len(x.touched) == 0 {
		return
	}
	slices.SortFunc(x.touched, func(a, b key) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), comparePartitions(a.Partition, b.Partition))
	})
	for _, k := range slices.Compact(x.touched) {
		s.addChange(k, now)
	}
	x.touched = nil
	for x.deletions.count > 0 && now-x.deletions.first().Time >= logclock.Expiry {
		x.remove(x.deletions.first())
	}
}

// addChange gives a key the next position.
func (s *State) addChange(k key, time api.Milliseconds) {
	x, c := s.changes, &Change{k, s.changes.end, time}
	if old := x.byKey[k]; old != nil {
		x.remove(old)
	}
	x.end++
	x.byKey[k] = c
	x.all.push(c)
	if _, there := s.Committed(k.Group, k.Partition); !there {
		x.deletions.push(c)
	}
	if x.deletions.count > MaxDeletions {
		x.remove(x.deletions.first())
	}
}

func (x *changes) remove(c *Change) {
	delete(x.byKey, c.key)
	x.all.remove(c)
	x.deletions.remove(c)
}

// repeatChanges gives a recovered state the changes of the old one, from floor on. So a reader that has
// seen commits which were lost gets the valid ones again.
func (s *State) repeatChanges(old *State, floor uint64) {
	const highestFloor = 1 << 62
	if s.level < api.SettingsLevel {
		return
	}
	s.changes.touched, s.changes.end = nil, max(old.changes.end, api.Offset(min(floor, highestFloor)))
	for c := range old.ChangesFrom(0) {
		s.addChange(c.key, c.Time)
	}
}

// committedKeys returns the keys of all committed offsets, ascending.
func (s *State) committedKeys() (keys []key) {
	for _, name := range slices.Sorted(maps.Keys(s.groups)) {
		for _, p := range slices.SortedFunc(maps.Keys(s.groups[name].offsets), comparePartitions) {
			keys = append(keys, key{name, p})
		}
	}
	return keys
}

func (s *State) appendChanges(b []byte) []byte {
	for _, k := range s.committedKeys() {
		b = appendChange(b, s.changes.byKey[k])
	}
	b = appendList(b, slices.Concat(s.changes.deletions.pages...), func(b []byte, c *Change) []byte {
		return appendChange(appendPartition(codec.AppendBytes(b, c.Group), c.Partition), c)
	})
	return codec.AppendUvarint(b, uint64(s.changes.end))
}

func appendChange(b []byte, c *Change) []byte {
	return codec.AppendUvarint(codec.AppendUvarint(b, uint64(c.Position)), uint64(c.Time))
}

func readChange(r *codec.Reader, k key) Change {
	return Change{k, api.Offset(r.Uvarint()), api.Milliseconds(r.Uvarint())}
}

// readChanges reports whether the saved changes are valid.
func (s *State) readChanges(r *codec.Reader) bool {
	var list []Change
	for _, k := range s.committedKeys() {
		list = append(list, readChange(r, k))
	}
	list = append(list, readList(r, func(r *codec.Reader) Change { return readChange(r, key{r.String(), readPartition(r)}) })...)
	slices.SortStableFunc(list, func(a, b Change) int { return cmp.Compare(a.Position, b.Position) })
	end := api.Offset(r.Uvarint())
	for _, c := range list {
		if c.Position < s.changes.end || c.Position >= end || !validName(c.Group) {
			return false
		}
		s.changes.end = c.Position
		s.addChange(c.key, c.Time)
	}
	s.changes.end = end
	return end >= 0
}
