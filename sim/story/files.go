package story

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/recording"
)

var (
	// written matches the text of a write or its sync: the file, and the number of bytes.
	written = regexp.MustCompile(`^(?:write )?(\S+), (\d+) bytes at \d+$`)
	// segmentFile matches the file of a segment: its raft group, and its first index.
	segmentFile = regexp.MustCompile(`^groups/(\d+)/\S+/0*(\d+)\.seg$`)
)

// fileWrite describes event i, a write or sync, and returns its relevance score. Only nodes that
// the failure message names count. On such a node, an event is relevant if the message also names
// the file, or if a write to a small file, such as the node's identity, stays unsynced. Unsynced
// writes to the journal and the segments are normal.
func fileWrite(f *facts, i int) (string, int) {
	e := &f.recording.Events[i]
	if !f.about.names(e.Host) {
		return "", 0
	}
	switch found := written.FindStringSubmatch(e.Text); {
	case found == nil:
	case f.about.path != "" && strings.HasPrefix(found[1], f.about.path) && e.At >= f.recording.Ready:
		return diskWords(f.recording, e), some
	case e.Kind == recording.Wrote && !strings.Contains(found[1], "/"):
		if fate := unsynced(f.recording.Events[i:f.end], found[1]); fate != "" {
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
		case e.Kind == recording.Synced && strings.HasPrefix(e.Text, file+","):
			return ""
		case strings.HasPrefix(e.Text, losesPower):
			return "; they are not synced when it next loses power"
		}
	}
	return "; they are not synced when the failure shows"
}

// diskWords describes a write or its sync. It returns "" for other events.
func diskWords(r *recording.Recording, e *recording.Event) string {
	found := written.FindStringSubmatch(e.Text)
	if found == nil {
		return ""
	}
	file := fmt.Sprintf("its file %q", found[1])
	if segment := segmentFile.FindStringSubmatch(found[1]); segment != nil {
		group, _ := strconv.ParseUint(segment[1], 10, 64) // cannot fail: this is a raft group id
		file = fmt.Sprintf("segment %s of %s", segment[2], r.Partition(api.GroupID(group)))
	} else if strings.HasPrefix(found[1], "journal/") {
		file = "its journal"
	}
	if e.Kind == recording.Synced {
		return fmt.Sprintf("%s has synced %s bytes in %s%s", e.Host, found[2], file, parts(e))
	}
	return fmt.Sprintf("%s writes %s bytes to %s%s", e.Host, found[2], file, parts(e))
}
