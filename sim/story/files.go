package story

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/recording"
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

// lastChange returns the last event that changed the file or folder that the failure is about, or
// -1. If records are missing, it prefers the last removal.
func lastChange(f *facts) int {
	last := -1
	for i := f.end - 1; i >= 0; i-- {
		e := &f.recording.Events[i]
		if e.Kind != recording.Wrote || e.File == nil || !e.File.In(f.about.Path) || !f.about.names(e.Host) {
			continue
		}
		if f.about.name != oracle.RecordsMissing || e.File.Op == disk.Remove {
			return i
		}
		last = max(last, i)
	}
	return last
}

// withLastChange adds the last change of the files that the failure is about, however old it is.
func withLastChange(f *facts, found []candidate) []candidate {
	i := lastChange(f)
	if i < 0 {
		return found
	}
	if known := slices.IndexFunc(found, func(c candidate) bool { return c.event == i }); known >= 0 {
		found[known].worth = max(found[known].worth, most)
		return found
	}
	e := &f.recording.Events[i]
	return append(found, candidate{event: i, text: shorten(cmp.Or(diskWords(f.recording, e), Event(f.recording, f.history, e))), worth: most})
}
