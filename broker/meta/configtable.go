package meta

import (
	"math"
	"strconv"

	"github.com/reprise-mq/reprise/broker/api"
)

// Config identifies a topic config by its place in the table kinds. The values are stored on disk,
// so they must never change.
type Config byte

// These are the configs that the node reads. They have the names and meanings of Kafka's.
const (
	// MaxMessageBytes limits the size of a record batch as sent.
	MaxMessageBytes Config = iota
	// RetentionBytes is how much of each partition is kept at least; NoLimit keeps all.
	RetentionBytes
	// RetentionTime is how long records are kept at least, in milliseconds. NoLimit keeps them for
	// ever. 0 deletes them as soon as possible. At cluster level 0 (see api.Level), the value 0 is
	// refused.
	RetentionTime
	// SegmentBytes is the size at which segments are rolled.
	SegmentBytes
	// ReplicationFactor is the number of replicas of each partition. Setting it adds or removes
	// replicas once, and new partitions get that many. It has no default value, and is refused below
	// api.ReplicaChangesLevel.
	ReplicationFactor
	// cleanupPolicy says whether retention applies.
	cleanupPolicy
	// minInSync is the least number of replicas that have a record when it is acknowledged. Raft waits
	// for a majority, so meta refuses numbers of replicas whose majority is smaller.
	minInSync
	// TombstoneTime, MinLag and MaxLag are the times of compaction, in milliseconds.
	TombstoneTime
	MinLag
	MaxLag
	dirtyRatio
	// SegmentTime is how many milliseconds compaction waits for a segment of uncleaned records.
	SegmentTime Config = 14
	// TakesDeadLetters is 1 if the topic may be the dead-letter topic of share groups.
	TakesDeadLetters Config = 31
	// TimestampAhead is how many milliseconds a record's timestamp may be ahead of the leader's clock.
	TimestampAhead Config = 34
	// MaxRecordBytes limits each record of a compressed batch.
	MaxRecordBytes Config = 35

	// State.Intake reads these.
	compressionType   Config = 20
	gzipLevel         Config = 21
	lz4Level          Config = 22
	zstdLevel         Config = 23
	timestampType     Config = 32
	timestampBehind   Config = 33
	timestampDistance Config = 38
	// leaderThrottled and followerThrottled list the replicas to which a Throttle applies.
	leaderThrottled   Config = 36
	followerThrottled Config = 37
)

const configCount = Config(len(kinds))

// String returns the name of the config, or its number if there is no such config.
func (c Config) String() string {
	if c >= configCount {
		return strconv.Itoa(int(c))
	}
	return kinds[c].name
}

// NoLimit is the value of a retention that keeps everything.
const NoLimit = -1

// Bounds of max.message.bytes.
const (
	// SmallestBatchLimit and LargestBatchLimit are the bounds below api.SettingsLevel.
	SmallestBatchLimit = 100
	LargestBatchLimit  = 10 << 20
	// MinMessageBytes and HighestMessageBytes are the bounds below api.KafkaLevel.
	MinMessageBytes     = 1 << 10
	HighestMessageBytes = 8 << 20

	DefaultMessageBytes = 1 << 20
	// KafkaExtraBytes is what Kafka's clients may send beyond the default. Kafka's own default is
	// 1 MiB plus a batch's offset and length.
	KafkaExtraBytes = 12
)

// configKind describes a config.
type configKind struct {
	name string
	// level says which cluster level each value needs. Every row must state it.
	level levelRule
	domain
	// standard is the default, unless that depends on the cluster or the topic.
	standard int64
	// note says what the config does here. If the domain is narrower than in Kafka, it says why.
	note string
}

// Notes that several configs share.
const (
	noteSynced = "no effect: every record is synced before it is acknowledged"
	noteFiles  = "no effect: it tunes Kafka's files"
	noteTiers  = "no effect without tiered storage"
)

const forever = math.MaxInt64

// kinds has every topic config of Kafka 4.4, and replication.factor. New rows go at the end. Domains
// decide which commands are applied, so a new row or a wider domain needs a new cluster level; see levelRule.
var kinds = [...]configKind{
	MaxMessageBytes: {"max.message.bytes", messageBytesLevel, ints(0, math.MaxInt32, "bytes"), DefaultMessageBytes,
		"the largest record batch; nodes carry at most 64 MiB"},
	RetentionBytes: {"retention.bytes", since(0), limit("bytes"), NoLimit,
		"at least this much of each partition is kept"},
	RetentionTime: {"retention.ms", retentionTimeLevel, limit("milliseconds"), NoLimit,
		"records are kept at least this long after they were appended"},
	SegmentBytes: {"segment.bytes", segmentBytesLevel,
		ints(MinSegmentBytes, math.MaxInt32, "bytes"), DefaultSegmentBytes,
		"the size at which a segment file is rolled; at 1 GiB at the latest"},
	ReplicationFactor: {"replication.factor", since(api.ReplicaChangesLevel), ints(1, MaxReplicas, "replicas"), NoLimit,
		"adds or removes replicas until each partition has this many"},
	cleanupPolicy: {"cleanup.policy", since(api.KafkaLevel),
		oneOf(ListConfig, "delete", "compact", "compact,delete", "delete,compact", ""), 0,
		"retention applies only with delete; compact keeps the last record of each key, " +
			"and refuses records without a key"},
	minInSync: {"min.insync.replicas", since(api.KafkaLevel), ints(1, MaxReplicas/2+1, "replicas"), 1,
		"a majority of the replicas acknowledges each record, and has to be at least this many"},

	TombstoneTime: {"delete.retention.ms", since(api.KafkaLevel), longs(0, "milliseconds"), 86_400_000,
		"a tombstone stays for this long after compaction has first passed it"},
	MinLag: {"min.compaction.lag.ms", since(api.KafkaLevel), longs(0, "milliseconds"), 0,
		"compaction leaves records alone for this long after they were appended"},
	MaxLag: {"max.compaction.lag.ms", since(api.KafkaLevel), longs(1, "milliseconds"), forever,
		"a record that has waited this long starts a compaction pass"},
	dirtyRatio: {"min.cleanable.dirty.ratio", since(api.KafkaLevel), ratio, fractionHalf,
		"a compaction pass starts when this share of the log is uncleaned, and at least segment.bytes"},

	{"flush.messages", since(api.KafkaLevel), longs(1, "records"), 1, noteSynced},
	{"flush.ms", since(api.KafkaLevel), longs(0, "milliseconds"), 0, noteSynced},
	{"unclean.leader.election.enable", since(api.KafkaLevel), boolean, 0,
		"no effect: a replica that lacks acknowledged records never leads"},
	SegmentTime: {"segment.ms", since(api.KafkaLevel), longs(1, "milliseconds"), 604_800_000,
		"no effect without compact; with it, min.cleanable.dirty.ratio applies to less than segment.bytes " +
			"after this time"},
	{"segment.jitter.ms", since(api.KafkaLevel), longs(0, "milliseconds"), 0,
		"no effect: retention does not wait for the end of a segment"},
	{"segment.index.bytes", since(api.KafkaLevel), ints(4, math.MaxInt32, "bytes"), 10 << 20, noteFiles},
	{"index.interval.bytes", since(api.KafkaLevel), ints(0, math.MaxInt32, "bytes"), 4096, noteFiles},
	{"file.delete.delay.ms", since(api.KafkaLevel), longs(0, "milliseconds"), 60_000, noteFiles},
	{"preallocate", since(api.KafkaLevel), boolean, 0, noteFiles},
	compressionType: {"compression.type", since(api.KafkaLevel),
		oneOf(StringConfig, "producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"), 0,
		"the leader stores new batches with this compression; producer keeps them as they came"},
	gzipLevel: {"compression.gzip.level", since(api.KafkaLevel), ints(-1, 9, ""), -1,
		"for batches that the leader compresses with gzip"},
	lz4Level: {"compression.lz4.level", since(api.KafkaLevel), ints(1, 17, ""), 9,
		"for batches that the leader compresses with lz4; 9 is fast, and all others are thorough"},
	zstdLevel: {"compression.zstd.level", since(api.KafkaLevel), ints(-131_072, 22, ""), 3,
		"for batches that the leader compresses with zstd, in four steps: up to 2, to 5, to 9, and above"},
	{"local.retention.bytes", since(api.KafkaLevel), longs(-2, "bytes"), -2, noteTiers},
	{"local.retention.ms", since(api.KafkaLevel), longs(-2, "milliseconds"), -2, noteTiers},
	{"remote.copy.lag.bytes", since(api.KafkaLevel), longs(-1, "bytes"), -1, noteTiers},
	{"remote.copy.lag.ms", since(api.KafkaLevel), longs(-1, "milliseconds"), 0, noteTiers},
	{"remote.log.copy.disable", since(api.KafkaLevel), boolean, 0, noteTiers},
	{"remote.log.delete.on.disable", since(api.KafkaLevel), boolean, 0, noteTiers},

	{"remote.storage.enable", since(api.KafkaLevel), oneOf(BooleanConfig, "false"), 0, "there is no tiered storage"},
	TakesDeadLetters: {"errors.deadletterqueue.group.enable", deadLettersLevel, boolean, 0,
		"share groups may write their dead letters to this topic"},
	timestampType: {"message.timestamp.type", onlyDefaultBeforeSettings,
		oneOf(StringConfig, "CreateTime", "LogAppendTime"), 0,
		"LogAppendTime replaces the timestamps of new records by the leader's time"},
	timestampBehind: {"message.timestamp.before.max.ms", onlyDefaultBeforeSettings, longs(0, "milliseconds"), forever,
		"how far a timestamp may be behind the leader's clock"},
	TimestampAhead: {"message.timestamp.after.max.ms", since(api.KafkaLevel), longs(0, "milliseconds"), 3_600_000,
		"how far a timestamp may be ahead of the leader's clock; the default holds only for Kafka's clients"},
	MaxRecordBytes: {"max.decompressed.message.bytes", onlyDefaultBeforeSettings,
		ints(1, 2_147_483_639, "bytes"), 2_147_483_639,
		"the largest record in a compressed batch"},
	leaderThrottled: {"leader.replication.throttled.replicas", onlyDefaultBeforeSettings, replicaLists, 0,
		"copies from these replicas count against their node's leader.replication.throttled.rate"},
	followerThrottled: {"follower.replication.throttled.replicas", onlyDefaultBeforeSettings, replicaLists, 0,
		"copies to these replicas count against their node's follower.replication.throttled.rate"},
	timestampDistance: {"message.timestamp.difference.max.ms", since(api.SettingsLevel),
		longs(0, "milliseconds"), forever,
		"Kafka 3's name for both bounds on timestamps; it applies where the newer config sets none"},
}

// levelRule returns the lowest cluster level at which a config may have a value of its domain. standard is the
// config's default. A released rule must never change, because all replicas must refuse the same commands.
type levelRule func(value, standard int64) api.Level

// since is the rule of a config whose values all came with the same level.
func since(level api.Level) levelRule {
	return func(_, _ int64) api.Level { return level }
}

// onlyDefaultBeforeSettings is the rule of a config that api.KafkaLevel accepts with its default alone.
func onlyDefaultBeforeSettings(value, standard int64) api.Level {
	if value != standard {
		return api.SettingsLevel
	}
	return api.KafkaLevel
}

func messageBytesLevel(value, _ int64) api.Level {
	switch {
	case value < SmallestBatchLimit || value > LargestBatchLimit:
		return api.SettingsLevel
	case value < MinMessageBytes || value > HighestMessageBytes:
		return api.KafkaLevel
	}
	return 0
}

func retentionTimeLevel(value, _ int64) api.Level {
	if value == 0 {
		return 1
	}
	return 0
}

func segmentBytesLevel(value, _ int64) api.Level {
	if value > MaxSegmentBytes {
		return api.SettingsLevel
	}
	return 0
}
