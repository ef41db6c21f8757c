package replica

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/flow"
	"github.com/reprise-mq/reprise/broker/internal/raftentry"
	"github.com/reprise-mq/reprise/broker/peerbatch"
)

// feed sends a leader's log to a follower whose log is known to match (tracker.StateReplicate).
//
// raft sends an append for each proposal, whether or not the link has room. The feed takes these only as
// signals. It sends all new entries in one append, at once if the link has room, and otherwise in its turn. It takes
// them from the log, in memory or on disk. So a slow follower costs no memory, and gets each entry once. This is
// safe because a leader's log only grows during its term: raft could have sent each of these appends itself.
type feed struct {
	to, term uint64
	link     *flow.Link
	// sent is the last entry that was given to the link, or that the follower has.
	sent uint64
	// repeats is the last entry that an earlier feed may have sent; see verify.
	repeats uint64
	// inflight counts the real bytes, where raft counts stand-ins.
	inflight *tracker.Inflights
	// waiting: the feed waits for a turn, or for the load in its turn.
	waiting bool
	// silent counts the ticks since the follower's last answer.
	silent int
}

// loadedMessages is for how many raft messages a turn may load entries.
const loadedMessages = 4

func (r *Replica) feedOf(to, term uint64) *feed {
	for _, f := range r.feeds {
		if f.to == to && f.term == term {
			return f
		}
	}
	return nil
}

func (r *Replica) endFeed(to uint64) {
	r.feeds = slices.DeleteFunc(r.feeds, func(f *feed) bool { return f.to == to })
}

// endOldFeeds ends the feeds of earlier terms and of removed members. A member that is added again needs a new
// feed, because raft probes it again.
func (r *Replica) endOldFeeds() {
	r.feeds = slices.DeleteFunc(r.feeds, func(f *feed) bool {
		_, isMember := r.progressOf(f.to, f.term)
		return !isMember
	})
}

// progressOf returns what this replica knows of a member, if it leads in the given term.
func (r *Replica) progressOf(id, term uint64) (progress tracker.Progress, ok bool) {
	status := r.raft.BasicStatus()
	leadsInTerm := status.RaftState == raft.StateLeader && status.GetTerm() == term
	if r.closed || !leadsInTerm {
		return progress, false
	}
	r.raft.WithProgress(func(peer uint64, _ raft.ProgressType, p tracker.Progress) {
		if peer == id {
			progress = p
			ok = true
		}
	})
	return progress, ok
}

// stepAnswer hands raft a follower's answer to an append or a heartbeat, and updates the follower's feed.
func (r *Replica) stepAnswer(m *raftpb.Message) {
	misses := r.misses
	r.step(m)

	from := m.GetFrom()
	term := m.GetTerm()
	answersAppend := m.GetType() == raftpb.MsgAppResp
	r.noteAnswer(api.ReplicaID(from))
	f := r.feedOf(from, term)
	if f != nil && m.GetReject() {
		r.endFeed(from)
		f = nil
	}
	if f == nil && answersAppend {
		f = r.beginFeed(from, term)
	}
	if f != nil {
		f.silent = 0
	}

	acknowledges := answersAppend && !m.GetReject()
	switch {
	case f != nil && acknowledges:
		f.inflight.FreeLE(m.GetIndex())
		f.sent = max(f.sent, m.GetIndex())
		r.awaitTurn(f)
	case r.misses != misses && !acknowledges:
		// raft wanted to probe the follower, but sends nothing if the entries are on disk.
		if p, ok := r.progressOf(from, term); ok {
			r.sendAppend(r.newAppend(from, p.Next-1, nil), nil)
		}
	}
}

// beginFeed returns a new feed, or nil if raft still probes the follower.
func (r *Replica) beginFeed(to, term uint64) *feed {
	p, ok := r.progressOf(to, term)
	link := r.cfg.Links.To(r.cfg.Group, api.ReplicaID(to))
	if !ok || p.State != tracker.StateReplicate || link == nil {
		return nil
	}

	r.endOldFeeds()
	limits := r.cfg.Limits
	f := &feed{
		to:       to,
		term:     term,
		link:     link,
		sent:     p.Match,
		repeats:  uint64(r.image.Last()),
		inflight: tracker.NewInflights(limits.InflightMessages, uint64(limits.InflightBytes)),
	}
	r.feeds = append(r.feeds, f)
	return f
}

func (r *Replica) isCurrent(f *feed) bool {
	_, ok := r.progressOf(f.to, f.term)
	return ok && r.feedOf(f.to, f.term) == f
}

// sendAppend acts on an append of raft, unless one of the later messages of its Ready makes that needless.
func (r *Replica) sendAppend(m *raftpb.Message, later []*raftpb.Message) {
	f := r.feedOf(m.GetTo(), m.GetTerm())
	isNewer := func(l *raftpb.Message) bool { return l.GetType() == raftpb.MsgApp && l.GetTo() == m.GetTo() }
	switch {
	case api.Term(m.GetTerm()) != r.image.Hard.Term:
		// The append is of an earlier term, and the journal may have another leader's entries by now.
	case f == nil:
		r.sendProbe(m)
	case f.waiting || slices.ContainsFunc(later, isNewer):
		// The feed's turn, or the later append, sends these entries too.
	default:
		r.feedNow(f, m)
	}
}

// feedNow sends what a follower lacks, or sees to it that this follows later. m is raft's latest append to it.
func (r *Replica) feedNow(f *feed, m *raftpb.Message) {
	entries := r.unsent(f, r.cfg.Limits.MessageBytes)
	entries = entries[:r.fitMessage(entries)]
	switch {
	case len(entries) > 0 && !f.inflight.Full() && f.link.Admits(peerbatch.AppendBytes(entries)):
		r.feed(f, r.newAppend(f.to, f.sent, entries))
		r.awaitTurn(f)
	case r.awaitTurn(f):
		// The entries follow in the feed's turn.
	case len(m.Entries) == 0 && m.GetIndex() == f.sent:
		r.feed(f, m)
	case r.canFeed(f):
		// An empty append tells the commit index, and is refused if an earlier one was lost.
		r.feed(f, r.newAppend(f.to, f.sent, nil))
	}
}

// unsent returns the entries that the follower is to get next, up to about so many bytes. It returns none if
// the first of them is only on disk.
func (r *Replica) unsent(f *feed, bytes int) []*raftpb.Entry {
	return r.image.Entries(api.Index(f.sent+1), r.image.Last()+1, uint64(bytes))
}

// sendProbe sends an append that the follower may refuse. It goes without its entries unless they are small,
// because raft repeats it after each heartbeat.
func (r *Replica) sendProbe(m *raftpb.Message) {
	first := api.Index(m.GetIndex() + 1)
	entries := r.image.Entries(first, first+api.Index(len(m.Entries)), uint64(r.cfg.Limits.MessageBytes))
	link := r.cfg.Links.To(r.cfg.Group, api.ReplicaID(m.GetTo()))
	bytes := peerbatch.AppendBytes(entries)
	if link == nil || !link.IsSmall(bytes) || !link.Admits(bytes) {
		entries = nil
	}
	r.verify(entries)
	r.dropHeldCommit(m.GetTo())
	r.cfg.Host.Transmit(r.cfg.Group, peerbatch.WithEntries(m, entries))
}

// verify stops the node if an entry does not match its CRC. A leader reads only the entries that it sends
// again. Followers drop a damaged one, so it would repeat that for ever.
func (r *Replica) verify(entries []*raftpb.Entry) {
	for _, e := range entries {
		if raftentry.IsDamaged(e) {
			r.cfg.Host.Fail(fmt.Errorf("entry %d of group %d has changed in memory; test the machine's memory",
				e.GetIndex(), r.cfg.Group))
		}
	}
}

// fitMessage returns how many entries go into the next append. A large one must travel alone.
func (r *Replica) fitMessage(entries []*raftpb.Entry) int {
	room := min(r.cfg.Limits.MessageBytes, r.cfg.Limits.LargeEntryBytes)
	for i, e := range entries {
		room -= len(e.Data)
		if room < 0 {
			return max(i, 1)
		}
	}
	return len(entries)
}

// feed gives the link the append that follows f.sent, and returns its size.
func (r *Replica) feed(f *feed, m *raftpb.Message) int {
	bytes := peerbatch.AppendBytes(m.Entries)
	mustBeReal(m.Entries)
	if f.sent < f.repeats {
		r.verify(m.Entries)
	}
	if len(m.Entries) > 0 {
		f.sent += uint64(len(m.Entries))
		f.inflight.Add(f.sent, uint64(bytes))
	}
	if !r.holdCommit(m) {
		r.cfg.Host.Transmit(r.cfg.Group, m)
	}
	return bytes
}

// awaitTurn queues a feed at its link if it can send further entries. It reports whether the feed waits.
func (r *Replica) awaitTurn(f *feed) bool {
	if !f.waiting && f.sent < uint64(r.image.Last()) && !f.inflight.Full() {
		class := r.classOf(f)
		urgent := r.cfg.Group == api.MetaGroup || r.raft.BasicStatus().LeadTransferee == f.to
		f.waiting = true
		f.link.Await(class, urgent, func(bytes int, done func(int)) { r.takeTurn(f, class, bytes, done) })
	}
	return f.waiting
}

func (r *Replica) classOf(f *feed) flow.Class {
	if api.Index(f.sent+1) < r.image.First() {
		return flow.CatchUp
	}
	next := r.unsent(f, f.link.ShortBytes())
	reachesEnd := f.sent+uint64(len(next)) == uint64(r.image.Last())
	if reachesEnd && peerbatch.AppendBytes(next) < f.link.ShortBytes() {
		return flow.Short
	}
	return flow.Live
}

// canFeed reports whether a feed is current, and the log still has its next entry. If retention has dropped
// that, the feed ends, and raft sends a snapshot.
func (r *Replica) canFeed(f *feed) bool {
	if r.isCurrent(f) && api.Index(f.sent) < r.store.First() {
		r.Unreachable(api.ReplicaID(f.to))
	}
	return r.isCurrent(f)
}

// takeTurn is a feed's flow.Turn.
func (r *Replica) takeTurn(f *feed, class flow.Class, bytes int, done func(int)) {
	next := api.Index(f.sent + 1)
	send := func(entries []*raftpb.Entry, err error) {
		sent := 0
		// After an error, the answer to the next heartbeat brings another turn.
		f.waiting = false
		if r.canFeed(f) && err == nil {
			for len(entries) > 0 && entries[0].GetIndex() == f.sent+1 && !f.inflight.Full() {
				n := r.fitMessage(entries)
				sent += r.feed(f, r.newAppend(f.to, f.sent, entries[:n:n]))
				entries = entries[n:]
			}
			r.awaitTurn(f)
		}
		done(sent)
	}

	switch {
	case !r.canFeed(f):
		done(0)
	case class == flow.CatchUp && r.classOf(f) == flow.CatchUp:
		declines := func() bool { return !r.isCurrent(f) || r.cfg.Links.Congested(r.cfg.Group, api.ReplicaID(f.to)) }
		r.store.EntriesUnless(declines, next, min(bytes, loadedMessages*r.cfg.Limits.MessageBytes), send)
	case class == flow.Short: // the log may have grown since
		send(r.unsent(f, f.link.ShortBytes()), nil)
	default:
		send(r.unsent(f, bytes), nil)
	}
}

// newAppend returns a leader's append of the entries after an index of its log.
func (r *Replica) newAppend(to, after uint64, entries []*raftpb.Entry) *raftpb.Message {
	hard := r.image.Hard
	logTerm, err := storage{r}.Term(after)
	if err != nil { // the entry is in no Ready yet, so it is this leader's
		logTerm = uint64(hard.Term)
	}

	// The message's fields are pointers. One struct holds all their values, which takes a single allocation.
	v := &struct {
		kind                                   raftpb.MessageType
		from, to, term, index, logTerm, commit uint64
	}{raftpb.MsgApp, uint64(r.cfg.ID), to, uint64(hard.Term), after, logTerm, uint64(hard.Commit)}
	return &raftpb.Message{
		Type:    &v.kind,
		From:    &v.from,
		To:      &v.to,
		Term:    &v.term,
		Index:   &v.index,
		LogTerm: &v.logTerm,
		Commit:  &v.commit,
		Entries: entries,
	}
}
