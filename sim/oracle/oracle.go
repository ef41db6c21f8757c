// Package oracle judges a running cluster from inside, by the contents of its disks and the
// messages between its nodes. It reads the formats of the journal, the segments and raft messages.
// Of a node's methods it calls only Inspect. A node also reports the entries that it applies without a write.
//
// For every group it knows the committed log, and applies this log to a reference state machine.
// With these it checks
//
//   - promises: when a node sends a vote or acknowledges entries to another, the promise is already
//     on its disk;
//   - acknowledgements to clients: the batch is on the disks of a majority;
//   - direct writes: the journal refers only to data that is durable, and that data stays;
//   - forecasts: no start can take a frame for applied that was only written ahead;
//   - election safety and leader completeness;
//   - log matching: all replicas write the same entry at the same index, also after restarts;
//   - replay: a replica's state in memory equals the reference, and saving and restoring the reference changes nothing;
//   - effects: each command does what it asks for, and nothing else;
//   - moves: a partition never has fewer voters than were asked for, and no command leaves a group
//     that served without a majority;
//   - bounds: no batch is larger than its topic allows;
//   - retention: records go neither too early nor too late by the configs that clients have set, and
//     a partition's retention clock does not run ahead of the true time;
//   - topics: their configs, partitions and replicas are as clients have asked;
//   - transactions: a marker follows the logged decision, no batch follows its marker, and an
//     acknowledged end has all its markers;
//   - backups: while a shard pauses, each of its commits is visible everywhere or nowhere;
//   - compaction: each pass and piece fits the uncleaned log, and files keep every live piece;
//   - recovered partitions: removed replicas never learn the new term, no record precedes the end, and the
//     end waits for every shard and every open transaction;
//   - removals: a log goes only after meta has released it, and a segment only when the log's own entries allow it;
//   - files: the segments of two replicas are equal, byte for byte.
//
// It never changes the cluster. Only the first violation is kept, because it ends the run.
//
// This package is not a stable API.
package oracle

import (
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
)

// Name is the name of a violation, such as "two-leaders".
type Name string

// Names of violations.
const (
	// PromiseBroken: a node sends a vote or acknowledges an append before the vote or the entries
	// are durable, or it destroys what it had made durable.
	PromiseBroken Name = "promise-broken"
	// VotedTwice: a replica voted for two candidates in one term.
	VotedTwice Name = "voted-twice"
	// TwoLeaders: two replicas lead in one term.
	TwoLeaders Name = "two-leaders"
	// LeaderIncomplete: a leader's log lacks a committed entry.
	LeaderIncomplete Name = "leader-incomplete"
	// AckNotCommitted: a node acknowledged a batch at an offset where no replica has applied a
	// record.
	AckNotCommitted Name = "ack-not-committed"
	// UnconfirmedRead: a leader answered a read without asking whether it still leads.
	UnconfirmedRead Name = "unconfirmed-read"
	// AckMismatch: a produce was acknowledged at an offset where the log has another batch.
	AckMismatch Name = "ack-mismatch"
	// AckNotDurable: a node acknowledged a batch that is not durable on a majority of the replicas.
	AckNotDurable Name = "ack-not-durable"
	// LogMismatch: two different entries were committed at the same index, or a segment has a gap.
	LogMismatch Name = "log-mismatch"
	// OffsetMismatch: the offsets of a frame do not follow from the log before it.
	OffsetMismatch Name = "offset-mismatch"
	// MarkNotDurable: the journal says that segment data is synced, but the data is not durable.
	MarkNotDurable Name = "mark-not-durable"
	// LiveReplay: a replica's state does not follow from its log.
	LiveReplay Name = "live-replay"
	// ConfMismatch: a replica's configuration does not follow from its log.
	ConfMismatch Name = "conf-mismatch"
	// TooFewVoters: a partition lost a voter before the new replica could vote.
	TooFewVoters Name = "too-few-voters"
	// MajorityLost: an accepted command left a group that served without a live majority.
	MajorityLost Name = "majority-lost"
	// BroughtBack: a replica returned to its group after meta had recorded its removal.
	BroughtBack Name = "brought-back"
	// BatchTooLarge: a leader accepted a batch above its topic's size limit, long after the limit
	// was set.
	BatchTooLarge Name = "batch-too-large"
	// CommitRegress: a replica's commit or applied index went back.
	CommitRegress Name = "commit-regress"
	// RecordsMissing: a replica's files begin above the log start, or lack a live piece.
	RecordsMissing Name = "records-missing"
	// AgeLeapt: the clock that a log keeps for retention has advanced by more than the time since
	// its raft group was created.
	AgeLeapt Name = "age-leapt"
	// GivenUp: retention deleted records that had not expired.
	GivenUp Name = "given-up"
	// Overdue: retention kept records that had long expired.
	Overdue Name = "overdue"
	// AboveLevel: a log has a command that needs a higher cluster level than the current one, or a
	// node got a log that its release cannot read.
	AboveLevel Name = "above-level"
	// ReplicaMismatch: two replicas have the whole log, but their files differ.
	ReplicaMismatch Name = "replica-mismatch"
	// WrongMarker: a marker has no decision in the coordinator's log, or the opposite one.
	WrongMarker Name = "wrong-marker"
	// MarkerMissing: the end of a transaction was acknowledged before all its markers were applied.
	MarkerMissing Name = "marker-missing"
	// WriteAfterMarker: a partition appends a batch of a transaction that a marker has ended there.
	WriteAfterMarker Name = "write-after-marker"
)

// Violation is a broken invariant of the cluster.
type Violation struct {
	Name Name `json:"name"`
	// Message is for people. Its wording may change.
	Message string   `json:"message"`
	At      env.Time `json:"at"`
	// About is nil in the saved runs of earlier releases.
	About *Subject `json:"about,omitempty"`
	// Record is the record that the violation is about, nil if there is none.
	Record *Record `json:"record,omitempty"`
}

// Symptoms returns those of About, which the saved runs of earlier releases lack.
func (v *Violation) Symptoms() []string {
	if v.About == nil {
		return nil
	}
	return v.About.Symptoms
}

// Record is the first record of a batch, at the offset where it was acknowledged.
type Record struct {
	Group  api.GroupID `json:"group"`
	Offset api.Offset  `json:"offset"`
	// Batch is the batch as the client sent it.
	Batch []byte `json:"-"`
}

// World is the oracle's view of the simulated world.
type World interface {
	Now() env.Time
	// Disk is the disk of a host.
	Disk(host env.Endpoint) *disk.Disk
}

// Oracle checks a running cluster, as the package comment describes. It implements world.Watcher.
type Oracle struct {
	*logs
	promises promises
	acks     ackTracker
	// reads are the reads that have no answer yet.
	reads map[callKey]read
}

// findings are the first violation and the counts of checks.
type findings struct {
	world World
	first *Violation
	// watching: the oracle continues its checks after a violation, but reports only the first one.
	watching bool
	stats    Stats
	excuses  excuse.Counts
}

// hosts are the hosts of nodes.
type hosts struct {
	byName map[env.Endpoint]*host
	order  []*host // the hosts in the order in which they were added
}

// Stats counts the oracle's checks and the leader changes. A run with few of them proves little.
type Stats struct {
	// Promises counts the checked raft messages that need durable state, such as votes.
	Promises int `json:"promises"`
	// Acks counts the checked acknowledgements to clients.
	Acks int `json:"acks"`
	// Frames counts the checked frames of segments.
	Frames int `json:"frames"`
	// States counts the checks of a replica's state in memory.
	States int `json:"states"`
	// Elections is the number of terms in which a group had a leader.
	Elections int `json:"elections"`
	// Suffixes is the number of leader changes in which the old leader had uncommitted entries.
	Suffixes int `json:"suffixes"`
}

// host is the oracle's state for one node.
type host struct {
	name    env.Endpoint
	life    int // counts its starts
	disk    *disk.Disk
	written view // the journal including its unsynced writes
	durable view // the journal as it would survive a power failure
	// lost is the journal as it was before the node lost its disk or journal.
	lost view
	// parsed is the part of each segment file that the oracle has read.
	parsed map[string]extent
	// unseen has, by group, the index up to which a fault may have kept applied entries from the oracle.
	unseen map[api.GroupID]api.Index
	// seen is the last observed state of each replica on the host, since the node's last start.
	seen map[api.GroupID]replicaState
	// lastHeard is when the node last received a message from another node.
	lastHeard env.Time
	// started is the time of the node's last start.
	started env.Time
	// restarted is true if the node's disk already had files at that start.
	restarted bool
	// installed is when the node last installed a snapshot of each group, since its last start.
	installed map[api.GroupID]env.Time
	// writesAhead: the node's journal has the format that allows direct writes. So a segment file
	// may have data behind its last complete frame.
	writesAhead bool
	// forecasts has those that the host has ever written, and has not applied as they are.
	forecasts map[forecast]bool
	// awaited has the forecasts of the running node by folder, ascending.
	awaited map[string][]awaited
}

// about returns the subject of a violation in the host's replica of a group.
func (h *host) about(id api.GroupID, aspects ...Aspect) Subject {
	return About(aspects...).On(h.name).In(id)
}

// extent says how much of a segment file the oracle has read, and whether there was an entry in it.
type extent struct {
	bytes   int64
	entries bool
	// last is the index of the last frame that was read.
	last api.Index
}

// New makes an oracle without hosts.
func New(w World) *Oracle {
	h := &hosts{byName: make(map[env.Endpoint]*host)}
	l := &logs{
		hosts:    h,
		findings: &findings{world: w, excuses: make(excuse.Counts)}, groups: make(map[api.GroupID]*group), branches: make(map[api.GroupID][]*branch),
		changes: make(map[api.GroupID]change), heard: make(map[env.Endpoint]env.Time),
		racks: make(map[nodeInRack]api.Index), orders: newOrders(), transactions: newTransactions(), produced: make(map[uint32]env.Time),
		pauses:      newPauses(),
		settlements: make(map[api.GroupID]settlement),
		commands:    commands{make(map[callKey]string), make(map[string]bool), make(map[string][]api.TransactionNumber)},
	}
	return &Oracle{
		logs: l, reads: make(map[callKey]read),
		promises: promises{logs: l, parts: make(map[partKey]*api.EntryPart)},
		acks:     ackTracker{logs: l, calls: make(map[callKey]produceCall)},
	}
}

// ContinueAfterViolation makes the oracle continue after a violation. If two versions of a log
// entry differ, the first one stays the reference.
func (f *findings) ContinueAfterViolation() { f.watching = true }

// hasStoppedChecks reports whether the oracle has stopped its checks after a violation.
func (f *findings) hasStoppedChecks() bool { return f.first != nil && !f.watching }

// AddHost adds a node's host.
func (o *Oracle) AddHost(name env.Endpoint) {
	h := &host{name: name, disk: o.world.Disk(name), unseen: make(map[api.GroupID]api.Index), forecasts: make(map[forecast]bool)}
	o.hosts.byName[name] = h
	o.hosts.order = append(o.hosts.order, h)
	o.Restarting(name)
}

// HasHost reports whether a host is a node of the cluster.
func (o *Oracle) HasHost(name env.Endpoint) bool { return o.hosts.byName[name] != nil }

// Violation is the first violation, nil if there is none.
func (f *findings) Violation() *Violation { return f.first }

// Stats gives the counts so far.
func (f *findings) Stats() Stats { return f.stats }

// Excuses counts the excuses that were used so far.
func (f *findings) Excuses() excuse.Counts { return f.excuses }

// fail keeps the first violation.
func (f *findings) fail(name Name, about Subject, format string, args ...any) {
	if f.first == nil {
		f.first = about.Violation(name, f.world.Now(), format, args...)
	}
}

// Restarting must be called before a node's process starts. The oracle rereads the node's disk.
func (o *Oracle) Restarting(name env.Endpoint) {
	h := o.hosts.byName[name]
	for _, id := range o.Groups() {
		h.noteUnseen(id) // the disk is about to forget which writes have failed
	}
	h.life++
	files := h.disk.Names()
	h.started, h.restarted, h.installed = o.world.Now(), len(files) > 0, make(map[api.GroupID]env.Time)
	h.written = newView(h, (*disk.Disk).Contents)
	h.durable = newView(h, (*disk.Disk).Platter)
	h.seen = make(map[api.GroupID]replicaState)
	h.parsed = make(map[string]extent)
	h.awaited = make(map[string][]awaited)
	o.followTakeovers(h)
	for _, file := range files {
		if id, ok := segmentOf(file); ok && !o.isDiscarded(h, id, file) {
			o.readSegment(h, file, false)
		}
	}
}

// Lost must be called before a node loses its disk or journal. The oracle then remembers what the
// node had, because the node's copy still counts toward the majority of a batch that is
// acknowledged later.
func (o *Oracle) Lost(name env.Endpoint) {
	h := o.hosts.byName[name]
	h.durable.refresh()
	h.lost = view{images: h.durable.images}
}

// Called implements world.Watcher.
func (o *Oracle) Called(name env.Endpoint, op disk.Operation) {
	h := o.hosts.byName[name]
	if h == nil || op.Kind == disk.Sync {
		return
	}
	if strings.HasPrefix(op.Name, journalFolder) {
		if op.Kind == disk.Write {
			for _, u := range h.written.take(op.Data) {
				o.checkExtents(h, &u)
				if len(u.Entries) > 0 || u.Checkpoint != nil {
					o.checkForecastsHidden(h, u.Group, h.written.image(u.Group), true)
				}
				o.checkLogsKept(h, &u)
				o.checkDeletion(h, u.Group, u.Destroyed)
			}
		}
		return
	}
	id, ok := segmentOf(op.Name)
	if !ok {
		return
	}
	o.noteForecasts(h, op)
	o.checkExtentsKept(h, op)
	if op.Kind == disk.Remove || op.Kind == disk.Truncate {
		o.checkFileKept(h, op)
	}
	ahead := h.writesAhead && op.Position >= h.parsed[op.Name].bytes
	if op.Kind == disk.Remove || op.Position < h.parsed[op.Name].bytes {
		delete(h.parsed, op.Name) // rewritten or truncated parts are read again
	}
	if op.Kind != disk.Write {
		return
	}
	if ahead {
		o.checkNothingFollows(h, op)
	} else if !h.hidesFirstExtent(op) {
		o.rewrite(h, op)
	}
	o.readSegment(h, op.Name, true)
	if len(h.forecasts) > 0 {
		o.checkForecastsHidden(h, id, h.durable.image(id), false)
		o.checkForecastsHidden(h, id, h.written.image(id), false)
	}
}

// Durable implements world.Watcher.
func (o *Oracle) Durable(name env.Endpoint, op disk.Operation) {
	h := o.hosts.byName[name]
	if h == nil || !strings.HasPrefix(op.Name, journalFolder) {
		return
	}
	for _, u := range h.durable.take(op.Data) {
		if isAside(u.Group) {
			delete(h.seen, ownerOf(u.Group)) // a replica that comes back is opened as after a restart
			continue
		}
		if im := h.durable.image(u.Group); im != nil && im.forgot {
			o.fail(PromiseBroken, h.about(u.Group, Votes),
				"%s: the journal takes back a vote or a term of group %d: it had %s, and now has %s",
				h.name, u.Group, voteText(im.earlier), voteText(im.hard))
		}
		if u.Install != nil {
			o.noteInstall(h, u.Group, u.Install)
		}
		o.checkMarks(h, u)
	}
	o.followTakeovers(h)
}

// Sent implements world.Watcher.
func (o *Oracle) Sent(from, to env.Endpoint, m *api.Message) {
	switch body := m.GetBody().(type) {
	case *api.Message_Peer:
		o.promises.checkPeerBatch(from, body.Peer)
	case *api.Message_Request:
		o.acks.noteRequest(from, to, body.Request)
		if o.hosts.byName[from] == nil {
			o.noteCommand(body.Request.GetMoveReplica())
			o.commands.noteRequest(from, body.Request)
			o.noteOrder(from, body.Request)
			o.noteEnd(from, body.Request)
			o.notePauseRequest(from, body.Request)
			o.noteRead(from, body.Request)
			o.noteProduce(produceOf(body.Request).GetBatch())
		}
	case *api.Message_Response:
		o.acks.noteResponse(from, to, body.Response)
		o.checkCommand(from, to, body.Response)
		o.noteOutcome(to, body.Response)
		o.noteEnded(from, to, body.Response)
		o.checkPauseResponse(from, to, body.Response)
		o.checkRead(from, to, body.Response)
		o.checkReferrals(from, body.Response)
	}
}

// Returned implements world.Watcher.
func (o *Oracle) Returned() {
	o.acks.returned()
	o.checkClaims(false)
}

// Ended is called once every replica has the whole log.
func (o *Oracle) Ended() {
	o.acks.ended()
	o.due, o.postponed = o.postponed, nil
	o.checkClaims(true)
	o.checkTopics()
}

const (
	journalFolder = "journal/"
	groupsFolder  = "groups/"
)

// segmentsOn lists the segment files on a disk, in order.
func segmentsOn(d *disk.Disk) []string {
	return slices.DeleteFunc(d.Names(), func(name string) bool { return !strings.HasSuffix(name, ".seg") })
}

// segmentOf returns the raft group of a segment file. The file's name is
// groups/<group>/<replica>-<folder>/<index>.seg.
func segmentOf(name string) (api.GroupID, bool) {
	if !strings.HasPrefix(name, groupsFolder) || !strings.HasSuffix(name, ".seg") {
		return 0, false
	}
	var group uint64
	for _, c := range []byte(name[len(groupsFolder):]) {
		if c == '/' {
			return api.GroupID(group), true
		}
		if c < '0' || c > '9' {
			return 0, false
		}
		group = group*10 + uint64(c-'0')
	}
	return 0, false
}
