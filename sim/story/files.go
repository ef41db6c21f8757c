package story

import (
	"fmt"
	"path"

	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// fileWrite describes event i, a write or sync, and returns its relevance score. Only nodes that
// the failure involves count. On such a node, an event is relevant if the failure is about
// the file, or if a write to a small file, such as the node's identity, stays unsynced. Unsynced
// writes to the journal and the segments are normal.
func fileWrite(f *facts, i int) (string, int) {
	e := &f.recording.Events[i]
	switch {
	case !f.about.names(e.Host) || e.File == nil || e.File.Op != disk.Write:
	case e.File.In(f.about.Path) && e.At >= f.recording.Ready:
		return diskWords(f.recording, e), some
	case e.Kind == recording.Wrote && path.Dir(e.File.Name) == ".":
		if fate := unsynced(f.recording.Events[i:f.end], e.File.Name); fate != "" {
			return diskWords(f.recording, e) + fate, most
		}
	}
	return "", 0
}

// unsynced says how long the write in the first event stays unsynced. It returns "" if the file is
// synced before the node loses power and before the events end.
func unsynced(events []recording.Event, file string) string {
	for i := range events {
		switch e := &events[i]; {
		case e.Host != events[0].Host:
		case e.Kind == recording.Synced && e.File != nil && e.File.Name == file:
			return ""
		case e.Name == recording.LosesPower:
			return "; they are not synced when it next loses power"
		}
	}
	return "; they are not synced when the failure shows"
}

// diskWords describes a write or its sync. It returns "" for other events.
func diskWords(r *recording.Recording, e *recording.Event) string {
	if e.File == nil || e.File.Op != disk.Write {
		return ""
	}
	file := fmt.Sprintf("its file %q", e.File.Name)
	if group, index, ok := e.File.Segment(); ok {
		file = fmt.Sprintf("segment %d of %s", index, r.Partition(group))
	} else if e.File.IsJournal() {
		file = "its journal"
	}
	if e.Kind == recording.Synced {
		return fmt.Sprintf("%s has synced %d bytes in %s%s", e.Host, e.File.Bytes, file, parts(e))
	}
	return fmt.Sprintf("%s writes %d bytes to %s%s", e.Host, e.File.Bytes, file, parts(e))
}

// lastChange returns the last event that changed the file or folder that the failure is about, or -1.
func lastChange(f *facts) int {
	return lastOnHosts(f, func(e *recording.Event) bool { return changesPath(f, e) })
}

// lastLoss returns the last event in which the failure's replica removed a file, or replaced its files
// by a snapshot. It returns -1 if there is none.
func lastLoss(f *facts) int {
	return lastOnHosts(f, func(e *recording.Event) bool {
		installs := e.Name == testbed.Installed && len(e.Parts) > 0 && e.Parts[0].Partition == f.about.partition
		return installs || changesPath(f, e) && e.File.Op == disk.Remove
	})
}

func changesPath(f *facts, e *recording.Event) bool {
	return e.Kind == recording.Wrote && e.File != nil && e.File.In(f.about.Path)
}

// lastOnHosts returns the last matching event on a host that the failure involves, or -1.
func lastOnHosts(f *facts, matches func(*recording.Event) bool) int {
	for i := f.end - 1; i >= 0; i-- {
		if e := &f.recording.Events[i]; f.about.names(e.Host) && matches(e) {
			return i
		}
	}
	return -1
}
