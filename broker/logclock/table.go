package logclock

import (
	"container/list"
	"fmt"
	"iter"

	"github.com/reprise-mq/reprise/broker/api"
)

// Expiry is how long an entry must be idle before it is forgotten.
const Expiry api.Milliseconds = 24 * 60 * 60_000

// expiredPerCall limits the work of Expire. It is more than 1, so that the table can shrink even if
// every command adds an entry.
const expiredPerCall = 4

// Table is a map of limited size that forgets idle entries. For each command that it applies, a
// state machine must call Expire once, and then Use at most once. All methods take constant time,
// except the iterators All and Latest.
type Table[K comparable, V any] struct {
	limit int
	byKey map[K]*list.Element
	// byUse holds an *Entry for each key of byKey, the longest idle first.
	byUse *list.List
}

// Entry is one entry of a table.
type Entry[K comparable, V any] struct {
	Key K
	// Used is the clock's time at the last use.
	Used  api.Milliseconds
	Value V
}

// NewTable makes a table of at most limit entries.
func NewTable[K comparable, V any](limit int) Table[K, V] {
	return Table[K, V]{limit: limit, byKey: make(map[K]*list.Element), byUse: list.New()}
}

// Len is the number of entries.
func (t *Table[K, V]) Len() int { return t.byUse.Len() }

// Get returns the value of a key, or nil. The caller may change the value until the next Use or
// Expire.
func (t *Table[K, V]) Get(key K) *V {
	e := t.byKey[key]
	if e == nil {
		return nil
	}
	return &entry[K, V](e).Value
}

// Use notes that a key is used now, and returns its value. A new key gets the zero value.
func (t *Table[K, V]) Use(key K, now api.Milliseconds) *V {
	e := t.byKey[key]
	if e == nil {
		if t.Len() >= t.limit {
			panic(fmt.Sprintf("logclock: a table of %d entries is full; Expire was not called", t.limit))
		}
		e = t.byUse.PushBack(&Entry[K, V]{Key: key})
		t.byKey[key] = e
	}
	t.byUse.MoveToBack(e)
	entry[K, V](e).Used = now
	return &entry[K, V](e).Value
}

// Expire removes entries that have been idle for Expiry, and returns them. It removes only a few at
// a time. If the table is full, it always removes the longest idle entry, to make room for the next
// call of Use.
func (t *Table[K, V]) Expire(now api.Milliseconds) []*Entry[K, V] {
	var forgotten []*Entry[K, V]
	for range expiredPerCall {
		e := t.byUse.Front()
		if e == nil {
			break
		}
		oldest := entry[K, V](e)
		if t.Len() < t.limit && now-oldest.Used < Expiry {
			break
		}
		delete(t.byKey, oldest.Key)
		t.byUse.Remove(e)
		forgotten = append(forgotten, oldest)
	}
	return forgotten
}

// All gives the entries, the longest idle first. Save them in this order, and call Restore in this
// order.
func (t *Table[K, V]) All() iter.Seq[*Entry[K, V]] {
	return func(yield func(*Entry[K, V]) bool) {
		for e := t.byUse.Front(); e != nil; e = e.Next() {
			if !yield(entry[K, V](e)) {
				return
			}
		}
	}
}

// Latest iterates over the entries, the latest used first.
func (t *Table[K, V]) Latest() iter.Seq[*Entry[K, V]] {
	return func(yield func(*Entry[K, V]) bool) {
		for e := t.byUse.Back(); e != nil; e = e.Prev() {
			if !yield(entry[K, V](e)) {
				return
			}
		}
	}
}

// Restore adds the next entry of a saved state. It returns false if the entry is invalid, for
// example because it was last used after now.
func (t *Table[K, V]) Restore(next Entry[K, V], now api.Milliseconds) bool {
	oldest := api.Milliseconds(0)
	if last := t.byUse.Back(); last != nil {
		oldest = entry[K, V](last).Used
	}
	if t.Len() >= t.limit || t.byKey[next.Key] != nil || next.Used < oldest || next.Used > now {
		return false
	}
	t.byKey[next.Key] = t.byUse.PushBack(&next)
	return true
}

func entry[K comparable, V any](e *list.Element) *Entry[K, V] { return e.Value.(*Entry[K, V]) }
