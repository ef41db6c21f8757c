package disk

import (
	"bytes"
	"maps"
	"slices"
)

// Snapshot is a copy of all files as a process saw them at one instant.
type Snapshot map[string][]byte

// Snapshot copies the files.
func (t *tree) Snapshot() Snapshot {
	s := make(Snapshot, len(t.files))
	for _, name := range t.sortedNames() {
		s[name] = bytes.Clone(t.files[name].seen)
	}
	return s
}

// GoBack gives the files that chosen selects their state in a snapshot, immediately and durably. No process may run.
func (d *Disk) GoBack(s Snapshot, chosen func(name string) bool) {
	for _, name := range d.Names() {
		if chosen(name) {
			d.Unlink(name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s)) {
		if !chosen(name) {
			continue
		}
		d.made++
		f := &file{name: name, number: d.made, seen: bytes.Clone(s[name]), durable: bytes.Clone(s[name])}
		d.putIn(parent(name), map[string]*file{name: f})
	}
}
