package oracle

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/sim/disk"
)

// This file holds every removal of a log, or of a part of one, to one rule: a node never deletes on inference.
//
//   - The journal may give up a replica's committed entries only after the meta group has released the replica.
//   - The files of a log that the journal names must stay. The exceptions are the files that the log's own
//     committed entries have made needless, and what follows the checkpoint, because the journal has that, too.
//
// A folder that the journal does not name is either an unfinished copy, or has passed the first check.

// RemovedEarly: a node removed a log, or a part of one, although no committed entry allows that.
const RemovedEarly Name = "removed-early"

// settlement is the last state of a partition in which the meta group had recorded all its replicas as complete.
type settlement struct {
	last   api.ReplicaID
	listed []api.ReplicaID
}

// noteSettlement is called with each partition after each entry of the meta group.
func (l *logs) noteSettlement(p *meta.Partition) {
	if !p.Changing() {
		l.settlements[p.Group] = settlement{last: p.LastReplica(), listed: p.Wanted()}
	}
}

// isReleased reports whether the meta group has committed that a replica's topic is deleted, or that its
// partition is complete without the replica.
func (l *logs) isReleased(id api.GroupID, replica api.ReplicaID) bool {
	m := l.Meta()
	if id == api.MetaGroup || m == nil || id > m.LastGroup() {
		return false
	}
	p := m.PartitionOf(id)
	if p == nil || p.Recovery.Excludes(replica) {
		return true
	}
	s := l.settlements[id]
	return replica <= s.last && !slices.Contains(s.listed, replica)
}

// checkLogsKept checks an update in a batch that a node has just written to its journal. It compares the logs
// before the batch with those after it.
func (o *Oracle) checkLogsKept(h *host, u *journal.Update) {
	if u.Install == nil && u.Destroyed == 0 && !u.Forget {
		return
	}
	id := ownerOf(u.Group)
	for _, before := range h.durable.logs(id) {
		g := o.logOf(id, before.replica)
		had := before.lastCommitted(g)
		after := h.written.logOf(id, before.replica)
		switch {
		case after != nil && after.lastCommitted(g) >= had && after.hard.Term >= before.hard.Term:
		case o.isReleased(id, before.replica):
		case after != nil:
			o.fail(RemovedEarly, h.about(id, Replicas).At(had),
				"%s cuts the log of replica %d of group %d from committed entry %d in term %d back to entry %d in term %d",
				h.name, before.replica, id, had, before.hard.Term, after.lastCommitted(g), after.hard.Term)
		case !o.excusesLag(api.MetaGroup):
			o.fail(RemovedEarly, h.about(id, Replicas).At(had),
				"%s removes the log of replica %d of group %d, with the committed entries up to %d, "+
					"before meta has recorded that the partition is complete without it",
				h.name, before.replica, id, had)
		}
	}
}

// checkFileKept checks the removal or truncation of a segment file.
func (o *Oracle) checkFileKept(h *host, op disk.Operation) {
	id, _ := segmentOf(op.Name)
	folder := path.Dir(op.Name) + "/"
	// A power failure may bring the durable state back, so that one counts first.
	named := slices.Concat(h.durable.logs(id), h.written.logs(id))
	at := slices.IndexFunc(named, func(im *image) bool { return folderName(id, im.replica, im.folder) == folder })
	if at < 0 {
		return
	}

	im := named[at]
	index := segmentIndex(op.Name)
	mark := im.checkpoint
	var wrong string
	switch {
	case index > mark.Segment:
	case index == mark.Segment && (op.Kind == disk.Remove || op.Position < mark.Length):
		wrong = fmt.Sprintf("the journal relies on its first %d bytes", mark.Length)
	case index == mark.Segment:
	case op.Kind == disk.Remove:
		wrong = o.stillNeeded(h, id, im, op.Name)
	default:
		wrong = o.cutShort(h, o.logOf(id, im.replica), op.Name)
	}
	if wrong != "" {
		o.fail(RemovedEarly, h.about(id, Segments).File(op.Name), "%s calls %v on %s, but %s", h.name, op.Kind, op.Name, wrong)
	}
}

// stillNeeded says why a log needs a closed segment, or returns "". Only the entries that this log has count.
// That other replicas have deleted the segment is no reason.
func (o *Oracle) stillNeeded(h *host, id api.GroupID, im *image, file string) string {
	g := o.logOf(id, im.replica)
	if newer := h.written.logOf(id, im.replica); newer != nil {
		im = newer
	}

	var wrong string
	end := g.segmentEnd(h, file)
	own := im.lastCommitted(g)
	if end > own {
		wrong = fmt.Sprintf("the segment ends with entry %d, and the log has only the committed entries up to %d", end, own)
	} else if next, from := g.nextAfter(end), g.neededFrom(own); next > from {
		wrong = fmt.Sprintf("the segment ends at offset %d, and the log's own entries, up to %d, keep the records from offset %d on",
			next, own, from)
	} else if lacks := o.lacks(g, &segment.Frame{Index: end, Base: next}); lacks != "" {
		wrong = "the files then " + lacks
	}
	if wrong == "" || o.excusesGap(h, g) {
		return ""
	}
	return wrong
}

// cutShort says which entries a closed segment has lost by a truncation, or returns "".
func (o *Oracle) cutShort(h *host, g *group, file string) string {
	var last api.Index
	for data := h.disk.Contents(file); len(data) > 0; {
		f, rest, err := segment.DecodeFrame(g.id, data)
		if err != nil {
			if o.excusesFile(h, disk.Damage|disk.FailedWrite, file) {
				return ""
			}
			break
		}
		last = f.Index
		data = rest
	}
	if end := g.segmentEnd(h, file); last < end {
		return fmt.Sprintf("the segment then ends with entry %d instead of %d", last, end)
	}
	return ""
}

// segmentEnd returns the last entry of a closed segment, which names the next one. A fault may have deleted
// that one on this host, or kept its state frame from the oracle, so both sources count.
func (g *group) segmentEnd(h *host, file string) api.Index {
	starts := slices.Sorted(maps.Keys(g.stateFrames))
	for _, name := range segmentsOn(h.disk) {
		if path.Dir(name) == path.Dir(file) {
			starts = append(starts, segmentIndex(name))
		}
	}
	index := segmentIndex(file)
	starts = slices.DeleteFunc(starts, func(start api.Index) bool { return start <= index })
	if len(starts) == 0 {
		return g.last()
	}
	return slices.Min(starts)
}

// neededFrom returns the offset from which a log that ends with a committed entry must keep its records.
func (g *group) neededFrom(index api.Index) api.Offset {
	if index <= g.first.Index {
		return g.first.Base
	}
	return g.at(index).neededFrom
}

// segmentIndex returns the index that names a segment file.
func segmentIndex(file string) api.Index {
	index, _ := strconv.ParseUint(strings.TrimSuffix(path.Base(file), ".seg"), 10, 64) // 0 for another name
	return api.Index(index)
}

// lastCommitted returns the last entry of a committed log that an image has.
func (im *image) lastCommitted(g *group) api.Index {
	index := min(im.end(), g.last())
	for index > im.lastInSegments() && !im.holds(index, g.term(index)) {
		index--
	}
	return index
}

// Leftover describes a log that a node at rest must still remove, or returns "".
func (o *Oracle) Leftover(name env.Endpoint) string {
	h := o.hosts.byName[name]
	h.written.refresh()
	for _, key := range slices.Sorted(maps.Keys(h.written.images)) {
		if isAside(key) {
			return fmt.Sprintf("group %d: %s still has the log of replica %d set aside",
				ownerOf(key), name, h.written.images[key].destroyed)
		}
	}
	for _, file := range segmentsOn(h.disk) {
		id, _ := segmentOf(file)
		im := h.written.image(id)
		if im == nil || !strings.HasPrefix(file, folderName(id, im.replica, im.folder)) {
			return fmt.Sprintf("group %d: %s still has %s, which belongs to none of its replicas", id, name, file)
		}
	}
	return ""
}
