package consumergroup

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/command"
)

// Kinds of commands. The numbers are stored in logs, so they never change.
const (
	kindJoin = iota + 1
	kindSync
	kindLeave
	kindExpire
	kindTopics
	kindCommit
	kindReset
	kindDelete
	kindCatalogue // replaces kindTopics from cluster level 1 on
	// These kinds need api.KafkaLevel.
	kindClassicJoin
	kindClassicSync
	kindTimeout
	kindRemoveMembers
	kindKafkaCommit
	kindDeleteOffsets
	kindConsumerBeat
	// These kinds need api.TransactionLevel.
	kindStage
	kindMarker
	kindTransaction
)

// These kinds need api.IntegrityLevel.
const (
	kindTruncation = 30
	kindReopen     = 31
)

// MemberID names a member of a group. A coordinator never uses an id for two members. 0 means no
// member.
type MemberID uint64

// Generation numbers the successive partition assignments of a consumer group, from 1.
type Generation uint64

// Epoch is a member's epoch. It rises whenever the member's partitions change.
type Epoch uint64

// Partition identifies a partition by topic id and number. A re-created topic has a new id.
type Partition struct {
	Topic  api.TopicID
	Number api.Partition
}

// Topic is what a coordinator stores about a topic.
type Topic struct {
	Name       string
	ID         api.TopicID
	Partitions int32
	// Added is how many of the topic's partitions were added after the consumer group began. These
	// partitions have the highest numbers in the topic. At cluster level 0, Added is 0.
	Added int32
}

// Join is a request to become a member, or to change the topics and settings of a member.
type Join struct {
	// Member is 0 for a new member.
	Member MemberID
	// Token identifies a new member until its client knows the member's id. If the client repeats the
	// join, it gets the same member, not a second one. "" means no token.
	Token string
	// Instance is the name of a static member (Kafka's group.instance.id), "" for other members. If a
	// member has this name already, the client takes its place.
	Instance string
	// Former is the member id that the client had before under the same Instance name, 0 if it had
	// none. If another client has taken the name since, the join is refused.
	Former MemberID
	// Session is how long the member may be silent. Rebalance is how long it may take to give up
	// partitions.
	Session, Rebalance api.Milliseconds
	// Assignor is the assignor that the member asks for. The group uses the one that its oldest
	// member asks for.
	Assignor Assignor
	// Topics lists the names of the topics that the member wants.
	Topics []string
}

// Offset is a committed offset of a group in a partition.
type Offset struct {
	Partition Partition
	// Offset is the offset of the next record to read.
	Offset api.Offset
	// Metadata is the text that the client committed with the offset.
	Metadata string
	// LeaderEpoch is kept only for the commits of Kafka's clients.
	LeaderEpoch LeaderEpoch
}

// LeaderEpoch is the leader epoch of a committed offset plus one, so that 0 means none.
type LeaderEpoch uint32

// Commit is a request to commit offsets.
type Commit struct {
	// Member is 0 for a client outside the group, which may commit while the group has no members.
	Member MemberID
	// Epoch is the member's epoch as the client knew it.
	Epoch Epoch
	// Sequence is the number of the commit. It grows with each commit of a member, so delayed and
	// repeated commits are recognised. 0 means that the client does not number its commits.
	Sequence uint64
	Offsets  []Offset
}

// EncodeJoin makes the command that adds a member, or changes the topics and settings of a member.
func EncodeJoin(tag command.Tag, now api.Milliseconds, group string, j Join) []byte {
	b := head(kindJoin, tag, now, group)
	b = codec.AppendUvarint(b, uint64(j.Member))
	b = codec.AppendBytes(b, j.Token)
	b = codec.AppendBytes(b, j.Instance)
	b = codec.AppendUvarint(b, uint64(j.Former))
	b = codec.AppendUvarint(b, uint64(j.Session))
	b = codec.AppendUvarint(b, uint64(j.Rebalance))
	b = append(b, byte(j.Assignor))
	return appendNames(b, j.Topics)
}

// EncodeSync makes the command by which a member says which partitions it has given up. The epoch e
// comes from the last answer that the member got before it gave up the partitions.
func EncodeSync(tag command.Tag, now api.Milliseconds, group string, m MemberID, e Epoch, given []Partition) []byte {
	b := codec.AppendUvarint(head(kindSync, tag, now, group), uint64(m))
	b = codec.AppendUvarint(b, uint64(e))
	return appendPartitions(b, given)
}

// EncodeLeave makes the command by which a member leaves.
func EncodeLeave(tag command.Tag, now api.Milliseconds, group string, m MemberID) []byte {
	return codec.AppendUvarint(head(kindLeave, tag, now, group), uint64(m))
}

// EncodeExpire makes the command that removes a member whose session has timed out. beats is the
// number of the member's join and sync commands that the leader has seen. If the count has grown by
// the time this command is applied, the member is alive and is not removed.
func EncodeExpire(tag command.Tag, now api.Milliseconds, group string, m MemberID, beats uint64) []byte {
	b := codec.AppendUvarint(head(kindExpire, tag, now, group), uint64(m))
	return codec.AppendUvarint(b, beats)
}

// Catalogue has the topics of a consumer group, taken from the cluster's metadata.
type Catalogue struct {
	// Version is the index in the meta log up to which the catalogue is current. A group ignores a
	// catalogue that is older than its own. Otherwise a coordinator with old metadata could take
	// partitions from members.
	Version api.Index
	// Began is the id of the newest raft group that existed when the consumer group began. A partition
	// whose raft group is newer was added later. 0 means unknown, as at cluster level 0.
	Began api.GroupID
	// Topics has the existing topics that the group's members want, ascending by id.
	Topics []Topic
	// Gone lists, ascending, the deleted topics for which the consumer group still stores partition
	// owners or committed offsets.
	Gone []api.TopicID
}

// EncodeTopics makes the command that tells a consumer group which topics exist. If c.Began is set,
// the command needs cluster level 1.
func EncodeTopics(tag command.Tag, now api.Milliseconds, group string, c Catalogue) []byte {
	kind := byte(kindTopics)
	if c.Began != 0 {
		kind = kindCatalogue
	}
	b := codec.AppendUvarint(head(kind, tag, now, group), uint64(c.Version))
	b = appendTopics(b, c.Topics)
	if c.Began != 0 {
		b = appendBeginning(b, c.Began, c.Topics)
	}
	b = codec.AppendUvarint(b, uint64(len(c.Gone)))
	for _, id := range c.Gone {
		b = codec.AppendUvarint(b, uint64(id))
	}
	return b
}

// EncodeCommit makes the command that commits offsets.
func EncodeCommit(tag command.Tag, now api.Milliseconds, group string, c Commit) []byte {
	b := codec.AppendUvarint(head(kindCommit, tag, now, group), uint64(c.Member))
	b = codec.AppendUvarint(b, uint64(c.Epoch))
	b = codec.AppendUvarint(b, c.Sequence)
	return appendOffsets(b, c.Offsets)
}

// EncodeReset makes the command that sets committed offsets of a group without members. Passing
// Forget (-1) removes a partition's offset; offsets are encoded plus one so that -1 fits.
func EncodeReset(tag command.Tag, now api.Milliseconds, group string, offsets []Offset) []byte {
	b := codec.AppendUvarint(head(kindReset, tag, now, group), uint64(len(offsets)))
	for _, o := range offsets {
		b = appendPartition(b, o.Partition)
		b = codec.AppendUvarint(b, uint64(o.Offset+1))
	}
	return b
}

// Forget is a special offset: a reset to it removes the committed offset.
const Forget api.Offset = -1

// EncodeDelete makes the command that deletes a group without members.
func EncodeDelete(tag command.Tag, now api.Milliseconds, group string) []byte {
	return head(kindDelete, tag, now, group)
}

func head(kind byte, tag command.Tag, now api.Milliseconds, group string) []byte {
	return codec.AppendBytes(command.Append(nil, command.Head{Kind: kind, Tag: tag, Now: now}), group)
}

func appendNames(b []byte, names []string) []byte {
	b = codec.AppendUvarint(b, uint64(len(names)))
	for _, name := range names {
		b = codec.AppendBytes(b, name)
	}
	return b
}

func readNames(r *codec.Reader) []string {
	var names []string
	for range r.Count(1) {
		names = append(names, r.String())
	}
	return names
}

func appendPartition(b []byte, p Partition) []byte {
	return codec.AppendUvarint(codec.AppendUvarint(b, uint64(p.Topic)), uint64(p.Number))
}

func readPartition(r *codec.Reader) Partition {
	return Partition{api.TopicID(r.Uvarint()), api.Partition(r.Uvarint())}
}

func appendPartitions(b []byte, list []Partition) []byte {
	b = codec.AppendUvarint(b, uint64(len(list)))
	for _, p := range list {
		b = appendPartition(b, p)
	}
	return b
}

func readPartitions(r *codec.Reader) []Partition {
	var list []Partition
	for range r.Count(2) {
		list = append(list, readPartition(r))
	}
	return list
}

func appendOffsets(b []byte, list []Offset) []byte {
	b = codec.AppendUvarint(b, uint64(len(list)))
	for _, o := range list {
		b = appendPartition(b, o.Partition)
		b = codec.AppendUvarint(b, uint64(o.Offset))
		b = codec.AppendBytes(b, o.Metadata)
	}
	return b
}

func readOffsets(r *codec.Reader) []Offset {
	var list []Offset
	for range r.Count(4) {
		list = append(list, Offset{Partition: readPartition(r), Offset: api.Offset(r.Uvarint()), Metadata: r.String()})
	}
	return list
}

func appendTopics(b []byte, topics []Topic) []byte {
	b = codec.AppendUvarint(b, uint64(len(topics)))
	for _, t := range topics {
		b = codec.AppendBytes(b, t.Name)
		b = codec.AppendUvarint(b, uint64(t.ID))
		b = codec.AppendUvarint(b, uint64(t.Partitions))
	}
	return b
}

func readTopics(r *codec.Reader) []Topic {
	var topics []Topic
	for range r.Count(3) {
		topics = append(topics, Topic{Name: r.String(), ID: api.TopicID(r.Uvarint()), Partitions: int32(r.Uvarint())})
	}
	return topics
}

// appendBeginning encodes the fields that tell which partitions are newer than the consumer group:
// Catalogue.Began, and Topic.Added of each topic.
func appendBeginning(b []byte, began api.GroupID, topics []Topic) []byte {
	b = codec.AppendUvarint(b, uint64(began))
	for _, t := range topics {
		b = codec.AppendUvarint(b, uint64(t.Added))
	}
	return b
}

func readBeginning(r *codec.Reader, topics []Topic) api.GroupID {
	began := api.GroupID(r.Uvarint())
	for i := range topics {
		topics[i].Added = int32(r.Uvarint())
	}
	return began
}

// decoded holds the fields of a parsed command. head.Kind determines which of them are set.
type decoded struct {
	head      command.Head
	group     string
	member    MemberID
	epoch     Epoch
	beats     uint64
	join      Join
	given     []Partition
	catalogue Catalogue
	commit    Commit
	offsets   []Offset
	level     api.Level
	// apply applies a command that needs api.KafkaLevel or more. It is nil for the others.
	apply func(*State, *Outcome)
}

// isValidAt reports whether the command exists at a cluster level, and names a group if it must.
func (c *decoded) isValidAt(level api.Level) bool {
	switch c.head.Kind {
	case kindMarker, kindTransaction:
		return c.group == "" && level >= api.TransactionLevel
	case kindTruncation, kindReopen:
		return c.group == "" && level >= api.IntegrityLevel
	case kindSettings:
		return c.group == "" && level >= api.SettingsLevel
	case kindShareBeat, kindResetShares, kindDeleteShares, kindSharesChanged:
		return validName(c.group) && level >= api.ShareLevel
	case kindCappedJoin:
		return validName(c.group) && level >= api.ProductionLevel
	case kindStage:
		return validName(c.group) && level >= api.TransactionLevel
	case kindCatalogue:
		return validName(c.group) && level > 0
	}
	return validName(c.group) && (c.apply == nil || level >= api.KafkaLevel)
}

// decode reads a command. It returns the head even if the rest is malformed, so that the proposer
// gets an answer.
func decode(data []byte) (decoded, bool) {
	r := codec.NewReader(data)
	head, ok := command.Read(r)
	if head.Kind == command.KindLevel {
		return decoded{head: head, level: api.Level(r.Uvarint())}, ok && r.Close() == nil
	}
	c := decoded{head: head, group: r.String()}
	switch head.Kind {
	case kindJoin:
		c.join = Join{Member: MemberID(r.Uvarint()), Token: r.String(), Instance: r.String(), Former: MemberID(r.Uvarint())}
		c.join.Session, c.join.Rebalance = api.Milliseconds(r.Uvarint()), api.Milliseconds(r.Uvarint())
		c.join.Assignor, c.join.Topics = Assignor(r.Byte()), readNames(r)
	case kindSync:
		c.member, c.epoch, c.given = MemberID(r.Uvarint()), Epoch(r.Uvarint()), readPartitions(r)
	case kindLeave:
		c.member = MemberID(r.Uvarint())
	case kindExpire:
		c.member, c.beats = MemberID(r.Uvarint()), r.Uvarint()
	case kindTopics, kindCatalogue:
		c.catalogue = Catalogue{Version: api.Index(r.Uvarint()), Topics: readTopics(r)}
		if head.Kind == kindCatalogue {
			c.catalogue.Began = readBeginning(r, c.catalogue.Topics)
		}
		for range r.Count(1) {
			c.catalogue.Gone = append(c.catalogue.Gone, api.TopicID(r.Uvarint()))
		}
	case kindCommit:
		c.commit = Commit{Member: MemberID(r.Uvarint()), Epoch: Epoch(r.Uvarint()), Sequence: r.Uvarint(), Offsets: readOffsets(r)}
	case kindReset:
		for range r.Count(3) {
			c.offsets = append(c.offsets, Offset{Partition: readPartition(r), Offset: api.Offset(r.Uvarint()) - 1})
		}
	case kindDelete:
	case kindTruncation, kindReopen:
		c.apply = decodeTakeover(r, head.Kind)
	case kindSettings:
		c.apply = decodeSettings(r)
	case kindShareBeat, kindResetShares, kindDeleteShares, kindSharesChanged, kindCappedJoin:
		c.apply = decodeShare(r, head.Kind, c.group)
	case kindStage, kindMarker, kindTransaction:
		c.apply = decodeTransactional(r, head, c.group)
	default:
		c.apply = decodeKafka(r, head.Kind, c.group)
		ok = ok && c.apply != nil
	}
	return c, ok && r.Close() == nil
}

func (out *Outcome) refuse(code api.Code, format string, args ...any) {
	out.Code, out.Message = code, fmt.Sprintf(format, args...)
}
