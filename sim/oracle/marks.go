package oracle

import (
	"bytes"
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
)

// checkMarks checks a durable update of the journal. If the update says that segments are synced,
// they must really be durable.
func (o *Oracle) checkMarks(h *host, u journal.Update) {
	if in := u.Install; in != nil && in.Index > 0 {
		folder := folderName(u.Group, in.Replica, in.Folder)
		if last := lastOnPlatter(h, u.Group, folder); last < in.Index && !o.excusesFile(h, disk.Damage, folder) {
			o.fail(MarkNotDurable, h.about(u.Group, Syncs).At(in.Index).File(folder),
				"%s: the journal says that group %d is durable in its segments up to index %d, but %s",
				h.name, u.Group, in.Index, unsyncedInFolder(h, folder, last))
		}
	}
	im := h.durable.image(u.Group)
	if c := u.Checkpoint; c != nil && im != nil && im.checkpoint == *c {
		folder := folderName(u.Group, im.replica, im.folder)
		name := fmt.Sprintf("%s%020d.seg", folder, uint64(c.Segment))
		if !o.isSynced(h.disk, name, c.Length) {
			o.fail(MarkNotDurable, h.about(u.Group, Syncs).File(folder),
				"%s: the journal says that a segment of group %d is durable up to byte %d, but %s", h.name, u.Group,
				c.Length, cmp.Or(unsynced(h.disk, name), fmt.Sprintf("%s has only %d bytes", name, len(h.disk.Contents(name)))))
		}
		covered := slices.DeleteFunc(segmentsOn(h.disk), func(f string) bool { return !strings.HasPrefix(f, folder) || f >= name })
		for i, older := range covered {
			// A repair may have removed intact files with a damaged one. The oldest file is then a copy under way.
			if !o.isSynced(h.disk, older, int64(len(h.disk.Contents(older)))) && (i > 0 || !o.excusesFile(h, disk.Damage, folder)) {
				o.fail(MarkNotDurable, h.about(u.Group, Syncs).File(folder),
					"%s: a checkpoint of group %d has synced segment %d, but not an older segment that it covers too: %s",
					h.name, u.Group, c.Segment, unsynced(h.disk, older))
			}
		}
	}
}

// isSynced reports whether the first length bytes of a file are durable. A file that a fault has
// damaged counts as synced, because the node may be repairing it.
func (o *Oracle) isSynced(d *disk.Disk, name string, length int64) bool {
	seen, platter := d.Contents(name), d.Platter(name)
	return int64(len(platter)) >= length && int64(len(seen)) >= length && bytes.Equal(seen[:length], platter[:length]) ||
		o.excuses.Use(excuse.FaultyFile, !d.Undamaged(name))
}

// excusesFile reports whether a fault explains wrong bytes in a file, or in a folder.
func (l *logs) excusesFile(h *host, harm disk.Harm, name string) bool {
	return l.excuses.Use(excuse.FaultyFile, h.disk.Had(harm, name))
}

// unsyncedInFolder describes, for a failure message, the first file in a folder that is not fully
// durable. If all are durable, it says that the segments end at the given index.
func unsyncedInFolder(h *host, folder string, last api.Index) string {
	for _, name := range segmentsOn(h.disk) {
		if what := unsynced(h.disk, name); what != "" && strings.HasPrefix(name, folder) {
			return what
		}
	}
	return fmt.Sprintf("the segments in %s end at index %d", folder, last)
}

// unsynced describes which part of a file is not durable: its directory entry, its data, or both.
// It returns "" if the whole file is durable.
func unsynced(d *disk.Disk, name string) string {
	if !slices.Contains(d.Names(), name) {
		return name + " does not exist"
	}
	data, named := d.SyncedParts(name)
	synced, size := firstDifference(data, d.Contents(name)), len(d.Contents(name))
	switch {
	case !named:
		return fmt.Sprintf("the name of the file %s is not durable, because its folder %s/ is not synced (%d of the file's %d bytes are)",
			path.Base(name), path.Dir(name), synced, size)
	case synced < size:
		return fmt.Sprintf("only %d of the %d bytes of %s are synced (its name in the folder is durable)", synced, size, name)
	}
	return ""
}

// folderName is the folder of a replica's segments.
func folderName(group api.GroupID, replica api.ReplicaID, folder uint64) string {
	return fmt.Sprintf("%s%d/%d-%d/", groupsFolder, group, replica, folder)
}

// lastOnPlatter returns the index of the last durable entry in a folder's segments.
func lastOnPlatter(h *host, group api.GroupID, folder string) api.Index {
	var last api.Index
	for _, name := range segmentsOn(h.disk) {
		if !strings.HasPrefix(name, folder) {
			continue
		}
		data := h.disk.Platter(name)
		for len(data) > 0 {
			f, rest, err := segment.DecodeFrame(group, data)
			if err != nil {
				return last
			}
			last = max(last, f.Index)
			data = rest
		}
	}
	return last
}
