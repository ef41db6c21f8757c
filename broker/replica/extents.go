package replica

import (
	"fmt"
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/trace"
)

// extentRecovery is the first step in opening a log with entries that were written directly. It
// reads their data from the segments, ends the log before the first of them, and gives the data to the
// journal. After that, the log is opened as if there had never been a direct write: all that follows the
// checkpoint may be cut off.
//
// Damaged data is copied from another replica. Every replica that has applied the entry has the
// data at the same position. If no replica has the data, the log counts as lost, because this
// replica may have acknowledged the entry.
type extentRecovery struct {
	cfg Config
	log segment.Log
	// entries holds the journal's entries, from the first directly written one on.
	entries []*raftpb.Entry
	// first is the journal's first extent, and extents lists those that are still to be read.
	first   segment.Extent
	extents []segment.Extent
	// attempt selects the replica to ask.
	// failures counts the failed attempts at the present extent, and sets the pause before a retry.
	// refusals counts the answers in which a replica lacked the present extent's data.
	attempt, failures, refusals int
	onRepair, done              func()
}

// recoverExtents copies the data of directly written entries from the segments into the journal.
// It calls done when the journal has synced the copies. Without such entries, it calls done at
// once. Before each request to another replica for damaged data, it calls onRepair.
func recoverExtents(cfg Config, image *journal.Image, onRepair, done func()) {
	extents := image.Extents()
	if len(extents) == 0 {
		done()
		return
	}
	x := &extentRecovery{
		cfg:      cfg,
		log:      logIn(cfg, image.Folder),
		first:    segment.Extent(extents[0]),
		onRepair: onRepair,
		done:     done,
		entries:  slices.Clone(image.Entries(extents[0].Index, image.Last()+1, math.MaxUint64)),
	}
	for _, extent := range extents {
		x.extents = append(x.extents, segment.Extent(extent))
	}
	x.load()
}

// cancelled reports whether the replica was removed during a repair.
func (x *extentRecovery) cancelled() bool {
	return x.attempt > 0 && !x.cfg.Copier.NeedsLog(x.cfg.Group)
}

// load reads the next extents from this node's disk. Each attempt begins here, because a disk may
// return wrong data on one read and the right data on the next.
func (x *extentRecovery) load() {
	if x.cancelled() {
		return
	}
	segment.LoadLeading(x.log, x.extents, func(data [][]byte, err error) {
		switch {
		case x.cancelled():
		case err == nil:
			x.found(data...)
		default:
			if x.failures == 0 {
				x.warn("damaged segment found")
			}
			x.onRepair()
			x.attempt++
			x.copy(nil)
		}
	})
}

// copy fetches the data of x.extents[0] from another replica, in pieces of at most CopyBytes. The
// parameter have holds the bytes received so far.
func (x *extentRecovery) copy(have []byte) {
	extent := x.extents[0]
	length := int(min(extent.Length-int64(len(have)), int64(x.cfg.CopyBytes())))
	at := extent.Position + int64(len(have))
	x.cfg.Copier.CopyFromAny(x.cfg.Group, x.attempt, extent.Segment, at, length, func(data []byte, err error) {
		have = append(have, data...)
		switch {
		case x.cancelled():
		case err == nil && len(data) > 0 && int64(len(have)) < extent.Length:
			x.copy(have)
		case err == nil && extent.Holds(have):
			x.warn("damaged segment restored")
			x.found(have)
		default:
			x.retryLater(err == nil || isGone(err))
		}
	})
}

func (x *extentRecovery) retryLater(refused bool) {
	x.failures++
	if refused {
		x.refusals++
		x.failures = min(x.failures, x.refusals)
	}
	if x.refusals >= maxRefusals {
		x.cfg.Copier.LogLost(x.cfg.Group)
	}
	x.cfg.Copier.RetryLater(x.failures, x.load)
}

// found puts the data of the next extents into their entries. After the last extent, it goes on with
// checkJournal.
func (x *extentRecovery) found(data ...[]byte) {
	for i := range data {
		at := x.extents[i].Index - x.first.Index
		// The entry belongs to the journal's image, whose entries must not be changed.
		x.entries[at] = proto.CloneOf(x.entries[at])
		x.entries[at].Data = data[i]
	}
	x.failures = 0
	x.refusals = 0
	if len(x.extents) > len(data) {
		x.extents = x.extents[len(data):]
		x.load()
		return
	}
	x.checkJournal(x.extents[len(data)-1])
}

// checkJournal stops the node if the segments have applied more than the journal has. logOpener.run would be too
// late for that, because hide destroys the proof, and the only copy of those entries.
func (x *extentRecovery) checkJournal(lastExtent segment.Extent) {
	last := api.Index(x.entries[len(x.entries)-1].GetIndex())
	segment.SurelyApplied(x.log, lastExtent, func(applied api.Index) {
		switch {
		case x.cancelled():
		case applied > last:
			x.cfg.Host.Fail(fmt.Errorf("group %d: %d is applied, and the journal ends with %d: %w",
				x.cfg.Group, applied, last, journal.ErrDamaged))
		default:
			x.hide()
		}
	})
}

// hide ends the log before the first extent. Once the journal has forgotten the extents, the forecasts from there
// on would count as applied.
func (x *extentRecovery) hide() {
	x.first.Hide(x.log, func(err error) {
		switch {
		case x.cancelled():
		case err != nil:
			x.cfg.Host.Fail(err)
		default:
			x.replaceExtents()
		}
	})
}

// replaceExtents appends the entries, now with their data, to the journal.
func (x *extentRecovery) replaceExtents() {
	// Opening the log cuts the data off the segment, so that must wait until the journal has synced its copy.
	x.cfg.Trace(trace.Event{Level: trace.Mark, Name: "direct writes recovered", Group: x.cfg.Group})
	x.cfg.Journal.Append(journal.Update{Group: x.cfg.Group, Entries: x.entries}, func() {
		if !x.cancelled() {
			x.done()
		}
	})
}

func (x *extentRecovery) warn(name string) {
	extent := x.extents[0]
	x.cfg.Trace(trace.Event{
		Level:   trace.Warn,
		Name:    name,
		Group:   x.cfg.Group,
		Replica: x.cfg.ID,
		Index:   extent.Segment,
		File:    segment.File{Segment: extent.Segment}.Name(x.log.Folder),
	})
}
