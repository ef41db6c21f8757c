package disk

import (
	"maps"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/prng"
)

// call is a call that changes a file or removes a folder. The process sees its effect at once. But a
// real disk queues the call in the process, for as long as the machine is busy, so a kill can undo
// it.
type call struct {
	// earlier is the previous call on the same name, or nil if no kill can undo that one.
	earlier *call
	creates bool
	state   callState
}

type callState uint8

const (
	queued   callState = iota
	finished           // the operating system has the change
	halfway            // the process was killed during the call
	dropped            // the process was killed before the call
)

// enqueue notes a new call on a file or folder.
func (d *Disk) enqueue(name string) *call {
	c := &call{earlier: d.latest[name]}
	d.latest[name] = c
	return c
}

// latestBelow returns the last call on each name below a folder.
func (d *Disk) latestBelow(folder string) (calls []*call) {
	//detvet:allow maporder the calls are only marked as finished, in any order
	for name, c := range d.latest {
		if strings.HasPrefix(name, folder) {
			calls = append(calls, c)
		}
	}
	return calls
}

// finish notes that a call was carried out, and so all earlier calls on its name. c may be nil.
func (c *call) finish() {
	if c != nil {
		c.state, c.earlier = finished, nil
	}
}

func (c *call) is(s callState) bool { return c != nil && c.state == s }

// Exit ends the process after the operating system has taken all its calls. Pending syncs never
// complete, and the changes stay unsynced.
func (d *Disk) Exit() {
	for _, name := range d.sortedNames() {
		d.files[name].queue = queue{}
	}
	for _, name := range slices.Sorted(maps.Keys(d.folders)) {
		d.folders[name].queue = queue{}
	}
	d.endLife()
}

// Kill simulates the death of the process while the machine keeps running. Each file loses a random
// number of its last calls, as far as env.Disk allows. The changes that it keeps stay unsynced, so a
// later crash may destroy them.
func (d *Disk) Kill() {
	for _, name := range slices.Sorted(maps.Keys(d.latest)) {
		d.interrupt(name)
	}
	root := d.folders[""]
	d.tree = newTree()
	d.rebuild(root)
	d.endLife()
}

// interrupt decides how far the queued calls on one name have come. A third of the names lose all
// of them, a third none, and the rest stop at a random call.
func (d *Disk) interrupt(name string) {
	var calls []*call // latest first
	for c := d.latest[name]; c.is(queued); c = c.earlier {
		calls = append(calls, c)
	}
	if len(calls) == 0 {
		return
	}
	lost := 0
	switch d.drawForKill(name, drawMode, 3) {
	case 0:
		lost = len(calls)
	case 1:
		lost = int(d.drawForKill(name, drawKeep, int64(len(calls))))
		calls[lost].state = halfway
	}
	for _, c := range calls[:lost] {
		c.state = dropped
	}
}

func (d *Disk) drawForKill(name string, label uint64, below int64) int64 {
	return prng.Scale(prng.Hash(d.seed, drawKill, d.life, prng.HashString(name), label), below)
}

// rebuild puts a folder and everything in it into the tree, without the dropped calls. A folder is
// removed only after the calls below it, so a removed folder has nothing to lose.
func (d *Disk) rebuild(f *folder) {
	d.folders[f.name] = f
	f.queue = queue{}
	f.pending = slices.DeleteFunc(f.pending, func(r rename) bool { return r.call.is(dropped) })
	seen := folder{durable: maps.Clone(f.durable), folders: maps.Clone(f.folders)}
	for _, r := range f.pending {
		seen.apply(r)
	}
	for _, name := range slices.Sorted(maps.Keys(seen.durable)) {
		d.rebuildFile(seen.durable[name])
	}
	for _, name := range slices.Sorted(maps.Keys(seen.folders)) {
		d.rebuild(seen.folders[name])
	}
}

func (d *Disk) rebuildFile(f *file) {
	d.bind(f.name, f)
	f.queue = queue{}
	if len(f.pending) == 0 {
		return
	}
	f.pending = slices.DeleteFunc(f.pending, func(c change) bool { return c.call.is(dropped) })
	if last := len(f.pending) - 1; last >= 0 && f.pending[last].call.is(halfway) {
		d.cutShort(f.name, &f.pending[last])
	}
	f.reread()
}

// cutShort ends a write, or the zeros of a new file, after a random sector, which may be the last.
func (d *Disk) cutShort(name string, c *change) {
	c.call.finish()
	end := func(from, to int64) int64 {
		return min((from+d.drawForKill(name, drawTo, to-from)+sector)/sector*sector, to)
	}
	switch {
	case c.call.creates:
		c.position = end(-sector, c.position)
	case c.data != nil:
		c.data = c.data[:end(c.position, c.position+int64(len(c.data)))-c.position]
	}
}
