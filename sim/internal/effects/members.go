package effects

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
)

type memberInfo = consumergroup.MemberInfo

// member is what earlier entries have shown of a member.
type member struct {
	// since has the epochs of the entry that gave it each of its partitions.
	since map[consumergroup.Partition]epochRange
	// sequence is that of its last commit.
	sequence uint64
	// joined and synced say what a classic member has sent in its present generation.
	joined, synced bool
	// ended has the last epoch of a guest in each of its generations.
	ended map[int32]consumergroup.Epoch
}

// epochRange has the epochs that one entry may take a member through. Its client hears only of the last.
type epochRange struct{ first, last consumergroup.Epoch }

func (s *Shard) member(id consumergroup.MemberID) *member {
	if s.members[id] == nil {
		s.members[id] = &member{ended: map[int32]consumergroup.Epoch{}}
	}
	return s.members[id]
}

// find returns a member as it was before the entry, or nil.
func (s *shardStep) find(is func(memberInfo) bool) *memberInfo { return first(s.was.Members, is) }

func first(members []memberInfo, is func(memberInfo) bool) *memberInfo {
	if i := slices.IndexFunc(members, is); i >= 0 {
		return &members[i]
	}
	return nil
}

func withID(id consumergroup.MemberID) func(memberInfo) bool {
	return func(m memberInfo) bool { return m.ID == id }
}

func withInstance(name string) func(memberInfo) bool {
	return func(m memberInfo) bool { return name != "" && m.Instance == name }
}

func calling(who *api.KafkaMember) func(memberInfo) bool {
	return func(m memberInfo) bool {
		return m.Kafka != nil && m.Kafka.Member.Id == who.Id && cmp.Or(who.Instance, m.Instance) == m.Instance
	}
}

// admitCommit judges the sender of an accepted commit. It returns false for a copy of the last one.
func (s *shardStep) admitCommit(c consumergroup.Commit, list []consumergroup.Offset) bool {
	switch m := s.find(withID(c.Member)); {
	case c.Member == 0 && len(s.was.Members) == 0:
	case m == nil:
		s.fail("member %d commits, but is not in the group", c.Member)
	case c.Sequence != 0 && c.Sequence <= s.member(m.ID).sequence:
		return false
	default:
		s.member(m.ID).sequence = max(s.member(m.ID).sequence, c.Sequence)
		s.needOwner(m, c.Epoch, list)
	}
	return true
}

func (s *shardStep) admitKafkaCommit(who *api.KafkaMember, list []consumergroup.Offset) {
	switch m, mode := s.find(calling(who)), s.before.Mode(s.group); {
	case who.Generation < 0 && (len(s.was.Members) == 0 || s.kind == kindStage && who.Id+who.Instance == ""):
	case m == nil || m.Kafka.Member.Generation == consumergroup.AwayEpoch:
		s.fail("%q commits, but is not in the group", who.Id)
	case mode.Classic && (who.Generation != m.Kafka.Member.Generation || mode.State == completing && s.kind != kindStage):
		s.fail("%q commits in generation %d, but is in generation %d, and the group in state %s", who.Id, who.Generation, m.Kafka.Member.Generation, mode.State)
	case who.Generation != m.Kafka.Member.Generation && isGuest(*m):
		s.needOwner(m, s.member(m.ID).ended[who.Generation], list)
	case who.Generation != m.Kafka.Member.Generation:
		s.needOwner(m, epochOf(m, who), list)
	}
}

// epochOf returns the epoch that a client of KIP-848 means.
func epochOf(m *memberInfo, who *api.KafkaMember) consumergroup.Epoch {
	return m.Epoch - consumergroup.Epoch(m.Epoch.Kafka()-who.Generation)
}

func (s *shardStep) needOwner(m *memberInfo, epoch consumergroup.Epoch, list []consumergroup.Offset) {
	for _, o := range list {
		if since, owns := s.member(m.ID).since[o.Partition]; !owns || epoch < since.first || epoch > m.Epoch {
			s.fail("member %d commits %+v, which it has not owned since epoch %d", m.ID, o.Partition, epoch)
		}
	}
}

// changeMembers notes whom a command removes, and which partitions it gives up.
func (s *shardStep) changeMembers(r fields) {
	switch s.kind {
	case kindJoin:
		_, _ = r.member(), r.Bytes()
		s.mayReplace(r.String())
	case kindSync:
		if m, _ := s.find(withID(r.member())), r.Uvarint(); m != nil {
			s.released = without(m.Gives, without(m.Gives, listOf(r, r.partition)...)...)
		}
	case kindLeave, kindExpire:
		if m := s.find(withID(r.member())); m != nil && (s.kind == kindLeave || m.Beats == r.Uvarint()) {
			s.remove(m)
		}
	case kindRemoveMembers:
		if s.after.IsShare(s.group) {
			break // it must refuse each member
		}
		for _, who := range listOf(r, r.sender) {
			if s.remove(s.find(calling(who))); who.Id == "" {
				s.remove(s.find(withInstance(who.Instance)))
			}
		}
	case kindHeartbeat, kindShareBeat, kindCappedJoin:
		s.heartbeat(r.sender(), r)
	case kindClassicJoin:
		s.classicJoin(r.sender(), api.ClassicJoinRequest_Admission(r.Byte()))
	case kindClassicSync:
		s.classicSync(r.sender(), r)
	case kindTimeout:
		s.timeout(consumergroup.Generation(r.Uvarint()), r.Bool())
	}
}

func (s *shardStep) remove(m *memberInfo) {
	if m != nil {
		s.leavers = append(s.leavers, m.ID)
	}
}

// mayReplace lets a join take a static member's place, with its partitions.
func (s *shardStep) mayReplace(instance string) {
	old, next := s.find(withInstance(instance)), first(s.is.Members, withInstance(instance))
	if old == nil || next == nil || old.ID == next.ID {
		return
	}
	if s.remove(old); !slices.Equal(old.Keeps, next.Keeps) && !s.converts() {
		s.fail("instance %q had %+v, and has %+v after its restart", instance, old.Keeps, next.Keeps)
	}
	if s.kind == kindHeartbeat && !s.converts() && !isGuest(*old) && old.Kafka.GetMember().GetGeneration() != consumergroup.AwayEpoch {
		s.fail("instance %q is replaced although it has not left", instance)
	}
}

func (s *shardStep) heartbeat(who *api.KafkaMember, r fields) {
	switch m := s.find(calling(who)); {
	case m == nil && who.Generation == consumergroup.JoinEpoch:
		s.mayReplace(who.Instance)
	case m == nil:
		s.fail("a heartbeat of %q is accepted, which is no member", who.Id)
	case who.Generation == consumergroup.AwayEpoch && m.Instance != "":
		s.released = m.Gives
	case who.Generation < 0:
		s.remove(m)
	default:
		owned, told := r.owned()
		s.released = slices.DeleteFunc(without(m.Gives, owned...), func(p consumergroup.Partition) bool {
			return !told && s.member(m.ID).since[p].last <= epochOf(m, who)
		})
	}
}

func (s *shardStep) checkMembers() {
	for _, old := range s.was.Members {
		switch now, leaves := first(s.is.Members, withID(old.ID)), slices.Contains(s.leavers, old.ID); {
		case now == nil && !leaves:
			s.fail("member %d is removed without a cause", old.ID)
		case now != nil && leaves:
			s.fail("member %d stays, although the command removes it", old.ID)
		case s.after.IsShare(s.group): // partitions move without being given up
		case now != nil && s.converts():
			s.checkConverted(&old, now)
		case now != nil:
			s.checkSuccession(&old, now)
		}
	}
	switch {
	case s.after.IsShare(s.group):
		s.checkSharers()
	case s.after.Mode(s.group).GetClassic():
		s.checkBarrier()
	default:
		s.checkOwners()
		s.checkAssignor()
		s.checkGuests()
	}
}

func (s *shardStep) checkSuccession(old, now *memberInfo) {
	had, has := slices.Concat(old.Keeps, old.Gives), slices.Concat(now.Keeps, now.Gives)
	for _, p := range without(had, has...) {
		if s.updatesTopics() {
			s.witness.TopicGone(p.Topic)
		} else if !slices.Contains(s.released, p) {
			s.fail("member %d loses %+v without having given it up", old.ID, p)
		}
	}
	if now.Epoch < old.Epoch || now.Epoch == old.Epoch && (len(has) != len(had) || len(without(now.Keeps, old.Keeps...)) > 0) {
		s.fail("member %d goes from %+v in epoch %d to %+v in epoch %d", old.ID, old.Keeps, old.Epoch, now.Keeps, now.Epoch)
	}
}

// checkOwners checks that no partition has two owners. Unless an assignment is due, a member keeps only
// what it subscribes to, and each partition with a subscriber has an owner.
func (s *shardStep) checkOwners() {
	var newest consumergroup.Epoch
	for _, m := range s.was.Members {
		newest = max(newest, m.Epoch)
	}
	owners := make(map[consumergroup.Partition]*memberInfo)
	for _, m := range s.is.Members {
		known, since := s.member(m.ID), make(map[consumergroup.Partition]epochRange)
		for _, p := range slices.Concat(m.Keeps, m.Gives) {
			if owners[p] != nil {
				s.fail("members %d and %d both own %+v", owners[p].ID, m.ID, p)
			}
			owners[p], since[p] = &m, cmp.Or(known.since[p], epochRange{min(newest+1, m.Epoch), m.Epoch})
		}
		known.since = since
	}
	if s.after.Due(s.group) {
		return
	}
	for _, t := range s.after.Known(s.group).Topics {
		wants := func(m memberInfo) bool { return slices.Contains(m.Topics, t.Name) }
		for number := range api.Partition(t.Partitions) {
			p := consumergroup.Partition{Topic: t.ID, Number: number}
			if m := owners[p]; m == nil && first(s.is.Members, wants) != nil || m != nil && !wants(*m) && slices.Contains(m.Keeps, p) {
				s.fail("no subscriber has %s/%d, and no assignment is due", t.Name, number)
			}
		}
	}
}
