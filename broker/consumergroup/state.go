package consumergroup

import (
	"cmp"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/logclock"
	"github.com/reprise-mq/reprise/broker/transaction"
)

// Bounds of a coordinator. Commands that exceed them are refused.
const (
	// MaxName is the maximum length of a group's name, and of a static member's instance name.
	MaxName = 249
	// MaxGroups limits the groups of a coordinator.
	// MaxMembers limits the members of a group.
	// MaxTopics limits the topics that all members of a group together subscribe to.
	// MaxPartitions limits the total number of partitions of these topics.
	MaxGroups, MaxMembers, MaxTopics, MaxPartitions = 10_000, 1000, 100_000, 100_000
	// MaxOffsets limits the committed offsets of a group.
	// MaxMetadata limits the bytes of metadata of one offset.
	// MaxToken limits the bytes of a join's idempotency token.
	MaxOffsets, MaxMetadata, MaxToken = 100_000, 4096, 64
	// MinSession and MaxSession limit the session timeout of our own client. See bounds for other timeouts.
	MinSession, MaxSession api.Milliseconds = 1_000, 30 * 60_000
	// Retention is how long the offsets of a group without members are kept, unless Settings say otherwise.
	Retention api.Milliseconds = 7 * 24 * 60 * 60_000
	// expireEvery is how often the state looks for groups that have been empty for Retention. Time
	// is measured by the commands' time stamps.
	expireEvery api.Milliseconds = 60_000
	// The log keeps at most keptBytes of commands, and may keep half as much. The state needs no old
	// commands, because every segment begins with the whole state.
	keptBytes = 16 << 20
)

// State is the state of one coordinator.
type State struct {
	// level is the cluster level: the format version of the log's commands and saved states. It
	// never decreases.
	level api.Level
	// segmentBytes is the size at which the log's segments roll.
	segmentBytes uint64
	settings     Settings
	// commands counts the entries that were not empty: each takes an offset of the log.
	commands int64
	// These fields limit the size of the log; see countCommand.
	// start: commands below this offset may be deleted.
	// half: the offset that becomes the next start, once tail reaches keptBytes/2.
	// tail: the bytes of the commands from the offset half on.
	start, half, tail int64
	clock             logclock.Clock
	groups            map[string]*group
	// bytes is the estimated memory of all groups.
	bytes int
	// lastMember is the newest member id given out.
	lastMember MemberID
	epochs     *epochs
	changes    *changes
	// transactions has the transactional ids that this shard coordinates.
	transactions *transaction.State
	// staging and fences are the shard's state as a participant. A fence is the highest number of a
	// producer's markers. Fences expire by the clock of transactions, which does not jump.
	staging map[api.ProducerID]*staging
	fences  logclock.Table[api.ProducerID, api.TransactionNumber]
}

// New returns a state without groups. level is the cluster level (format version) of its log. The
// log begins a new segment after segmentBytes.
func New(level api.Level, segmentBytes uint64) *State {
	s := &State{level: level, segmentBytes: segmentBytes, groups: make(map[string]*group), epochs: &epochs{}}
	s.changes = &changes{byKey: make(map[key]*Change)}
	s.transactions, s.staging = transaction.New(), make(map[api.ProducerID]*staging)
	s.fences = logclock.NewTable[api.ProducerID, api.TransactionNumber](maxFences)
	s.settings.Retention = Retention
	if level > 0 {
		s.epochs.last = api.FencingEpochs
	}
	return s
}

// Level returns the log's cluster level, which is its format version. Commands that require a
// higher level must not be appended yet.
func (s *State) Level() api.Level { return s.level }

// SegmentBytes is the size at which the log's segments roll.
func (s *State) SegmentBytes() uint64 { return s.segmentBytes }

// End is one past the offset of the last command.
func (s *State) End() api.Offset { return api.Offset(s.commands) }

// LogStart is the offset of the first command that retention must keep, if it keeps the given number of
// commands. It keeps fewer if they exceed keptBytes.
func (s *State) LogStart(commands int) api.Offset {
	return api.Offset(max(s.start, s.commands-int64(commands)))
}

// group is one consumer group. This package always says "raft group" for the other kind.
type group struct {
	kind       groupKind
	classic    classicState
	shares     shareState
	generation Generation
	// due: a new generation has to begin, because members have joined, left or changed their
	// subscription.
	due     bool
	members map[MemberID]*member
	// tokens has the members that have a token, by token.
	tokens map[string]*member
	// catalogue is the index in the meta log at which g.topics was copied from the metadata.
	catalogue api.Index
	// began is the highest raft group id that existed when this consumer group was created, 0 if
	// unknown. Each partition is a raft group, so a partition with a higher id was created later.
	began api.GroupID
	// topics has the existing topics that members subscribe to, ascending by id.
	topics []Topic
	// wants maps a topic's name to the number of members that subscribe to it.
	wants map[string]int
	// targets has the member that is to own each partition, as the last generation has decided.
	targets map[Partition]*member
	// owners maps each owned partition to its current owner. During a rebalance, the targets map
	// may name another member, which waits until the owner has given up the partition.
	owners  map[Partition]owner
	offsets map[Partition]Offset
	// staged has the offsets of open transactions, and stagedOffsets counts them.
	staged        map[api.ProducerID]map[Partition]Offset
	stagedOffsets int
	// emptied is the reading of State.clock when the last member left.
	emptied api.Milliseconds
	// committedBytes is the estimated memory of the group's offsets, staged ones included.
	// otherBytes is the estimated memory of the rest of the group.
	// counted is the group's share of State.bytes: the sum of the two at the last updateSize.
	committedBytes, otherBytes, counted int
	epochs                              *epochs // shared by all groups of the state
	// name and changes are set from api.SettingsLevel on; see track.
	name    string
	changes *changes
}

func newGroup(e *epochs) *group {
	return &group{
		epochs: e, members: map[MemberID]*member{}, wants: map[string]int{}, targets: map[Partition]*member{},
		owners: map[Partition]owner{}, offsets: map[Partition]Offset{}, tokens: map[string]*member{},
		staged: map[api.ProducerID]map[Partition]Offset{}, shares: shareState{used: map[Partition]bool{}},
	}
}

// create returns a group, and creates it if it does not exist.
func (s *State) create(name string) *group {
	if s.groups[name] == nil {
		s.groups[name] = newGroup(s.epochs)
		s.track(name)
	}
	return s.groups[name]
}

type owner struct {
	member MemberID
	since  Epoch // the member's epoch when it became the owner
	// kept is the member's epoch when it was last told to keep the partition. A Sync (the command
	// in which a member gives up partitions) with an older epoch does not free the partition: it
	// responds to a revocation that has since been cancelled.
	kept Epoch
}

type member struct {
	id                 MemberID
	token, instance    string
	session, rebalance api.Milliseconds
	assignor           Assignor
	topics             []string // ascending
	bytes              int      // estimated size, as of the last join
	epoch              Epoch
	owned              map[Partition]bool // this member's partitions; mirrors group.owners
	shared             []Partition        // its partitions in a share group, which has no owners; ascending
	// beats counts the member's join and sync commands, but not its offset commits. A command that
	// expires a silent member carries the count that the leader saw. If beats has grown by the time
	// the command is applied, the member is alive and stays.
	beats uint64
	// sequence is the sequence number of the member's last accepted offset commit, 0 if no commit
	// had one.
	sequence uint64
	// kafka is nil unless the member is a Kafka client, as all members of a classic group are.
	kafka *kafkaMember
}

// Outcome is the result of a command.
type Outcome struct {
	// Tag is the tag of the proposal. It is zero if the entry holds no command.
	Tag command.Tag
	// Count is 1 for a command, which takes an offset of the log, and 0 for an empty entry.
	Count int32
	// Group is the consumer group that the command is about, "" if there is none.
	Group string
	// Code is OK, or the reason why the command was refused. A refused command changes nothing but
	// State.clock, with one exception: a refused update of a group's topic list still removes the
	// deleted topics.
	Code api.Code
	// Message explains the error to the client; "" if Code is OK.
	Message string
	// Member is the answer to a join or a sync.
	Member MemberView
	// Response is the answer to a Kafka client or a transactional producer, if the command has one at once.
	Response *api.Response
	// Topics is set if the command may have changed which topics the group uses: those that it
	// subscribes to, owns partitions of, or has committed offsets in.
	Topics bool
	// Due is set if the group needs a rebalance. The leader starts it by proposing a command with
	// the group's current topic list.
	Due bool
	// Decided is the transaction that the command has committed or aborted, if any.
	Decided *transaction.Status
	// Marker is set for a marker, and Settled has the groups whose staged offsets it has ended.
	Marker  *api.WriteMarkerRequest
	Settled []string
}

// MemberView is a member as its client sees it.
type MemberView struct {
	ID         MemberID
	Generation Generation
	Epoch      Epoch
	// Keeps lists the partitions that the member owns and may go on reading, in ascending order.
	Keeps []Partition
	// Gives are the partitions that the member has to give up. It confirms that with a Sync.
	// Ascending.
	Gives []Partition
	// Added are the partitions in Keeps that were created after the consumer group. Ascending.
	Added []Partition
}

// Apply carries out one entry of the log. Any bytes are allowed: raft's own empty entries change
// nothing, and a malformed command gets the answer INVALID_REQUEST.
func (s *State) Apply(data []byte) Outcome {
	var out Outcome
	if len(data) == 0 {
		return out
	}
	s.countCommand(len(data))
	out.Count = 1
	c, ok := decode(data)
	out.Tag = c.head.Tag
	if ok && c.head.Kind == command.KindLevel {
		s.clock.Advance(c.head.Now)
		s.raise(c.level)
		return out
	}
	if !ok || !c.isValidAt(s.level) {
		out.refuse(api.Code_INVALID_REQUEST, "the entry is no command of this version")
		return out
	}
	out.Group = c.group
	looked := s.clock.Elapsed() / expireEvery
	s.clock.Advance(c.head.Now)
	if s.clock.Elapsed()/expireEvery != looked {
		s.expireGroups()
	}
	if out.refused(s.checkKind(c.group, c.head.Kind)) {
		s.numberChanges()
		return out
	}
	switch c.head.Kind {
	case kindJoin:
		s.join(c.group, &c.join, &out)
	case kindSync:
		s.sync(&c, &out)
	case kindLeave, kindExpire:
		s.leave(&c, &out)
	case kindTopics, kindCatalogue:
		s.updateTopics(&c, &out)
	case kindCommit:
		s.commit(c.group, &c.commit, &out)
	case kindReset:
		s.reset(&c, &out)
	case kindDelete:
		s.remove(c.group, &out)
	default:
		c.apply(s, &out)
	}
	s.updateSize(c.group, c.head.Kind != kindCommit && c.head.Kind != kindKafkaCommit && c.head.Kind != kindStage)
	s.numberChanges()
	return out
}

// countCommand counts a command and its bytes. After every keptBytes/2 bytes it remembers the
// current offset, and moves the log start to the offset that it remembered the time before. So the
// log keeps between half and all of keptBytes.
func (s *State) countCommand(bytes int) {
	s.commands++
	if s.tail += int64(bytes); s.tail >= keptBytes/2 {
		s.start, s.half, s.tail = s.half, s.commands, 0
	}
}

func validName(name string) bool { return name != "" && len(name) <= MaxName }

// expireGroups forgets groups that have had no members for their retention.
func (s *State) expireGroups() {
	//detvet:allow maporder each is looked at by itself
	for name, g := range s.groups {
		unused := len(g.staged) == 0 && len(g.members) == 0 && g.shares.isEmpty()
		if unused && s.clock.Elapsed()-g.emptied >= g.retention(s.settings.Retention) && !s.marksRestore(name, g) {
			s.drop(name)
		}
	}
}

// marksRestore reports whether a group tells backups that a topic is only half restored. That stays true for as
// long as the topic exists, and the topic's deletion takes the group's offset away.
func (s *State) marksRestore(name string, g *group) bool {
	if s.level < api.ProductionLevel || len(g.offsets) != 1 {
		return false
	}
	return name == api.RestoreGroup(sortedOffsets(g.offsets)[0].Partition.Topic)
}

// sortedMembers returns the members, ascending by id.
func (g *group) sortedMembers() []*member {
	list := make([]*member, 0, len(g.members))
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		list = append(list, g.members[id])
	}
	return list
}

func comparePartitions(a, b Partition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Number, b.Number))
}

// View returns a member as its client sees it. It returns false if there is no such member.
func (s *State) View(name string, id MemberID) (MemberView, bool) {
	g := s.groups[name]
	if g == nil || g.members[id] == nil {
		return MemberView{}, false
	}
	return g.view(g.members[id]), true
}

func (g *group) view(m *member) MemberView {
	v := MemberView{ID: m.id, Generation: g.generation, Epoch: m.epoch, Keeps: slices.Clone(m.shared)}
	for _, p := range m.partitions() {
		switch {
		case g.targets[p] != m:
			v.Gives = append(v.Gives, p)
			continue
		case g.isAdded(p):
			v.Added = append(v.Added, p)
		}
		v.Keeps = append(v.Keeps, p)
	}
	return v
}

// isAdded reports whether the partition was created later than the consumer group.
func (g *group) isAdded(p Partition) bool {
	at, known := slices.BinarySearchFunc(g.topics, p.Topic, func(t Topic, id api.TopicID) int { return cmp.Compare(t.ID, id) })
	return known && int32(p.Number) >= g.topics[at].Partitions-g.topics[at].Added
}

// setOwner makes a member the owner of a partition. The last two arguments are the member's epochs
// when it got the partition, and when it was last told to keep it.
func (g *group) setOwner(p Partition, m *member, since, kept Epoch) {
	g.owners[p] = owner{m.id, since, kept}
	m.owned[p] = true
}

// removeOwner takes a partition from its owner.
func (g *group) removeOwner(p Partition) {
	delete(g.members[g.owners[p].member].owned, p)
	delete(g.owners, p)
}

// partitions lists what a member owns, ascending.
func (m *member) partitions() []Partition {
	return slices.SortedFunc(maps.Keys(m.owned), comparePartitions)
}
