package meta

import (
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// Setting is the name of a setting of the cluster. Where Kafka has such a broker config, it is Kafka's name.
type Setting string

// These are the settings that are read by name. State.Config applies the defaults of topic configs.
const (
	// DefaultPartitions and DefaultFactor shape a new topic whose creator leaves the choice to the cluster.
	DefaultPartitions Setting = "num.partitions"
	DefaultFactor     Setting = "default.replication.factor"
	// ClusterSize is the number of nodes that the cluster is meant to have; see State.MissingNodes.
	ClusterSize Setting = "cluster.size"
	// AutoCreate, if it is set, overrides each node's flag --auto-create-topics.
	AutoCreate Setting = "auto.create.topics.enable"
	// OffsetMinutes is how long a group without members keeps its offsets.
	OffsetMinutes Setting = "offsets.retention.minutes"
	// LongestTransaction is the highest timeout that a producer may ask for, in milliseconds.
	LongestTransaction Setting = "transaction.max.timeout.ms"
	// SpareReplica allows a third replica where a Kafka client asks for two; see Partition.HasSpare.
	SpareReplica Setting = "spare.replica.enable"
	// ShortestSession and LongestSession bound the session timeout of a classic member, in milliseconds.
	ShortestSession Setting = "group.min.session.timeout.ms"
	LongestSession  Setting = "group.max.session.timeout.ms"
	// ShareGroupSize limits the members of each share group.
	ShareGroupSize Setting = "group.share.max.size"
	// FollowerReads is 1 if followers may serve the readers in their racks.
	FollowerReads Setting = "replica.selector.class"
	// AutoCreateDeadLetters is 1 if a missing dead-letter topic is created.
	AutoCreateDeadLetters Setting = "errors.deadletterqueue.auto.create.topics.enable"
	deadLetterPrefix      Setting = "errors.deadletterqueue.topic.name.prefix"
	// leaderRate and followerRate are the rates of a Throttle.
	leaderRate   Setting = "leader.replication.throttled.rate"
	followerRate Setting = "follower.replication.throttled.rate"
)

// settingKind describes a setting.
type settingKind struct {
	name Setting
	domain
	// standard is the value while the setting is not set.
	standard int64
	note     string
	// perNode: a node may have a value of its own.
	perNode bool
	// scale is above 0 if the setting is the default of config. It converts to the unit of that config.
	scale  int64
	config Config
	// level is set if the setting needs more than api.SettingsLevel.
	level api.Level
	// ceiling is the setting that this one must not exceed, or "".
	ceiling Setting
	// ofGroups: the setting is the default or a bound of a group config.
	ofGroups bool
}

const (
	minute = 60_000
	hour   = 60 * minute
)

// settingKinds has every setting. Of several defaults for one config, the first that is set counts.
// Settings are stored by name. Once a cluster level is released, a new row or a wider domain needs the next.
var settingKinds = append([]settingKind{
	{name: DefaultPartitions, domain: ints(1, MaxPartitionsOfTopic, "partitions"), standard: 1,
		note: "partitions of a new topic whose creator names no number"},
	{name: DefaultFactor, domain: ints(1, MaxReplicas, "replicas"), standard: DefaultReplicas,
		note: "replicas of a new topic whose creator names no number; unless it is set, a smaller cluster takes one for each node"},
	{name: ClusterSize, domain: ints(1, MaxNodes, "nodes"), standard: 1, level: api.ProductionLevel,
		note: "the number of nodes that the cluster should have at least; topics that are created with fewer gain their default replicas later; Kafka has no such setting"},
	{name: AutoCreate, domain: boolean,
		note: "a Kafka client creates a topic by asking for it; unless it is set, each node's flag --auto-create-topics decides"},
	{name: OffsetMinutes, domain: ints(1, math.MaxInt32, "minutes"), standard: 7 * 24 * 60,
		note: "how long a group without members keeps its offsets"},
	{name: LongestTransaction, domain: ints(1, math.MaxInt32, "milliseconds"), standard: hour,
		note: "the longest transaction timeout that a producer may ask for when it starts"},
	{name: SpareReplica, domain: boolean, standard: 1,
		note: "a new topic for which a Kafka client asks two replicas gets a third, so that it survives a stopped node; Kafka has no such setting"},
	{name: ShortestSession, domain: millis(1), standard: 6000, level: api.ShareLevel, ceiling: LongestSession,
		note: "the shortest session timeout with which a classic member may join"},
	{name: LongestSession, domain: millis(1), standard: 30 * minute, level: api.ShareLevel,
		note: "the longest session timeout with which a classic member may join"},
	{name: ShareGroupSize, domain: ints(1, 1000, "members"), standard: 1000, level: api.ProductionLevel,
		note: "how many members a share group may have; a group that is larger already keeps its members; Kafka's default is 200"},
	{name: FollowerReads, domain: oneOf(StringConfig, "", "org.apache.kafka.common.replica.RackAwareReplicaSelector"), standard: 1, level: api.ShareLevel,
		note: "followers serve the consumers in their racks; the empty value turns that off"},
	{name: AutoCreateDeadLetters, domain: boolean, level: api.ProductionLevel,
		note: "a share group's dead-letter topic is created if it is missing when a letter is due"},
	{name: deadLetterPrefix, domain: freeText("dlq.", isNamePrefix, `the beginning of a topic's name, or ""`), level: api.ProductionLevel,
		note: "dead letters are written only to topics whose names begin with this"},
	{name: leaderRate, domain: longs(0, "bytes a second"), standard: forever, perNode: true,
		note: "how fast others may copy from a node's replicas in leader.replication.throttled.replicas"},
	{name: followerRate, domain: longs(0, "bytes a second"), standard: forever, perNode: true,
		note: "how fast a node may copy to its replicas in follower.replication.throttled.replicas"},
	{name: "replica.alter.log.dirs.io.max.bytes.per.second", domain: longs(0, "bytes a second"), standard: forever, perNode: true,
		note: "always met: a node has one log dir, so nothing moves between them"},

	defaultOf("retention.ms", "log.retention.ms").from(1),
	defaultOf("retention.ms", "log.retention.minutes").from(1).in(minute, "minutes"),
	defaultOf("retention.ms", "log.retention.hours").from(1).in(hour, "hours"),
	defaultOf("retention.bytes", "log.retention.bytes"),
	defaultOf("cleanup.policy", "log.cleanup.policy"),
	defaultOf("max.message.bytes", "message.max.bytes"),
	// As in Kafka, a topic with fewer replicas needs only those. So every majority satisfies 2, but not 3.
	defaultOf("min.insync.replicas", "min.insync.replicas").upTo(2, "a majority acknowledges each record, so set more only on topics with enough replicas"),
	defaultOf("segment.bytes", "log.segment.bytes"),
	defaultOf("segment.ms", "log.roll.ms"),
	defaultOf("segment.ms", "log.roll.hours").in(hour, "hours"),
	defaultOf("delete.retention.ms", "log.cleaner.delete.retention.ms"),
	defaultOf("min.compaction.lag.ms", "log.cleaner.min.compaction.lag.ms"),
	defaultOf("max.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms"),
	defaultOf("min.cleanable.dirty.ratio", "log.cleaner.min.cleanable.ratio"),
	defaultOf("message.timestamp.type", "log.message.timestamp.type"),
	defaultOf("message.timestamp.before.max.ms", "log.message.timestamp.before.max.ms"),
	defaultOf("message.timestamp.after.max.ms", "log.message.timestamp.after.max.ms"),
	defaultOf("message.timestamp.difference.max.ms", "log.message.timestamp.difference.max.ms"),
	defaultOf("compression.type", "compression.type"),
	defaultOf("compression.gzip.level", "compression.gzip.level"),
	defaultOf("compression.lz4.level", "compression.lz4.level"),
	defaultOf("compression.zstd.level", "compression.zstd.level"),
	defaultOf("max.decompressed.message.bytes", "max.decompressed.message.bytes"),
	defaultOf("flush.messages", "log.flush.interval.messages"),
	defaultOf("flush.ms", "log.flush.interval.ms"),
	defaultOf("unclean.leader.election.enable", "unclean.leader.election.enable"),
	defaultOf("segment.jitter.ms", "log.roll.jitter.ms"),
	defaultOf("segment.jitter.ms", "log.roll.jitter.hours").in(hour, "hours"),
	defaultOf("segment.index.bytes", "log.index.size.max.bytes"),
	defaultOf("index.interval.bytes", "log.index.interval.bytes"),
	defaultOf("file.delete.delay.ms", "log.segment.delete.delay.ms"),
	defaultOf("preallocate", "log.preallocate"),
	defaultOf("local.retention.bytes", "log.local.retention.bytes"),
	defaultOf("local.retention.ms", "log.local.retention.ms"),
	defaultOf("remote.copy.lag.bytes", "log.remote.copy.lag.bytes"),
	defaultOf("remote.copy.lag.ms", "log.remote.copy.lag.ms"),
}, groupSettings()...)

// defaultOf returns the setting that is the default of a topic config.
func defaultOf(config string, name Setting) settingKind {
	c, ok := configNamed(config)
	if !ok {
		panic("meta: there is no topic config " + config)
	}
	return settingKind{name: name, domain: kinds[c].domain, standard: kinds[c].standard, note: kinds[c].note, scale: 1, config: c}
}

func (k settingKind) from(low int64) settingKind {
	k.low = low
	return k
}

func (k settingKind) upTo(high int64, why string) settingKind {
	k.high, k.note = high, why
	return k
}

// in gives a setting a unit of so many milliseconds.
func (k settingKind) in(scale int64, unit string) settingKind {
	k.typ, k.high, k.unit, k.scale = IntConfig, math.MaxInt32, unit, scale
	if k.standard > 0 {
		k.standard /= scale
	}
	return k
}

// kind returns the setting's row, or nil if there is no such setting.
func (name Setting) kind() *settingKind {
	if i := slices.IndexFunc(settingKinds, func(k settingKind) bool { return k.name == name }); i >= 0 {
		return &settingKinds[i]
	}
	return nil
}
