package client

import "slices"

// table is a set in which add returns a slot number, and remove takes that number. It is cheaper
// than a map, because it hashes nothing. The zero value of T marks a free slot, so it cannot be a
// member.
type table[T comparable] struct {
	slots []T
	free  []int
}

// add stores a value in the table, and returns the index of its slot.
func (t *table[T]) add(member T) (slot int) {
	last := len(t.free) - 1
	if last < 0 {
		t.slots = append(t.slots, member)
		return len(t.slots) - 1
	}
	slot, t.free = t.free[last], t.free[:last]
	t.slots[slot] = member
	return slot
}

// remove frees a slot that is in use.
func (t *table[T]) remove(slot int) {
	var none T
	t.slots[slot] = none
	t.free = append(t.free, slot)
}

func (t *table[T]) size() int { return len(t.slots) - len(t.free) }

// members returns the table's values in a new slice, so the caller may modify the table while
// iterating.
func (t *table[T]) members() []T {
	var none T
	return slices.DeleteFunc(slices.Clone(t.slots), func(member T) bool { return member == none })
}
