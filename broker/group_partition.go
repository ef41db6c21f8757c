package broker

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/fetch"
	"github.com/reprise-mq/reprise/broker/internal/cleaner"
	"github.com/reprise-mq/reprise/broker/internal/dispatch"
	"github.com/reprise-mq/reprise/broker/internal/invariant"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
)

// This file has the state machine of a partition with records, and what its group does only for such a
// partition: proposing batches, choosing followers for readers, and describing entries to the replica.

// partitionMachine is the state machine of a partition. While this node leads, it also counts the
// log's age: the time since the log began. Retention uses it to delete old records.
//
// A new leader resumes counting from the latest age written in the log, and skips the time since
// that entry. Skipping time can only delay a deletion.
//
// Adding the skipped time would be unsafe. A previous leader may have skipped the same interval
// before it stamped new records with the log's age. These records would then seem older than they
// are, and expire too early.
type partitionMachine struct {
	group    *group
	state    *partition.State
	readers  *fetch.Partition
	cleaning *cleaner.Partition
	// shares is nil until a share group asks this leader.
	shares *dispatch.Partition
	// ageOffset is added to the node's uptime to get the log's age, while the node leads.
	ageOffset api.Milliseconds
	// archiving: a roll by archiveAborted is under way.
	archiving bool
	// leaping: the entries of leap are under way.
	leaping bool
	// archivedEnd is the ledger's, as of the last burst of entries.
	archivedEnd api.Offset
	// turn reserves the next conditional append for a writer that keeps losing.
	turn appendTurn
}

func newPartitionMachine(g *group, state *partition.State) *partitionMachine {
	m := &partitionMachine{group: g, state: state, readers: g.host.reader.Partition(partitionLog{g})}
	m.cleaning = g.host.cleaner.Partition(g.id, cleanerLog{m})
	return m
}

// Apply implements replica.Machine.
func (m *partitionMachine) Apply(index api.Index, data []byte, sum uint32) int32 {
	stable := m.state.Stable()
	start, end := m.state.LogStart(), m.state.End()
	out := m.state.ApplySummed(index, data, sum)
	m.assertEndAdvanced(index, data, end, out.Count)
	m.assertAppendedAtEnd(index, end, &out)
	m.assertStartInRange(index, start)

	m.noteAge()
	if out.Count > 0 {
		m.readers.Appended(len(data))
	}
	releasesRecords := stable < end && m.state.Stable() > stable
	if releasesRecords {
		m.readers.Released()
	}
	if r := m.group.replica; r != nil {
		r.DropBefore(m.state.CleanPoint())
	}
	if m.shares != nil {
		m.shares.Look()
	}

	m.group.finish(out.Tag, func() *api.Response { return partitionResponse(out) })
	return out.Count
}

// Restore implements replica.Machine.
func (m *partitionMachine) Restore(data []byte) error {
	if err := m.state.Restore(data); err != nil {
		return err
	}
	m.noteAge()
	return nil
}

// Save implements replica.Machine.
func (m *partitionMachine) Save() []byte { return m.state.Save() }

// SegmentBytes implements replica.Machine.
func (m *partitionMachine) SegmentBytes() uint64 { return m.state.Settings().SegmentBytes }

// LogStart implements replica.Machine.
func (m *partitionMachine) LogStart() api.Offset { return m.state.LogStart() }

func (m *partitionMachine) logEnd() api.Offset { return m.state.End() }
func (m *partitionMachine) level() api.Level   { return m.state.Level() }
func (m *partitionMachine) lead()              {}

func (m *partitionMachine) serves() bool { return m.group.replica != nil && m.group.replica.Serves() }

// age returns the time since the log began, which retention uses as its clock. A leader derives it
// from its uptime. Other replicas know only the latest age written in the log.
func (m *partitionMachine) age() api.Milliseconds {
	if !m.serves() {
		return m.state.Age()
	}
	return m.group.host.clock.uptime() + m.ageOffset
}

// noteAge sets ageOffset from the latest age written in the log, so that a follower counts on from
// that age if it is elected. On a leader it does nothing.
func (m *partitionMachine) noteAge() {
	if !m.serves() {
		m.ageOffset = m.state.Age() - m.group.host.clock.uptime()
	}
}

func (m *partitionMachine) tick(r *reconciler) {
	r.proposeRetention(m.group)
	m.cleaning.Look()
}

func (m *partitionMachine) applied() {
	m.readers.Look()

	g := m.group
	end := m.state.Ledger().ArchivedEnd()
	if end != m.archivedEnd && g.replica != nil {
		// Many aborts are many small entries, which take much memory and are slow to replay.
		m.archivedEnd = end
		g.replica.Checkpoint()
		g.host.journal.KeepShort()
	}
}

func (m *partitionMachine) stepDown() {
	if m.shares != nil {
		m.shares.Close()
		m.shares = nil
	}
	m.cleaning.StepDown()
	m.endReaders()
}

func (m *partitionMachine) endReaders() {
	m.readers.End(func() *api.Error { return m.group.host.directory.notLeaderError(m.group.id) })
}

func (m *partitionMachine) backlog(note func(string, int)) {
	note("waiting fetches", m.readers.Waiting())
}

func (m *partitionMachine) openTransaction(id api.ProducerID, epoch api.Epoch) uint64 {
	return m.state.OpenTransaction(id, epoch)
}

func (m *partitionMachine) unsettled() (markers []*api.WriteMarkerRequest) {
	m.state.Ledger().VisitOpen(func(id api.ProducerID, epoch api.Epoch, number uint64) {
		markers = append(markers, &api.WriteMarkerRequest{
			ProducerId: int64(id),
			Epoch:      int32(epoch),
			Number:     number,
		})
	})
	return markers
}

func (m *partitionMachine) writeMarker(q *api.WriteMarkerRequest, done func(*api.Response)) {
	needsRoll := m.hasManyAborts() || (!q.GetCommit() && m.markerPinsRecords())
	if needsRoll {
		m.archiveAborted()
	}

	marker := batch.Marker{
		Producer:        api.ProducerID(q.GetProducerId()),
		Epoch:           api.Epoch(q.GetEpoch()),
		Commit:          q.GetCommit(),
		CoordinatorTerm: api.Term(q.GetCoordinatorTerm()),
	}
	m.group.propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
		age := m.age()
		write := partition.Write{Number: q.GetNumber(), Batch: batch.EncodeMarker(marker, now)}
		return partition.EncodeTransactional(tag, now, age, write), nil
	}, done)
}

// hasManyAborts reports whether the aborted transactions in memory call for a roll; see partition.Ledger.
func (m *partitionMachine) hasManyAborts() bool {
	// A roll saves all producers, so it also waits for one abort for every four of them.
	return len(m.state.Ledger().Aborted()) >= max(m.group.host.limits.RecentAborts, m.state.KnownProducers()/4)
}

// An abort marker may keep 1/pinnedShare of a segment on the disk.
const pinnedShare = 64

// markerPinsRecords reports whether an abort marker should begin a new segment. Compaction leaves a
// marker at the end of the log, and with it the aborted records in its file.
func (m *partitionMachine) markerPinsRecords() bool {
	s := m.state
	mayPin := s.Settings().Compaction.On && s.Level() >= api.FlowLevel && s.Stable() < s.End()
	return mayPin && m.group.replica.Store().Full(m.SegmentBytes()/pinnedShare)
}

// archiveAborted rolls the segment, which moves the aborted transactions to the disk.
func (m *partitionMachine) archiveAborted() {
	if m.archiving {
		return
	}
	m.archiving = true
	m.group.propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
		return partition.EncodeRoll(tag, now), nil
	}, func(*api.Response) { m.archiving = false })
}

// leap takes a recovered log to its floor, if that is still to do. A batch may follow at once.
func (m *partitionMachine) leap() {
	if m.leaping || !m.state.MustLeap() {
		return
	}
	m.leaping = true
	m.group.traceMark("offsets leap")
	ranges := m.state.LeapToFloor()
	for i, r := range ranges {
		m.group.propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
			return partition.EncodeLeap(tag, now, m.age(), r), nil
		}, func(*api.Response) { m.leaping = m.leaping && i < len(ranges)-1 })
	}
}

// resumes reports whether a batch is appended at whatever sequence it has.
//
// A batch whose sequence does not follow from the partition's state has one of two causes. Either the
// partition has forgotten the earlier batches, and the producer must go on. Or the producer has yet to
// repeat them, and the batch must not overtake them. The batch's api.Precedence tells the two apart, or
// else the sequence at which the producer was forgotten.
func (m *partitionMachine) resumes(info batch.Info, precedence api.Precedence) bool {
	if precedence == api.Precedence_UNSTATED || info.Sequence == 0 {
		return false
	}
	if !m.mayHaveForgotten(info.Producer) || !m.serves() {
		return false
	}

	// To be first on its connection is not enough, because an earlier batch may have gone to another node.
	return precedence == api.Precedence_REPEATED || m.state.FollowsForgotten(info)
}

// mayHaveForgotten reports whether the log may lack batches that were acknowledged to a producer, at a
// level at which the producer can resume.
func (m *partitionMachine) mayHaveForgotten(id api.ProducerID) bool {
	if m.level() < api.IntegrityLevel {
		return false
	}
	cluster := m.group.host.meta.state
	p := cluster.PartitionOf(m.group.id)
	recovered := p != nil && p.Recovery.Term != 0
	return !m.state.Knows(id) || id <= cluster.RetiredProducers() || recovered
}

// askingToRepeat makes a sequence error retriable if the repeated batch would be appended.
func (m *partitionMachine) askingToRepeat(id api.ProducerID, answer func(*api.Response)) func(*api.Response) {
	return func(r *api.Response) {
		code := r.GetError().GetCode()
		sequenceError := code == api.Code_UNKNOWN_PRODUCER || code == api.Code_OUT_OF_ORDER_SEQUENCE
		if sequenceError && m.mayHaveForgotten(id) {
			r.Error = api.Errorf(api.Code_NOT_READY, "the partition lacks the previous batch of producer %d; "+
				"repeat the unacknowledged batches, from the oldest on", id)
		}
		answer(r)
	}
}

// dispatching returns what serves the share groups of a partition that this node leads.
func (m *partitionMachine) dispatching() *dispatch.Partition {
	if m.shares == nil || m.shares.Closed() {
		m.shares = m.group.host.dispatcher.Open(shareLog{m.group}, m.readers)
	}
	return m.shares
}

// resumeLetters makes a leader write the dead letters that wait, even if no member of their group ever asks it.
func (m *partitionMachine) resumeLetters() {
	waiting := len(m.state.Shares().Outboxes()) > 0
	if waiting && m.serves() && !m.group.host.slowDisk.frozen[m.group.id] {
		m.dispatching()
	}
}

// assertEndAdvanced checks that an entry has moved the end of the log by the count that its frame gets.
// Producers learn their offsets from the state, and consumers from the frames.
func (m *partitionMachine) assertEndAdvanced(index api.Index, data []byte, before api.Offset, count int32) {
	offsets := api.Offset(count)
	if count > 0 && partition.Leaps(data) {
		offsets *= segment.LeapOffsets
	}
	if end := m.state.End(); end != before+offsets {
		invariant.Broken("entry %d of group %d moves the log end from %d to %d, but its frame takes %d offsets",
			index, m.group.id, before, end, offsets)
	}
}

// assertAppendedAtEnd checks the offset with which new records are acknowledged.
func (m *partitionMachine) assertAppendedAtEnd(index api.Index, end api.Offset, out *partition.Outcome) {
	if out.Count > 0 && out.Base != end {
		invariant.Broken("entry %d of group %d is acknowledged at offset %d, but was appended at %d",
			index, m.group.id, out.Base, end)
	}
}

// assertStartInRange checks the log start after an entry, before the segments below it are deleted.
func (m *partitionMachine) assertStartInRange(index api.Index, before api.Offset) {
	start, end := m.state.LogStart(), m.state.End()
	if start < before {
		invariant.Broken("entry %d of group %d moves the log start back from %d to %d",
			index, m.group.id, before, start)
	}
	if start > end {
		invariant.Broken("entry %d of group %d moves the log start to %d, beyond the end at %d",
			index, m.group.id, start, end)
	}
}

// directLevel is the cluster level from which entries may be written directly. Below it, a node may
// still go back to a release that cannot read them.
const directLevel api.Level = 2

// onlyAppends implements replica.Config.OnlyAppends.
func (g *group) onlyAppends(data []byte) bool {
	return partition.OnlyAppends(data) && g.hasRecords() && g.machine.level() >= directLevel
}

// writesHeaders implements replica.Config.WritesHeaders. An earlier release would take such entries for applied.
func (g *group) writesHeaders() bool {
	return g.hasRecords() && g.machine.level() >= api.ProductionLevel
}

// offsets implements replica.Config.Offsets.
func (g *group) offsets(data []byte) int32 {
	b, ok := partition.Batch(data)
	if !ok {
		return 0
	}
	info, _ := batch.ParseHeader(b) // the state machine refuses a malformed batch, and gives it no offsets
	return info.Count
}

// oldestPiece implements replica.Config.OldestEntry.
func (g *group) oldestPiece() api.Index {
	if !g.hasRecords() {
		return 0
	}
	return g.partition().state.OldestPiece()
}

// sum implements replica.Config.Sum.
func (g *group) sum(data []byte) uint32 {
	if b, ok := partition.Batch(data); ok && g.hasRecords() {
		// The batch's own CRC has just been checked. A sum that is derived from that CRC covers the records
		// all the way from their producer to the disks of all replicas.
		return batch.DeriveSum(data, len(data)-len(b))
	}
	return batch.Sum(data)
}

// rolls implements replica.Config.Rolls.
func (g *group) rolls(data []byte) bool { return g.hasRecords() && g.partition().state.Rolls(data) }

// leaps implements replica.Config.Leaps.
func (g *group) leaps(data []byte) bool { return g.hasRecords() && partition.Leaps(data) }

// summarizes implements replica.Config.Summarizes. Meta and the shards are few, so they are replayed.
func (g *group) summarizes() bool { return g.hasRecords() && g.machine.level() >= api.FlowLevel }

// seemsDecided reports whether a batch will be answered without an entry, to judge by its unchecked header.
func (g *group) seemsDecided(data []byte) bool {
	info, err := batch.ParseHeader(data)
	if err != nil || !g.replica.Serves() {
		return false
	}
	_, certain := g.partition().state.Past(info)
	return certain
}

// proposeBatch proposes the batch of a request.
func (g *group) proposeBatch(
	q *api.ProduceRequest, info batch.Info, write partition.Write, answer func(*api.Response),
) {
	m := g.partition()
	m.leap()
	if q.GetPrecedence() != api.Precedence_UNSTATED {
		answer = m.askingToRepeat(info.Producer, answer)
	}

	encode := func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
		if m.resumes(info, q.GetPrecedence()) {
			g.traceMark("forgotten producer resumed")
			return partition.EncodeResumed(tag, now, m.age(), write), nil
		}
		return partition.EncodeTransactional(tag, now, m.age(), write), nil
	}
	g.propose(encode, answer)
}

// refuseUnlessStored answers a batch that conform has refused.
func (g *group) refuseUnlessStored(info batch.Info, e *api.Error, answer func(*api.Response)) {
	if info.Producer == 0 || e.Code.Retriable() {
		answer(&api.Response{Error: e})
		return
	}

	// An earlier attempt may have passed, when the clock or the configs were different, and may not be
	// applied yet. So the final refusal of an idempotent batch waits for an entry without records, which
	// is applied after all earlier entries.
	m := g.partition()
	g.propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
		return partition.EncodeAge(tag, now, m.age()), nil
	}, func(r *api.Response) {
		out, certain := m.state.Past(info)
		switch {
		case r.Error != nil:
			answer(r)
		case certain:
			answer(partitionResponse(out))
		default:
			answer(&api.Response{Error: e})
		}
	})
}

// followsInSync reports whether the replica follows the newest known leader, which has not called it behind.
func (g *group) followsInSync() bool {
	if g.replica == nil || !g.replica.Follows() {
		return false
	}
	hint := g.host.directory.hints[g.id]
	followsNewest := api.Term(hint.GetTerm()) <= g.replica.Role().Term
	return followsNewest && !slices.Contains(hint.GetBehind(), uint64(g.replica.ID()))
}

// dismissReaders ends the reads that wait at a partition's follower.
func (g *group) dismissReaders() {
	if g.hasRecords() && g.replica != nil && !g.replica.Leads() {
		g.replica.FailReads()
		g.partition().endReaders()
	}
}

// accepts reports whether the replica leads, and would answer a fetch at a position without an error.
func (g *group) accepts(at *api.AwaitRecordsRequest_Position) bool {
	state := g.partition().state
	sameTerm := at.LeaderTerm == nil || api.Term(at.GetLeaderTerm()) == g.replica.Role().Term
	inLog := int64(state.LogStart()) <= at.GetOffset() && at.GetOffset() <= int64(state.Reach())
	return g.replica.Serves() && sameTerm && inLog
}

// listedReplicas returns replicas that Kafka's clients are sure to know, because Java's fetches from no
// other. Their metadata leaves out one follower of a partition with a spare: the last one that is well.
func (g *group) listedReplicas(p *meta.Partition) []meta.Replica {
	if !p.HasSpare() {
		return p.Replicas
	}
	for i, r := range slices.Backward(p.Replicas) {
		if !r.Removing && g.takesReaders(r) {
			return p.Replicas[:i]
		}
	}
	return nil
}

// takesReaders reports whether a follower of this leader is alive and in sync.
func (g *group) takesReaders(r meta.Replica) bool {
	h := g.host
	heard := h.clock.ticks-h.directory.sightings[r.Node].tick < referralTicks
	// Clients may lack the address of a node that meta's leader lists as down.
	alive := heard && !slices.Contains(h.outbox.roster.down, uint64(r.Node))
	if !alive || r.Adding {
		return false
	}
	return g.replica.InSync(r.ID) && !h.directory.isBehind(g.id, r, h.identity.Node)
}

func (g *group) describeShares(q *api.DescribeSharesRequest, answer responder) {
	g.confirm(func(e *api.Error) {
		if e != nil {
			answer.refuse(e)
			return
		}
		answer(api.NewResponse(&api.DescribeSharesResponse{
			Shares:     g.partition().state.DescribeShares(q.GetGroup(), q.GetWithRanges()),
			LeaderTerm: uint64(g.replica.Role().Term),
		}))
	})
}

// compactionStatus returns nil unless the group is a partition that is compacted, or has cleaned
// records.
func (g *group) compactionStatus() *api.CompactionStatus {
	if !g.hasRecords() {
		return nil
	}
	state := g.partition().state
	if !state.Compacted() {
		return nil
	}

	status := &api.CompactionStatus{CleanOffset: int64(state.CleanPoint()), Stalled: g.partition().cleaning.Stalled()}
	status.CleanBytes, status.DirtyBytes = state.Sizes()
	if pass, begun := state.Pass(); begun {
		status.PassOffset = int64(pass.Cursor)
		status.PassEnd = int64(pass.End)
	}
	return status
}
