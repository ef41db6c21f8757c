package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/reprise-mq/reprise/broker/api"
)

// entryCache holds the older entries that followers need next.
type entryCache struct {
	// windows has at most one range for each member, so that followers do not evict each other's.
	windows []*window
	// used: raft has asked for entries since the last call of dropCaches.
	used bool
	// missed: the last call of Entries failed, because the entries were not loaded yet. raft then
	// asks for a snapshot, and Snapshot tells it to try again later.
	missed bool
}

// window is a range of consecutive entries.
type window struct {
	first uint64
	// entries is nil while they are being loaded.
	entries []*raftpb.Entry
}

// loadedMessages is for how many raft messages a window has entries.
const loadedMessages = 4

func (w *window) loading() bool { return w.entries == nil }

func (w *window) has(index uint64) bool {
	return w.first <= index && index < w.first+uint64(max(len(w.entries), 1))
}

func (c *entryCache) loading() bool { return slices.ContainsFunc(c.windows, (*window).loading) }

// olderEntries returns entries of the segments from lo on, or none if they have to be loaded first.
func (r *Replica) olderEntries(lo uint64) []*raftpb.Entry {
	c := &r.entryCache
	c.used = true
	for _, w := range c.windows {
		if w.has(lo) {
			return w.entries[lo-w.first:]
		}
	}
	c.windows = slices.DeleteFunc(c.windows, func(w *window) bool { return !w.loading() && len(r.readersOf(w)) == 0 })
	if len(c.windows) > len(r.Members()) {
		return nil
	}
	w := &window{first: lo}
	c.windows = append(c.windows, w)
	r.load(w)
	return w.entries
}

// load fills a window. If the segment store has the entries in memory, that is done when load returns.
func (r *Replica) load(w *window) {
	store, awaited := r.store, false
	store.EntriesUnless(func() bool { return !r.canSend(w) }, api.Index(w.first), loadedMessages*r.cfg.Limits.MessageBytes, func(entries []*raftpb.Entry, err error) {
		if err != nil || r.closed || r.store != store {
			// raft asks again. If retention has dropped the entries, it sends a snapshot instead.
			r.entryCache.windows = slices.DeleteFunc(r.entryCache.windows, func(other *window) bool { return other == w })
			return
		}
		if w.entries = entries; awaited && r.Leads() {
			r.prompt(r.readersOf(w))
		}
	})
	awaited = true
}

// canSend reports whether a follower needs a window, and has room for a large entry.
func (r *Replica) canSend(w *window) bool {
	return !r.closed && slices.ContainsFunc(r.readersOf(w), func(id uint64) bool { return !r.cfg.Congested(r.cfg.Group, api.ReplicaID(id)) })
}

// dropLargeWindows frees large entries as soon as they are sent.
func (r *Replica) dropLargeWindows() {
	r.entryCache.windows = slices.DeleteFunc(r.entryCache.windows, func(w *window) bool {
		return !w.loading() && len(w.entries[0].GetData()) > r.cfg.Limits.LargeEntryBytes && len(r.readersOf(w)) == 0
	})
}

// readersOf lists the followers whose next entry is in a window.
func (r *Replica) readersOf(w *window) (followers []uint64) {
	r.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id != uint64(r.cfg.ID) && w.has(p.Next) {
			followers = append(followers, id)
		}
	})
	return followers
}

// prompt sends followers a heartbeat out of turn, because raft resumes its appends only on an answer.
// The heartbeat commits nothing.
func (r *Replica) prompt(followers []uint64) {
	for _, id := range followers {
		r.transmit(&raftpb.Message{
			Type: raftpb.MsgHeartbeat.Enum(), From: new(uint64(r.cfg.ID)), To: &id,
			Term: new(r.raft.BasicStatus().GetTerm()), Commit: new(uint64(0)),
		})
	}
}
