// Package replica implements one replica of a raft group. It connects four parts: raft (a RawNode
// with asynchronous storage writes), the node's journal, the segments, and a state machine. It
// decides in which order they act:
//
//   - What raft wants to persist goes to the journal. raft gets its answer after the sync. The data
//     of large entries goes directly to the segments; see directWrites.
//   - Committed entries are applied to the machine and appended to the segments.
//   - Entries that a follower lacks come from memory, from segments, or as a snapshot.
//
// The package does not know what an entry means, who the clients are, or where the other replicas
// are.
//
// This package is not a stable API.
package replica

import (
	"errors"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/internal/flow"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/trace"
)

// Machine is the replicated state machine of a raft group. The same entries must give the same
// state, and the same saved bytes, on every replica.
type Machine interface {
	// Apply applies a committed entry, which may be empty. It returns the number of records that
	// the entry appends, by which the log's end offset advances. Apply cannot fail: refusing a
	// command is a valid result. sum is the CRC-32C of data.
	Apply(index api.Index, data []byte, sum uint32) (records int32)
	// Save encodes the state.
	Save() []byte
	// Restore replaces the state with a saved one.
	Restore(state []byte) error
	// SegmentBytes is the size at which the group's segments roll. It is part of the state.
	SegmentBytes() uint64
	// LogStart is the first offset that the log must keep.
	LogStart() api.Offset
}

// Host is the node around a replica.
type Host interface {
	// Transmit sends a message to another replica of the raft group. The message may be lost.
	Transmit(group api.GroupID, m *raftpb.Message)
	// Dirty says that the replica has work for Pump. It is called at most once before each Pump.
	Dirty(r *Replica)
	// Changed says that the replica's role, term or leader has changed.
	Changed(r *Replica)
	// Fail says that the node cannot go on.
	Fail(err error)
}

// Links are the node's links to the nodes of other replicas.
type Links interface {
	// To returns the link to a replica, or nil if its node is unknown.
	To(api.GroupID, api.ReplicaID) *flow.Link
	// Congested reports whether so much waits for a replica that no large entry should be loaded for it.
	Congested(api.GroupID, api.ReplicaID) bool
	// Strained reports whether links are so full that messages may come late.
	Strained() bool
	// Contact returns the ticks since anything has arrived from a replica's node, for any group, and since
	// a part of a slow message has.
	Contact(api.GroupID, api.ReplicaID) (anything, slowMessage int)
}

// Copier gets segments from other nodes, for snapshots and repairs.
type Copier interface {
	// CopyFrom requests a range of bytes of a segment from the node that holds the given replica.
	CopyFrom(group api.GroupID, replica api.ReplicaID, segment api.Index, position int64, length int,
		done func([]byte, error))
	// CopyFromAny requests bytes of a segment from another node that has the raft group. attempt
	// selects the node, so that each new attempt asks another one. Without any, the error is ErrAlone.
	CopyFromAny(group api.GroupID, attempt int, segment api.Index, position int64, length int,
		done func([]byte, error))
	// RetryLater calls a function after a pause. times is how many attempts have failed in a row.
	// The more there are, the longer is the pause.
	RetryLater(times int, then func())
	// LogLost says that a raft group's log cannot be repaired, because no replica has it any more.
	// It may be called repeatedly for the same log.
	LogLost(group api.GroupID)
	// NeedsLog reports whether a log that is being repaired is still needed.
	NeedsLog(group api.GroupID) bool
}

// Config describes one replica.
type Config struct {
	Group   api.GroupID
	ID      api.ReplicaID
	Folder  string // the group's folder; each log has a numbered folder in it
	Machine Machine
	Host    Host
	Copier  Copier
	Links   Links
	Files   *files.Files
	Journal *journal.Journal
	Cache   *segment.Cache
	Limits  *limits.Node
	Trace   trace.Sink
	// Warnings limits how many of raft's warnings go to Trace. If it is nil, none does.
	Warnings *Warnings
	// Ticks returns how many ticks the node has counted. Only Warnings needs it.
	Ticks func() uint64
	// Nonce is different each time the node starts. It marks the node's reads, so that a late answer
	// to a read from before a restart is ignored. It also seeds the election timeouts.
	Nonce uint64
	// CheckpointBytes is how many bytes of this raft group's entries the journal may hold. When
	// there are more, a checkpoint is due.
	CheckpointBytes int
	// CopyBytes returns how many bytes of a segment are requested from another replica in one request.
	CopyBytes func() int
	// ElectionTicks is the election timeout; see the function of that name.
	ElectionTicks int
	// SyncTicks returns how many whole ticks a sync takes on the quickest majority of the voters. If it is
	// nil, the disks count as quick.
	SyncTicks func() int
	// HoldCommits saves messages: the leader announces a new commit index with its next append or
	// at its next tick, instead of at once.
	HoldCommits bool
	// DirectBytes is how much must gather in a batch of the journal for entries to be written directly to the
	// segment on any disk. 0 turns direct writes off.
	DirectBytes int
	// OnlyAppends reports whether a command may be written directly, or precede one that is. It may
	// return true only for commands that neither change Machine.SegmentBytes nor roll the segment.
	// OnlyAppends is nil if the group never had and never will have direct writes.
	OnlyAppends func(command []byte) bool
	// Offsets returns the count that Machine.Apply will return for a command, unless it refuses the command. A wrong
	// result only costs a write. WritesHeaders reports whether entries may be written directly with their headers.
	// Both must be set if DirectBytes is.
	Offsets       func(command []byte) int32
	WritesHeaders func() bool
	// Sum returns the CRC-32C of a command that is proposed. If it is nil, the replica reads the command.
	Sum func(command []byte) uint32
	// Rolls reports whether the command that was just applied ends its segment, however small that
	// is. The answer must be the same on every replica. Rolls is nil if no command does so.
	Rolls func(command []byte) bool
	// Leaps reports whether Machine.Apply counts a command's offsets in units of segment.LeapOffsets.
	// It is nil if there are no such commands.
	Leaps func(command []byte) bool
	// OldestEntry returns the first entry that the log must keep in addition to the records from
	// Machine.LogStart on, or 0. OldestEntry is nil if the machine never needs such an entry.
	OldestEntry func() api.Index
	// Summarizes reports whether the log may have a segment.Summary. It is nil if the log never has one.
	Summarizes func() bool
	// NewScratch returns another state machine of the group's kind.
	NewScratch func() Scratch
}

// Timeouts of one raft group, in ticks of the node (see broker.Config).
const (
	// electionTicks is the least election timeout, and the default.
	electionTicks = 10
	// A leader sends a heartbeat every heartbeatTicks. So a follower tolerates the loss of one
	// heartbeat, and usually of two in a row.
	heartbeatTicks = 3
	// graceTicks is how much longer a leader and its followers wait for each other while links are strained.
	graceTicks = 10
	// lagTicks is how much longer still they may wait for a peer whose link lags.
	lagTicks = 60
	// readPatience is for how many election timeouts a linearizable read waits for a quorum to confirm it.
	// Then it fails, and the client may retry.
	readPatience = 2
	// A follower that was sent a snapshot must request its parts. If no request comes for this
	// long, the leader sends another snapshot.
	snapshotPatienceTicks = 6 * electionTicks
)

// ErrReadLost means that a read could not be confirmed, because the leadership changed or no quorum
// answered in time. The read had no effect and can be repeated.
var ErrReadLost = errors.New("read not confirmed by a quorum")

// ErrReadsFull means that too many reads of the raft group wait already. Repeat the read after a
// pause.
var ErrReadsFull = errors.New("too many reads wait")

// Replica is one replica of a raft group. If the node loses the replica, and later gets a replica
// of the same group again, that is a new Replica with a new raft id.
type Replica struct {
	state
	followers
	reads
	snapshots     snapshots
	reminder      reminder
	election      electionTimer
	handover      handover
	feeds         []*feed
	heldCommits   heldCommits
	promptCommits promptCommits
	direct        directWrites
	standIns      standIns
	probe         probe
	// synced is what the journal is known to have synced.
	synced journalState
	// misses counts the calls of storage.Entries for entries that are only on disk. missed: the last call was
	// one, so raft asks for a snapshot next.
	misses uint64
	missed bool
	// repair belongs to the present store, and is nil without one.
	repair *segmentRepair

	// Each log of the replica is stored in a numbered folder. folder is the number of the one in
	// use, and lastFolder the highest number ever used.
	folder, lastFolder uint64
	checkpointing      bool
	// gaveUpFile: the last checkpoint may need a missing file that the log no longer needs. After a
	// crash, the replica would report that damage again.
	gaveUpFile bool
	// cacheAge is the number of ticks since the caches of an idle log were last dropped.
	cacheAge int
	// applyingConf is true while a configuration change is being applied. The log and the
	// configuration do not match then, so the replica offers no snapshot.
	applyingConf bool
	// rollDue: the last applied entry ends its segment, and the next segment is not begun yet.
	rollDue bool
	// The next checkpoint may remove the segments that lie wholly below this offset.
	dropBefore api.Offset
}

// state is what the parts of a Replica (followers, reads) share.
type state struct {
	cfg     Config
	raft    *raft.RawNode
	machine Machine
	// image is this raft group's part of the journal: the entries above the last checkpoint. It is
	// never nil, and stays valid until the replica is destroyed.
	image *journal.Image
	// store is the committed log. It is nil in a replica that joins, until the first snapshot.
	store *segment.Store
	// conf is the raft configuration as of the last applied entry. It is never nil.
	conf *raftpb.ConfState
	// Index of the last applied configuration entry.
	confIndex api.Index
	// Term of the last applied entry.
	appliedTerm api.Term
	// role is the role that the host was last told.
	role Role
	// closed is set by Close. Disk results and peers' responses that arrive later are ignored.
	closed bool

	// dirty: the host was told that there is work for Pump.
	dirty bool
	// needPump is Replica.NeedPump, for the parts of a Replica that have no pointer to it.
	needPump func()
}

// Role is a replica's role in its raft group.
type Role struct {
	State  raft.StateType
	Term   api.Term
	Leader api.ReplicaID // 0 when unknown
}

// Group is the id of the replica's raft group.
func (r *state) Group() api.GroupID { return r.cfg.Group }

// ID is the replica's raft id.
func (r *state) ID() api.ReplicaID { return r.cfg.ID }

// Role is the replica's role as of the last Pump.
func (r *state) Role() Role { return r.role }

// Leads reports whether the replica believes that it leads.
func (r *state) Leads() bool {
	return !r.closed && r.raft.BasicStatus().RaftState == raft.StateLeader
}

// Serves reports whether the replica leads and has applied an entry of its own term. Then its state
// holds everything that was acknowledged before its election.
func (r *state) Serves() bool {
	return !r.closed && r.role.State == raft.StateLeader && r.appliedTerm == r.role.Term
}

// Applied is the index of the last applied entry. It is 0 before a new replica gets its first
// snapshot.
func (r *state) Applied() api.Index {
	if r.store == nil {
		return 0
	}
	return r.store.Last()
}

// Store is the committed log. It is nil in a new replica that has had no snapshot yet.
func (r *state) Store() *segment.Store { return r.store }

// Conf returns the configuration as of the last applied entry, and the index of the entry that
// changed it last. The caller must not modify the configuration.
func (r *state) Conf() (*raftpb.ConfState, api.Index) { return r.conf, r.confIndex }

// Step takes a message from another replica. It drops a message for a different replica id: a
// replica that is removed from this node and added again gets a new id.
func (r *Replica) Step(m *raftpb.Message) {
	if r.closed || m.GetTo() != uint64(r.cfg.ID) || raft.IsLocalMsg(m.GetType()) {
		return
	}
	if err := r.checkLeadersLog(m); err != nil {
		r.cfg.Host.Fail(err)
		return
	}
	r.noteHandover(m)
	r.snapshots.noteMessage(m)

	if m.GetType() == raftpb.MsgSnap && r.startCopy(m) {
		// The message only lists files. raft gets it from finishCopy, once the files are here.
		return
	}
	if r.isStaleReject(m) {
		// raft would send the same append again, and the two nodes would exchange these messages without
		// end. Without the reject, raft asks again at the next heartbeat.
		return
	}
	if r.holdRead(m) {
		return
	}

	switch m.GetType() {
	case raftpb.MsgAppResp, raftpb.MsgHeartbeatResp:
		r.stepAnswer(m)
		return
	case raftpb.MsgReadIndex:
		r.ExpectReaders(api.ReplicaID(m.GetFrom()))
	}
	r.step(m)
}

// isStaleReject reports whether a follower says that it lacks entries which it has acknowledged in
// this term. Either this message was delayed by the network, or the follower has lost the entries.
func (r *Replica) isStaleReject(m *raftpb.Message) bool {
	isReject := m.GetType() == raftpb.MsgAppResp && m.GetReject()
	if !isReject || m.GetTerm() != r.raft.BasicStatus().GetTerm() {
		return false
	}

	match := uint64(0)
	r.raft.WithProgress(func(peer uint64, _ raft.ProgressType, p tracker.Progress) {
		if peer == m.GetFrom() {
			match = p.Match
		}
	})
	return match > 0 && m.GetIndex() <= match
}

// NeedPump tells the host to call Pump at its next flush.
func (r *Replica) NeedPump() {
	if !r.dirty {
		r.dirty = true
		r.cfg.Host.Dirty(r)
	}
}

// pumpIfReady schedules a call of Pump if raft has a Ready to process. Usually it has none, and
// this check is cheaper than calling Pump.
func (r *Replica) pumpIfReady() {
	if !r.dirty && r.raft.HasReady() {
		r.NeedPump()
	}
}

// Propose appends data to the log if the replica leads. An error means that the data is not in the
// log, and will never be. The caller must not change the data afterwards.
func (r *Replica) Propose(data []byte) error {
	if r.closed {
		return raft.ErrProposalDropped
	}
	r.NeedPump()
	return r.propose(data)
}

// Campaign starts an election without waiting for a timeout, unless one is under way and waits for disks.
func (r *Replica) Campaign() {
	if r.awaitsVotes() {
		return
	}
	r.election.yielded = false
	_ = r.raft.Campaign()
	r.NeedPump()
}

// ForgetLeader tells the replica that its leader may be gone. Normally a replica that hears from
// its leader votes for no other candidate. After this call the replica may vote for another one,
// until it hears from the leader again.
func (r *Replica) ForgetLeader() {
	_ = r.raft.ForgetLeader()
	r.NeedPump()
}

// Unreachable tells raft that messages to another replica may be lost.
func (r *Replica) Unreachable(peer api.ReplicaID) {
	r.endFeed(uint64(peer))
	r.raft.ReportUnreachable(uint64(peer))
	r.NeedPump()
}

// DropBefore allows the next checkpoint to remove the segments below an offset. The replicas must
// have agreed on this offset.
func (r *Replica) DropBefore(offset api.Offset) { r.dropBefore = max(r.dropBefore, offset) }

// keep returns what the log must keep, if it needs the records from an offset on.
func (r *Replica) keep(from api.Offset) segment.Keep {
	if r.cfg.OldestEntry == nil {
		return segment.Keep{Offset: from}
	}
	return segment.Keep{Offset: from, Index: r.cfg.OldestEntry()}
}

// Close stops the replica. Its part of the journal and its files stay. Timers and callbacks may still
// hold the replica, so from now on it does not lead, and refuses proposals and reads.
func (r *Replica) Close() {
	r.closed = true
	r.reads.FailReads()
}

// Destroy removes the replica for good, and calls done when the files are gone.
func (r *Replica) Destroy(done func()) {
	r.Close()
	Discard(r.cfg, done)
}
