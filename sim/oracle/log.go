package oracle

import (
	"bytes"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/internal/effects"
	"github.com/reprise-mq/reprise/sim/tracehash"
)

// logs are the committed logs of all groups. They are the reference for every replica.
type logs struct {
	*findings
	transactions
	hosts  *hosts
	groups map[api.GroupID]*group
	// branches has the logs of each recovered partition, oldest first. groups has the latest that has begun.
	branches map[api.GroupID][]*branch
	topics   []Topic // all topics ever created, in order of creation
	// changes has the groups whose voters are changing.
	changes     map[api.GroupID]change
	settlements map[api.GroupID]settlement
	// renewals are those that an operator has asked for, and the meta group has not carried out.
	renewals []renewal
	pauses   pauses
	// heard is when another node last received a message from each node.
	heard    map[env.Endpoint]env.Time
	orders   orders
	commands commands
	// racks has each rack that a node has ever had, with the last index of meta at which the node was in that rack.
	racks map[nodeInRack]api.Index
	// produced is when a client first sent each batch, by its checksum.
	produced map[uint32]env.Time
	// offers has the first attempt to produce a batch at each host.
	offers map[label][]offer
	// convertsFrom is an index of meta from which compression.type applies, or 0.
	convertsFrom api.Index
	// disturbed is the last time at which a node's clock or progress may have been held up.
	disturbed env.Time
	// recoveredIn is the term of the entries that a recovery has written, 0 without one.
	recoveredIn api.Term
	// formerEnds has the ends of the partitions before that recovery.
	formerEnds map[api.GroupID]api.Offset
	// ShardCommands is the limit of that name that the nodes have.
	ShardCommands int
	// FastestClock is Plan.FastestClock, or 0 without a plan.
	FastestClock int64
	// Codecs decode the batches of compacted partitions.
	Codecs batch.Codecs
	// RetriesRestamp says that a client may give the records of a retry new timestamps, as KafkaJS does.
	RetriesRestamp bool
	// Applied, if set, gets each new command of a partition with records, and the state after it. It ends
	// with the partition's recovery, and Rewind unsets it.
	Applied func(id api.GroupID, index api.Index, data []byte, after *partition.State)
}

// group is the state of one raft group.
type group struct {
	id          api.GroupID
	leaderships []leadership // by term
	ballots     map[ballot]api.ReplicaID
	// first is the state frame with which the log begins. Its index and term are 1, unless a recovery
	// has refounded the group.
	first     segment.Frame
	refounded bool
	// takenOverIn is the term of the recovery from which this log goes on, 0 without one.
	takenOverIn api.Term
	// hasLost: that recovery, or an earlier one, has lost committed entries.
	hasLost bool
	// entries are the entries that some replica has applied. They begin after first.
	entries []entry
	machine machine
	// stateFrames holds the state machine snapshots seen at the starts of segments, by log index.
	stateFrames map[api.Index]stateFrame
	// records lists the batches, by base offset in ascending order.
	records []located
	// leaps are the offsets that recoveries have left out, in this log or in the source of its restore.
	leaps partition.Gaps
	kept  retained
	// commits says of each transaction with a marker in this log whether it committed.
	commits map[transactionID]bool
	// markers has the first marker of each transaction.
	markers map[transactionID]api.Index
	// open and aborted are a partition's transactions that readers must know of, oldest first.
	open       []openTransaction
	aborted    []partition.Aborted
	metaRules  *effects.Meta
	shardRules *effects.Shard
	// compacted: the log has had compaction turned on. pass is its latest pass.
	compacted bool
	pass      partition.Pass
	clean     cleanLog
	// homes has the host of every replica that the group has had.
	homes map[api.ReplicaID]env.Endpoint
	// endAtChange is where a host's log ended when it last applied a change of the configuration.
	endAtChange map[application]api.Index
}

// entry is one committed entry, with the state after it.
type entry struct {
	frame segment.Frame
	state string            // fingerprint of the state machine after the entry
	conf  *raftpb.ConfState // configuration after the entry
	// neededFrom is the log start or the clean point after the entry, whichever is higher.
	neededFrom api.Offset
	// inner: some replica has this entry and the one before it in the same segment. All replicas
	// must divide their segments alike, so no segment may begin between the two.
	inner bool
}

// stateFrame is the saved state with which a segment begins, and the first host that wrote it. All
// replicas must write the same bytes.
type stateFrame struct {
	data []byte
	host *host
}

type located struct {
	batch []byte
	base  api.Offset
	count int32
	index api.Index
	// age is the log's age after the entry. transaction is zero for a plain batch.
	age         api.Milliseconds
	transaction transactionID
}

func (l located) end() api.Offset { return l.base + api.Offset(l.count) }

// firstIndex is the log index of every group's initial state. Entries begin after it.
const firstIndex api.Index = 1

func (l *logs) group(id api.GroupID) *group {
	g := l.groups[id]
	if g == nil {
		g = newGroup(id)
		l.groups[id] = g
	}
	return g
}

func newGroup(id api.GroupID) *group {
	return &group{
		id: id, first: segment.Frame{Index: firstIndex, Term: 1}, ballots: make(map[ballot]api.ReplicaID), stateFrames: make(map[api.Index]stateFrame),
		homes: make(map[api.ReplicaID]env.Endpoint), commits: make(map[transactionID]bool), metaRules: effects.NewMeta(),
		endAtChange: make(map[application]api.Index), markers: make(map[transactionID]api.Index),
	}
}

// last is the index of the last committed entry, 0 if there is none.
func (g *group) last() api.Index {
	if g.machine.isNew() {
		return 0
	}
	return g.first.Index + api.Index(len(g.entries))
}

func (g *group) at(index api.Index) *entry { return &g.entries[index-g.first.Index-1] }

// term is the term of a committed entry; index is from 1 to last.
func (g *group) term(index api.Index) api.Term {
	if index <= g.first.Index {
		return g.first.Term
	}
	return g.at(index).frame.Term
}

// conf is the configuration after an entry, or the latest one if the oracle has not seen that entry yet.
func (g *group) conf(index api.Index) *raftpb.ConfState {
	if index = min(index, g.last()); index <= g.first.Index {
		return g.machine.firstConf
	}
	return g.at(index).conf
}

// state returns the hash of the group's state machine after the entry at index was applied.
func (g *group) state(index api.Index) string {
	if index <= g.first.Index {
		return g.machine.firstState
	}
	return g.at(index).state
}

// stateAfter applies the log up to an entry once more, and returns the saved state. The replay is
// needed because the oracle keeps only hashes of earlier states.
func (g *group) stateAfter(index api.Index) []byte {
	var m machine
	if err := m.begin(g.id, &g.first); err != nil {
		return nil
	}
	for i := g.first.Index + 1; i <= index; i++ {
		if f := &g.at(i).frame; f.Type == raftpb.EntryNormal {
			m.apply(i, f.Data)
		}
	}
	return m.Save()
}

// find gives the index of the entry with the record at an offset.
func (g *group) find(offset api.Offset) (api.Index, bool) {
	i, ok := slices.BinarySearchFunc(g.records, offset, func(l located, o api.Offset) int {
		switch {
		case o < l.base:
			return 1
		case o >= l.end():
			return -1
		}
		return 0
	})
	if !ok {
		return 0, false
	}
	return g.records[i].index, true
}

// readSegment checks the frames of a segment file that the oracle has not read yet. The argument
// live is true if the node has just written the frames, and false if they were on disk at a
// restart.
func (l *logs) readSegment(h *host, name string, live bool) {
	id, _ := segmentOf(name)
	data := h.disk.Contents(name)[h.parsed[name].bytes:]
	for len(data) > 0 && !l.hasStoppedChecks() {
		if next, _ := forecastAt(name, data, 0); h.forecasts[next] {
			return // Traced goes on from here if the node applies the frame
		}
		frame, rest, err := segment.DecodeFrame(id, data)
		if err != nil {
			return // the rest of the frame may come with the next write
		}
		at := h.parsed[name]
		if at.bytes == 0 && frame.Kind != segment.KindState {
			if l.excusesFile(h, disk.Damage|disk.FailedWrite, name) {
				return // writing the first frame failed; the node learns of it at its next sync
			}
			l.fail(LogMismatch, h.about(id, Segments).File(name),
				"%s: %s does not begin with a state frame", h.name, name)
			return
		}
		g := l.logFor(h, name, &frame)
		l.checkFrame(h, g, &frame, live)
		if at.entries && !l.hasStoppedChecks() && frame.Index <= g.last() {
			l.noteSameSegment(h, g, frame.Index)
		}
		h.parsed[name] = extent{at.bytes + int64(len(data)-len(rest)), frame.Kind != segment.KindState, frame.Index}
		data = rest
	}
}

// rewrite checks a write into the middle of a log. Only a repair writes there, so the data must be
// whole frames that match the log.
func (l *logs) rewrite(h *host, op disk.Operation) {
	if op.Position+int64(len(op.Data)) >= int64(len(h.disk.Contents(op.Name))) {
		return
	}
	id, _ := segmentOf(op.Name)
	for data := op.Data; len(data) > 0 && !l.hasStoppedChecks(); {
		frame, rest, err := segment.DecodeFrame(id, data)
		if err != nil {
			l.fail(LogMismatch, h.about(id, Segments).File(op.Name),
				"%s: what is written over %s at %d is no frame: %v", h.name, op.Name, op.Position, err)
			return
		}
		l.checkFrame(h, l.logFor(h, op.Name, &frame), &frame, false)
		data = rest
	}
}

// noteSameSegment notes that a replica has an entry and the previous one in the same segment.
func (l *logs) noteSameSegment(h *host, g *group, index api.Index) {
	g.at(index).inner = true
	if known, ok := g.stateFrames[index-1]; ok {
		l.fail(ReplicaMismatch, h.about(g.id).On(known.host.name).At(index),
			"%s: group %d has entry %d and entry %d in one segment, but %s began a new segment between them",
			h.name, g.id, index-1, index, known.host.name)
	}
}

// checkFrame compares a frame that a replica has written with the reference log, or appends it if
// it is the next entry. Only a newly written frame (live) may extend the log. Frames that are read
// at a restart or rewritten by a repair must be known already, unless a disk's fault has hidden them.
func (l *logs) checkFrame(h *host, g *group, f *segment.Frame, live bool) {
	l.stats.Frames++
	if f.Kind == segment.KindState {
		l.checkStateFrame(h, g, f)
		return
	}
	if live && f.Type != raftpb.EntryNormal {
		g.noteChangeApplied(h, f.Index)
	}
	switch last := g.last(); {
	case last == 0:
		l.fail(LogMismatch, h.about(g.id, Segments).At(f.Index),
			"%s has entry %d of group %d in a segment, but no replica has written the first state frame", h.name, f.Index, g.id)
	case f.Index <= last:
		l.compareEntry(h, g, f)
	case f.Index == last+1 && live:
		l.appendEntry(h, g, f)
	case !l.skipsFrame(h, g, f.Index):
		l.fail(LogMismatch, h.about(g.id, Segments).At(f.Index),
			"%s has entry %d of group %d in a segment, but the committed log ends at entry %d", h.name, f.Index, g.id, last)
	}
}

// compareEntry compares a frame with the entry that the reference log has at the same index.
func (l *logs) compareEntry(h *host, g *group, f *segment.Frame) {
	if f.Index <= g.first.Index {
		l.fail(LogMismatch, h.about(g.id, Segments).At(f.Index),
			"%s has an entry of group %d at index %d, but entries begin at index %d", h.name, g.id, f.Index, g.first.Index+1)
		return
	}
	known := &g.at(f.Index).frame
	if known.Term != f.Term || known.Type != f.Type || !bytes.Equal(known.Data, f.Data) {
		l.fail(LogMismatch, h.about(g.id).At(f.Index),
			"%s: entry %d of group %d differs from the entry that was committed there before: %s",
			h.name, f.Index, g.id, entryDifference(f, known))
		return
	}
	if known.Kind != f.Kind || known.Base != f.Base || known.Count != f.Count {
		l.fail(OffsetMismatch, h.about(g.id).At(f.Index),
			"%s: entry %d of group %d holds %d records from offset %d, but when it was first applied it held %d from offset %d",
			h.name, f.Index, g.id, f.Count, f.Base, known.Count, known.Base)
	}
}

// appendEntry adds a committed entry to the reference log of a group. It checks that the entry's
// offsets continue that log.
func (l *logs) appendEntry(h *host, g *group, f *segment.Frame) {
	if f.Term < g.term(g.last()) {
		l.fail(LogMismatch, h.about(g.id, Segments).At(f.Index),
			"%s: entry %d of group %d is of term %d, after one of term %d", h.name, f.Index, g.id, f.Term, g.term(g.last()))
	}
	l.settle()
	kept := *f
	kept.Data = bytes.Clone(f.Data)
	start, base := g.machine.bounds(l.ShardCommands)
	conf := g.conf(g.last())
	var did effect
	if f.Type == raftpb.EntryNormal {
		if did = g.machine.apply(f.Index, kept.Data); did.above {
			l.fail(AboveLevel, h.about(g.id, Levels).At(f.Index),
				"%s: entry %d of group %d is a command of a higher level than the log's, which is %d", h.name, f.Index, g.id, g.machine.Level())
		}
	} else {
		next, err := applyConfChange(conf, &kept)
		if err != nil {
			l.fail(ConfMismatch, h.about(g.id, Replicas).At(f.Index),
				"%s: entry %d of group %d changes the configuration in an impossible way: %v", h.name, f.Index, g.id, err)
			return
		}
		if l.followsMeta(g, f.Term) {
			l.checkMembers(g, f.Index, conf, next)
		}
		conf = next
	}
	count := did.count
	startAfter, next := g.machine.bounds(l.ShardCommands)
	if f.Base != base || f.Count != count || nextOffset(f) != next {
		l.fail(OffsetMismatch, h.about(g.id).At(f.Index),
			"%s: entry %d of group %d holds %d records from offset %d, but by the log before it, it must hold %d from offset %d",
			h.name, f.Index, g.id, f.Count, f.Base, count, base)
	}
	if count > 0 {
		g.noteLeap(kept.Data)
		g.locate(kept.Data, located{base: base, count: count, index: f.Index, age: did.age, transaction: did.transaction})
	}
	saved := g.machine.Save()
	g.entries = append(g.entries, entry{frame: kept, state: fingerprint(saved), conf: conf})
	l.checkCompaction(g, &kept, did, start)
	g.at(g.last()).neededFrom = max(startAfter, g.clean.point)
	l.checkRetention(g, &kept)
	l.checkTransactions(g, &kept, did)
	l.checkClosed(g, f, did)
	l.checkNewOffsets(g, &kept, did)
	// Batch sizes are normally checked in append messages, but a group with one replica sends none.
	if len(g.leaderships) == 0 {
		l.checkBound(h, g, f.Index, kept.Data)
	}
	if g.id == api.MetaGroup {
		l.noteTopics()
		l.noteRecoveries()
		l.checkEndedRecoveries()
		l.noteChanges()
		l.noteRacks(f.Index)
	}
	l.checkEffect(g, &kept, did)
	l.checkRestored(g, did, len(saved))
	if p := g.machine.partition(); p != nil && l.Applied != nil && l.goesOn(g) && f.Type == raftpb.EntryNormal {
		l.Applied(g.id, f.Index, kept.Data, p)
	}
}

// checkStateFrame compares the state in a frame with the reference state. The first state frame of
// a group sets the reference.
func (l *logs) checkStateFrame(h *host, g *group, f *segment.Frame) {
	if g.machine.isNew() {
		if !g.refounded && (f.Index != firstIndex || f.Term != 1) {
			l.fail(LogMismatch, h.about(g.id, Segments).At(f.Index),
				"%s: group %d begins with a state frame at index %d of term %d, but both must be 1", h.name, g.id, f.Index, f.Term)
			return
		}
		if g.first.Data = bytes.Clone(f.Data); g.refounded {
			g.first.Index, g.first.Term, g.first.Base = f.Index, f.Term, f.Base
		}
		g.kept.began = l.world.Now()
		if err := g.machine.begin(g.id, f); err != nil {
			l.fail(LiveReplay, h.about(g.id, SavedState).At(f.Index),
				"%s: the first state frame of group %d cannot be restored: %v", h.name, g.id, err)
			return
		}
	}
	if f.Index > g.last() && l.skipsFrame(h, g, f.Index) {
		return
	}
	if f.Index > g.last() {
		l.fail(LogMismatch, h.about(g.id, Segments).At(f.Index),
			"%s has a state frame of group %d at index %d, but the committed log ends at entry %d", h.name, g.id, f.Index, g.last())
		return
	}
	if known, ok := g.stateFrames[f.Index]; ok {
		if !bytes.Equal(known.data, f.Data) {
			l.fail(ReplicaMismatch, h.about(g.id, SavedState).On(known.host.name).At(f.Index),
				"%s: the state frame of group %d at index %d differs from that on %s: %s. %s; %s",
				h.name, g.id, f.Index, known.host.name,
				g.frameDifference(labelled{"on " + string(h.name), f.Data}, labelled{"on " + string(known.host.name), known.data}),
				l.origin(h, g.id), l.origin(known.host, g.id))
		}
		return
	}
	g.stateFrames[f.Index] = stateFrame{data: bytes.Clone(f.Data), host: h}
	if f.Index < g.last() && g.at(f.Index+1).inner {
		l.fail(ReplicaMismatch, h.about(g.id).At(f.Index),
			"%s: group %d begins a segment after entry %d, but another replica continues its old segment there",
			h.name, g.id, f.Index)
		return
	}
	st, err := decodeState(f.Data)
	switch {
	case err != nil:
		l.fail(LiveReplay, h.about(g.id, SavedState).At(f.Index),
			"%s: the state frame of group %d at index %d does not decode", h.name, g.id, f.Index)
	case f.Term != g.term(f.Index) || f.Base != g.nextAfter(f.Index):
		l.fail(OffsetMismatch, h.about(g.id, SavedState).At(f.Index),
			"%s: the state frame of group %d at index %d has term %d and next offset %d, but the log has term %d and next offset %d",
			h.name, g.id, f.Index, f.Term, f.Base, g.term(f.Index), g.nextAfter(f.Index))
	case !slices.Equal(st.starts, g.termStarts(f)):
		l.fail(OffsetMismatch, h.about(g.id, SavedState).At(f.Index),
			"%s: the state frame of group %d at index %d lists the starts of terms as %v, but by the log they are %v", h.name, g.id, f.Index, st.starts, g.termStarts(f))
	case fingerprint(st.machine) != g.state(f.Index):
		l.fail(LiveReplay, h.about(g.id, SavedState).At(f.Index),
			"%s: the state frame of group %d at index %d does not follow from the log: %s. %s", h.name, g.id, f.Index,
			stateDifference(g.id, labelled{"in the frame", st.machine}, labelled{"by the log", g.stateAfter(f.Index)}),
			l.origin(h, g.id))
	case !sameConf(st.conf, g.conf(f.Index)):
		l.fail(ConfMismatch, h.about(g.id, SavedState, Replicas).At(f.Index),
			"%s: the state frame of group %d at index %d has %s, but by the log it has %s",
			h.name, g.id, f.Index, g.confNames(st.conf), g.confNames(g.conf(f.Index)))
	}
}

// termStarts returns state.starts for a state frame, which counts the entries of the segment before it.
func (g *group) termStarts(f *segment.Frame) (starts [][2]uint64) {
	previous := f.Index - api.Index(f.Count)
	for i := previous + 1; i <= f.Index; i++ {
		if step := g.term(i) - g.term(previous); step > 0 {
			starts, previous = append(starts, [2]uint64{uint64(i - previous), uint64(step)}), i
		}
	}
	return starts
}

// nextAfter is the offset of the next record after an entry.
func (g *group) nextAfter(index api.Index) api.Offset {
	if index <= g.first.Index {
		return g.first.Base
	}
	return nextOffset(&g.at(index).frame)
}

// fingerprint returns a short hash of bytes, for comparisons.
func fingerprint(b []byte) string {
	d := tracehash.New(nil)
	d.Note(0, "", "", 0, b)
	return d.String()[:16]
}
