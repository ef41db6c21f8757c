package disk

import (
	"slices"
	"strings"
)

// Harm is a set of the ways in which faults have hit a file.
type Harm uint8

const (
	// Damage: data on stable storage was changed or lost.
	Damage Harm = 1 << iota
	// FailedWrite: a write or a sync has failed, perhaps because the disk was full.
	FailedWrite
	// BadRead: a read was stale, or has failed. That changes no file.
	BadRead
	// AnyHarm is all of them.
	AnyHarm = Damage | FailedWrite | BadRead
)

// hit is what faults have done to the file of a name.
type hit struct {
	name string
	harm Harm
	// damages counts how often the file was damaged.
	damages int
	// lacksWrites: a write of the latest process has failed. misread: that process has had a BadRead.
	lacksWrites, misread bool
}

func (x *faults) noteHarm(name string, harm Harm) {
	i := slices.IndexFunc(x.hits, func(h hit) bool { return h.name == name })
	if i < 0 {
		i, x.hits = len(x.hits), append(x.hits, hit{name: name})
	}
	h := &x.hits[i]
	h.harm, h.lacksWrites = h.harm|harm, h.lacksWrites || harm == FailedWrite
	h.misread = h.misread || harm == BadRead
	if harm == Damage {
		h.damages++
		x.hadDamage = true
	}
}

// Had reports whether a file, or any file below a folder, was harmed in one of some ways. ForgetRepaired ends that.
func (x *faults) Had(harm Harm, name string) bool {
	return slices.ContainsFunc(x.hits, func(h hit) bool { return h.harm&harm != 0 && strings.HasPrefix(h.name, name) })
}

// Misread reports whether the latest process has had a BadRead of a file below a folder.
func (x *faults) Misread(folder string) bool {
	return slices.ContainsFunc(x.hits, func(h hit) bool { return h.misread && strings.HasPrefix(h.name, folder) })
}

// Flawed reports whether a file below a folder is damaged now, or lacks a write of the latest process.
func (d *Disk) Flawed(folder string) bool {
	return slices.ContainsFunc(d.hits, func(h hit) bool { return strings.HasPrefix(h.name, folder) && d.isFlawed(h) })
}

func (d *Disk) isFlawed(h hit) bool { return h.lacksWrites || !d.Undamaged(h.name) }

// ForgetRepaired forgets the harm of the files that are neither Flawed nor Misread. Call it only when the node has
// all its logs again, because until then its journal may refer to bytes that a repair has cut off.
func (d *Disk) ForgetRepaired() {
	d.hits = slices.DeleteFunc(d.hits, func(h hit) bool { return !d.isFlawed(h) && !h.misread })
}

// DamageCount returns how often a file was damaged so far, as Had counts it.
func (x *faults) DamageCount(name string) int {
	if i := slices.IndexFunc(x.hits, func(h hit) bool { return h.name == name }); i >= 0 {
		return x.hits[i].damages
	}
	return 0
}
