package effects

import (
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/logclock"
	"github.com/reprise-mq/reprise/broker/transaction"
	"github.com/reprise-mq/reprise/sim/statediff"
)

// OffsetRetention is how long a group without members keeps its offsets by default.
const OffsetRetention api.Milliseconds = 7 * 24 * 60 * 60_000

// Witness is told what a shard's entry takes for granted, and only other logs or the wire can confirm.
type Witness interface {
	// TopicGone: a group has dropped offsets or partitions of the topic.
	TopicGone(api.TopicID)
	// Completed: the coordinator will send no more markers of the transaction.
	Completed(transaction.Status)
	// Interrupted: the transaction is aborted without its producer, and before its timeout.
	Interrupted(transaction.Status)
	// Truncated: the shard has done its part in the recovery of a partition.
	Truncated(api.GroupID)
}

// Shard judges the entries of a shard.
type Shard struct {
	witness Witness
	clock   logclock.Clock
	// retention is that of the settings with the highest version so far.
	retention api.Milliseconds
	version   uint64
	// used is when each group last had a member, or got an offset.
	used map[string]api.Milliseconds
	// staged has the offsets of open transactions, oldest first. ended has each producer's last marker.
	staged  []stagedOffset
	ended   map[api.ProducerID]uint64
	members map[consumergroup.MemberID]*member
	// lastEnds has each transactional id's last accepted end that has closed an epoch.
	lastEnds map[string]ending
	// rehearsed has the kinds of entries that rehearseExpiry has judged, and rehearsedIDs the actions of rehearseIdleID.
	rehearsed, rehearsedIDs [256]bool
}

type stagedOffset struct {
	consumergroup.Offset
	group    string
	producer api.ProducerID
	number   uint64
}

// offsets are those of all groups.
type offsets map[offsetKey]consumergroup.Offset

type offsetKey struct {
	group string
	consumergroup.Partition
}

// shardStep is one entry. want begins as the offsets before it.
type shardStep struct {
	*Shard
	verdict
	before, after *consumergroup.State
	kind          byte
	group         string
	// was and is have the members of the command's group.
	was, is consumergroup.Description
	want    offsets
	// renewed is a group that the entry has given an offset, or "".
	renewed string
	// leavers must be gone after the command, and no others. It may free the partitions in released.
	leavers  []consumergroup.MemberID
	released []consumergroup.Partition
}

// NewShard returns the judge of a log that begins without members and transactions.
func NewShard(w Witness) *Shard {
	return &Shard{
		witness: w, retention: OffsetRetention, used: map[string]api.Milliseconds{}, ended: map[api.ProducerID]uint64{},
		members: map[consumergroup.MemberID]*member{}, lastEnds: map[string]ending{},
	}
}

// Check judges an entry by the states around it, and by its outcome.
func (m *Shard) Check(before, after *consumergroup.State, data []byte, out *consumergroup.Outcome) error {
	r := fields{codec.NewReader(data)}
	head, ok := command.Read(r.Reader)
	if !ok {
		return nil
	}
	m.clock.Advance(head.Now)
	s := &shardStep{Shard: m, before: before, after: after, kind: head.Kind, group: r.String(), want: offsetsOf(before)}
	s.was, _ = before.Describe(s.group)
	s.is, _ = after.Describe(s.group)
	got := offsetsOf(after)
	s.expire(got)
	if s.kind == kindTransaction {
		s.checkTransaction(transaction.ReadCommand(r.Reader), out)
	} else if out.Code == api.Code_OK {
		s.changeOffsets(r)
		s.changeMembers(r)
	}
	if !maps.Equal(got, s.want) {
		s.expect("the committed offsets", statediff.Compare(got, s.want))
	}
	s.checkStaged()
	s.checkMembers()
	s.checkChanges()
	s.rehearseExpiry(head.Now)
	if s.err != nil && s.group != "" {
		return fmt.Errorf("in consumer group %q, %w", s.group, s.err)
	}
	return s.err
}

func offsetsOf(s *consumergroup.State) offsets {
	all := make(offsets)
	for _, g := range s.Groups() {
		for _, o := range s.Offsets(g.Name) {
			all[offsetKey{g.Name, o.Partition}] = o
		}
	}
	return all
}

// expire allows for the offsets that may go unasked: those of idle groups, and of deleted topics.
func (s *shardStep) expire(got offsets) {
	for _, g := range s.before.Groups() {
		if g.Members > 0 {
			s.used[g.Name] = s.clock.Elapsed()
		}
		idle := s.clock.Elapsed()-s.used[g.Name] >= s.retention
		if !idle && !s.updatesTopics() {
			continue
		}
		for _, o := range s.before.Offsets(g.Name) {
			key := offsetKey{g.Name, o.Partition}
			if _, kept := got[key]; kept {
				continue
			}
			if delete(s.want, key); !idle {
				s.witness.TopicGone(key.Topic)
			}
		}
	}
}

func (s *shardStep) updatesTopics() bool { return s.kind == kindTopics || s.kind == kindCatalogue }

func (s *shardStep) changeOffsets(r fields) {
	switch s.kind {
	case kindCommit:
		if c, list := r.committer(), r.offsets(); s.admitCommit(c, list) {
			s.set(s.group, list...)
		}
	case kindKafkaCommit:
		who, list := r.sender(), r.offsetsWithEpochs()
		s.admitKafkaCommit(who, list)
		s.set(s.group, list...)
	case kindStage:
		s.stage(r)
	case kindMarker:
		s.settle(api.ProducerID(r.Uvarint()), r.Uvarint(), r.Bool())
	case kindSettings:
		if version, retention := r.Uvarint(), api.Milliseconds(r.Uvarint()); version > s.version {
			s.version, s.retention = version, retention
		}
	case kindTruncation:
		participant := api.GroupID(r.Uvarint())
		s.checkAborts(func(t transaction.Status) bool { return slices.Contains(t.Participants, participant) })
		s.truncate(r.partition(), api.Offset(r.Uvarint()))
		s.witness.Truncated(participant)
	case kindReopen:
		repeated := s.before.HasReopened(r.Uvarint())
		s.checkAborts(func(transaction.Status) bool { return !repeated })
	case kindReset:
		s.reset(r)
	case kindDelete:
		s.needIdle()
		for _, o := range s.was.Offsets {
			delete(s.want, offsetKey{s.group, o.Partition})
		}
	case kindResetShares, kindDeleteShares:
		s.needIdle()
	case kindDeleteOffsets:
		for range r.Count(1) {
			p, topic := r.partition(), r.String()
			if s.find(func(m memberInfo) bool { return slices.Contains(m.Topics, topic) }) == nil {
				delete(s.want, offsetKey{s.group, p})
			}
		}
	}
}

func (s *shardStep) set(group string, list ...consumergroup.Offset) {
	for _, o := range list {
		s.want[offsetKey{group, o.Partition}], s.used[group], s.renewed = o, s.clock.Elapsed(), group
	}
}

func (s *shardStep) reset(r fields) {
	s.needIdle()
	list := listOf(r, func() consumergroup.Offset {
		return consumergroup.Offset{Partition: r.partition(), Offset: api.Offset(r.Uvarint()) - 1}
	})
	s.set(s.group, list...)
	for _, o := range list {
		if o.Offset < 0 {
			delete(s.want, offsetKey{s.group, o.Partition})
		}
	}
}

// truncate lowers all offsets in a recovered partition to its end.
func (s *shardStep) truncate(p consumergroup.Partition, end api.Offset) {
	clamp := func(o consumergroup.Offset) consumergroup.Offset {
		if o.Partition == p && o.Offset > end {
			o.Offset, o.LeaderEpoch = end, 0
		}
		return o
	}
	for _, g := range s.before.Groups() {
		if o, has := s.want[offsetKey{g.Name, p}]; has {
			s.want[offsetKey{g.Name, p}] = clamp(o)
		}
	}
	for i, o := range s.staged {
		s.staged[i].Offset = clamp(o.Offset)
	}
}

func (s *shardStep) needIdle() {
	if len(s.was.Members) > 0 || slices.ContainsFunc(s.staged, func(o stagedOffset) bool { return o.group == s.group }) {
		s.fail("an operator changes the offsets, although there are members or staged offsets")
	}
}

func (s *shardStep) stage(r fields) {
	producer, number, list := transaction.ReadProducer(r.Reader).ID, r.Uvarint(), r.offsetsWithEpochs()
	if number <= s.ended[producer] {
		s.fail("transaction %d of producer %d stages offsets after its marker", number, producer)
	}
	if r.Bool() {
		s.admitKafkaCommit(r.sender(), list)
	} else if !s.admitCommit(r.committer(), list) {
		return
	}
	for _, o := range list {
		s.staged = append(s.staged, stagedOffset{o, s.group, producer, number})
	}
}

func (s *shardStep) settle(producer api.ProducerID, number uint64, commit bool) {
	s.ended[producer] = max(s.ended[producer], number)
	ends := func(o stagedOffset) bool { return o.producer == producer && o.number == number }
	for _, o := range s.staged {
		if commit && ends(o) {
			s.set(o.group, o.Offset)
		}
	}
	s.staged = slices.DeleteFunc(s.staged, ends)
}

// checkStaged checks in which partitions a reader of stable offsets has to wait.
func (s *shardStep) checkStaged() {
	got, want := make(map[offsetKey]bool), make(map[offsetKey]bool)
	for _, o := range s.staged {
		want[offsetKey{o.group, o.Partition}] = true
	}
	for _, g := range s.after.Groups() {
		partitions, _ := s.after.Staged(g.Name, nil)
		for _, p := range partitions {
			got[offsetKey{g.Name, p}] = true
		}
	}
	if !maps.Equal(got, want) {
		s.expect("the staged offsets", statediff.Compare(got, want))
	}
}
