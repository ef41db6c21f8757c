package oracle

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/sim/disk"
)

// directLevel is the cluster level from which a node may write entries directly to segments.
const directLevel api.Level = 2

// checkExtents checks an update that a node is writing to its journal. The data to which its
// extents refer must be durable already, because the update may become durable at any moment.
func (o *Oracle) checkExtents(h *host, u *journal.Update) {
	if len(u.Extents) == 0 || isAside(u.Group) {
		return
	}
	if level := o.Level(api.MetaGroup); level < directLevel {
		o.fail(AboveLevel, h.about(u.Group, DirectWrites, Levels).At(u.Extents[0].Index),
			"%s writes entry %d of group %d directly, which needs level %d, but the cluster has level %d",
			h.name, u.Extents[0].Index, u.Group, directLevel, level)
	}
	im := h.written.image(u.Group)
	for _, x := range u.Extents {
		if !im.refersTo(x) {
			continue
		}
		if name := im.fileOf(u.Group, x); !holds(h.disk.Platter(name), x) && !o.excusesFile(h, disk.Damage, name) {
			o.fail(MarkNotDurable, h.about(u.Group, Syncs).At(x.Index).File(name),
				"%s: the journal says that entry %d of group %d is durable from byte %d of its segment on, but %s",
				h.name, x.Index, u.Group, x.Position, cmp.Or(unsynced(h.disk, name), name+" has other bytes there"))
		}
	}
}

// checkExtentsKept checks a change of a segment file. It must not touch the data of an entry to
// which the durable journal still refers.
func (o *Oracle) checkExtentsKept(h *host, op disk.Operation) {
	group, _ := segmentOf(op.Name)
	if !h.writesAhead {
		return
	}
	for _, im := range h.durable.logs(group) {
		o.checkExtentsOf(h, group, im, op)
	}
}

func (o *Oracle) checkExtentsOf(h *host, group api.GroupID, im *image, op disk.Operation) {
	for _, x := range im.extents {
		apart := op.Kind == disk.Write && (op.Position >= x.Position+x.Length || op.Position+int64(len(op.Data)) <= x.Position)
		if !apart && im.fileOf(group, x) == op.Name && !holds(h.disk.Contents(op.Name), x) && !o.excusesFile(h, disk.Damage|disk.FailedWrite, op.Name) {
			o.fail(PromiseBroken, h.about(group, DirectWrites).At(x.Index).File(op.Name),
				"%s: a %v of %s destroys entry %d of group %d, which the journal on the disk still has there",
				h.name, op.Kind, op.Name, x.Index, group)
		}
	}
}

// checkNothingFollows checks a frame that a node appends to a segment whole, and not by a direct
// write. An earlier direct write may have put the data of a replaced entry at the same place. That
// data must be gone from stable storage. Otherwise, after a crash, the frame could be followed by
// bytes that a client has chosen.
func (o *Oracle) checkNothingFollows(h *host, op disk.Operation) {
	group, _ := segmentOf(op.Name)
	if !h.writesAhead {
		return
	}
	if _, _, err := segment.DecodeFrame(group, op.Data); err != nil {
		return
	}
	old, _ := h.disk.SyncedParts(op.Name)
	old = old[min(op.Position, int64(len(old))):]
	replaced := false
	for i := range min(len(old), len(op.Data)) {
		replaced = replaced || old[i] != 0 && old[i] != op.Data[i]
	}
	if replaced && !o.excusesFile(h, disk.Damage|disk.FailedWrite, op.Name) {
		o.fail(MarkNotDurable, h.about(group, DirectWrites).File(op.Name),
			"%s writes a frame to %s at %d, where the disk still has the data of an entry that was replaced",
			h.name, op.Name, op.Position)
	}
}

// holds reports whether a file has an extent's data.
func holds(file []byte, x journal.Extent) bool {
	return x.Position+x.Length <= int64(len(file)) && segment.Extent(x).Holds(file[x.Position:x.Position+x.Length])
}

// refersTo reports whether the image still has an extent. A later update may have replaced it.
func (im *image) refersTo(x journal.Extent) bool {
	return im != nil && slices.Contains(im.extents, x)
}

func (im *image) fileOf(group api.GroupID, x journal.Extent) string {
	return fmt.Sprintf("%s%020d.seg", folderName(group, im.replica, im.folder), uint64(x.Segment))
}
