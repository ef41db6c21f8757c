package faultkind

import (
	"time"

	"github.com/reprise-mq/reprise/broker/api"
)

// The families of faults.
const (
	process    = "process"
	disk       = "disk"
	network    = "network"
	clock      = "clock"
	load       = "load"
	groups     = "groups"
	topics     = "topics"
	membership = "membership"
)

const (
	powerLoss    = "for lose mix tear"
	loss         = Damages | Destroys | Moves
	hour         = 3_600_000
	highestLevel = int64(api.HighestLevel)
)

var (
	// repeated and looped bound the strengths with which the cost of a run grows.
	repeated, looped = Range{0, 1_000_000}, Range{0, 100}
	// clockRate counts thousandths of the true rate.
	clockRate = number(1100, 500, 2000)
	diskDelay = millis(500, 1, 60_000)
	unset     = variants{0: "back to the default"}
)

func number(usual, low, high int64) Span { return Span{usual, Range{low, high}, 0} }
func millis(usual, low, high int64) Span { return Span{usual, Range{low, high}, time.Millisecond} }

// table has every kind of fault. New rows go at the end, because plan.Kinds has this order.
var table = []Row{
	{Name: "crash", Family: process, Hits: Node, Fields: powerLoss, Traits: Restarts | Interrupts,
		Effect: "it loses power, and with it what was not synced"},
	{Name: "crash-all", Family: process, Fields: powerLoss, Traits: Restarts, Effect: "all nodes lose power"},
	{Name: "kill", Family: process, Hits: Node, Fields: "for", Traits: Restarts | Interrupts,
		Effect: "its process ends, and its disk keeps the writes that had reached it"},
	{Name: "pause", Family: process, Hits: Node, Fields: "for", Effect: "its process stands still, and then goes on"},
	{Name: "slow-node", Family: process, Hits: Node, Fields: "for", Strength: number(10, 1, 1000), Limits: repeated,
		Effect: "its process reacts late"},
	{Name: "shutdown", Family: process, Hits: Node, Fields: "for", Traits: Restarts},
	{Name: "crash-client", Family: process, Fields: "for client", Strength: number(0, 0, 1),
		Variants: variants{1: "as a member of Kafka's protocol, it also leaves its consumer group"}},
	{Name: "slow-disk", Family: disk, Hits: Node, Fields: "for", Strength: number(20, 2, 1000), Limits: repeated, Traits: Slows,
		Effect: "its disk takes # times as long"},
	{Name: "stall-disk", Family: disk, Hits: Node, Fields: "for", Effect: "its disk does not respond"},
	{Name: "full-disk", Family: disk, Hits: Node, Fields: "for", Strength: number(768, 0, 1<<20),
		Effect: "its disk has # KiB left", Variants: variants{0: "its writes fail, though it sees free space"}},
	{Name: "bit-flip", Family: disk, Hits: Node, Strength: number(3, 1, 1000), Limits: repeated, Traits: Damages,
		Effect: "damage to # bits of its segments"},
	{Name: "bad-sector", Family: disk, Hits: Node, Strength: number(3, 1, 1000), Limits: repeated, Traits: Damages,
		Effect: "it cannot read # sectors of its segments"},
	{Name: "misdirect", Family: disk, Hits: Node, Traits: Damages, Effect: "a write to a segment goes to a wrong place"},
	{Name: "stale-read", Family: disk, Hits: Node, Strength: number(3, 1, 1000), Limits: repeated, Traits: Endangers,
		Effect: "reads of segments miss a write"},
	{Name: "lost-segment", Family: disk, Hits: Node, Fields: "for between_entries", Strength: number(1, 1, 1000), Limits: repeated, Traits: Damages | Restarts,
		Effect: "it is killed, and loses all or the end of # segments"},
	{Name: "lost-disk", Family: disk, Hits: Node, Fields: "for", Traits: loss},
	{Name: "journal-rot", Family: disk, Hits: Node, Traits: loss, Effect: "it is killed, and a bit of its journal flips"},
	{Name: "lost-journal", Family: disk, Hits: Node, Strength: number(1, 1, 2), Traits: loss,
		Variants: variants{2: "only the newest file is gone"}},
	{Name: "old-image", Family: disk, Traits: Endangers, Effect: "a removed node starts on its old disk"},
	{Name: "fail-write", Family: disk, Hits: Node, Traits: Endangers | Restarts | Interrupts},
	{Name: "fail-sync", Family: disk, Hits: Node, Traits: Restarts | Interrupts},
	{Name: "weather", Family: network, Fields: "for worse", Traits: Slows, Effect: "messages are delayed, lost or doubled"},
	{Name: "isolate", Family: network, Hits: Node, Fields: "for", FewestNodes: 2,
		Effect: "it is cut off from the other nodes, but not from clients"},
	{Name: "cut-off", Family: network, Hits: Node, Fields: "for", Effect: "it is cut off from nodes and clients"},
	{Name: "one-way", Family: network, Hits: Node, Fields: "for inward", FewestNodes: 2,
		Effect: "its links to the other nodes work in one direction only"},
	{Name: "cut-pair", Family: network, Hits: Node, Fields: "for one_way inward", FewestNodes: 2,
		Effect: "it is cut off from one other node. With one_way, only what it sends there is lost, or with inward what comes from there"},
	{Name: "flap", Family: network, Hits: Node, Fields: "for", Strength: number(6, 2, 1000), Limits: repeated, FewestNodes: 2,
		Effect: "its links to the other nodes break again and again"},
	{Name: "cut-clients", Family: network, Hits: Node, Fields: "for", Effect: "the clients cannot reach it"},
	{Name: "cut-client", Family: network, Hits: Node, Fields: "for client", Effect: "one client cannot reach it"},
	{Name: "join", Family: membership, Traits: Restarts | Moves},
	{Name: "move", Family: membership, Hits: Partition, Traits: Moves, Effect: "an operator moves a replica to another node"},
	{Name: "leave", Family: membership, Hits: Node, Traits: Moves, Effect: "its replicas move away, and it leaves the cluster"},
	{Name: "elect", Family: membership, Hits: Partition, Strength: number(0, 0, 1),
		Effect: "an operator cancels the choice of its leader", Variants: variants{0: "an operator chooses its leader"}},
	{Name: "crash-loop", Family: process, Hits: Node, Fields: powerLoss, Strength: number(3, 1, 100), Limits: looped, Traits: Restarts,
		Effect: "it loses power # times"},
	{Name: "rolling-restart", Family: process, Fields: "for", Traits: Restarts},
	{Name: "bridge", Family: network, Hits: Node, Fields: "for one_way", FewestNodes: 3,
		Effect: "it alone reaches both halves of the other nodes"},
	{Name: "ring", Family: network, Hits: Node, Fields: "for one_way", FewestNodes: 4,
		Effect: "each node reaches only its neighbours"},
	{Name: "drift", Family: clock, Hits: Node, Fields: "for", Strength: clockRate, Limits: clockRate.Range,
		Effect: "its clock counts # ms in a second"},
	{Name: "freeze", Family: clock, Hits: Node, Fields: "for", Effect: "its clock stands still"},
	{Name: "wall-jump", Family: clock, Hits: Node, Fields: "for inward", Strength: millis(hour, 1, 10_000*hour),
		Effect: "its wall clock is wrong by # ms"},
	{Name: "pause-client", Family: process, Fields: "for client"},
	{Name: "client-clock", Family: clock, Fields: "for client", Strength: clockRate, Limits: clockRate.Range,
		Effect: "its clock counts # ms in a second"},
	{Name: "upgrade", Family: process, Hits: Node, Fields: "for", Strength: number(highestLevel, 0, highestLevel), Traits: Restarts,
		Effect: "it restarts with a release that knows cluster levels up to #"},
	{Name: "malformed", Family: load, Hits: Node, Strength: number(40, 1, 1000), Limits: repeated,
		Effect: "the client raw sends it invalid requests"},
	{Name: "rogue-producer", Family: load, Hits: Partition, Fields: "for", Strength: number(40, 1, 1000), Limits: repeated,
		Effect: "the client raw breaks the rules of sequences and epochs"},
	{Name: "rogue-member", Family: groups, Fields: "for", Strength: number(40, 1, 1000), Limits: repeated,
		Effect: "the client raw joins the group, and breaks its rules"},
	{Name: "retain-time", Family: topics, Hits: Topic, Strength: millis(12_000, 0, 24*hour), Config: "retention.ms",
		Effect: "the topic keeps records for # ms", Variants: variants{0: "the topic's limit of age is removed"}},
	{Name: "retain-bytes", Family: topics, Hits: Topic, Strength: number(32<<10, 0, 64<<20), Config: "retention.bytes",
		Effect: "the topic keeps # bytes", Variants: variants{0: "the topic's limit of size is removed"}},
	{Name: "segment-bytes", Family: topics, Hits: Topic, Strength: number(8<<10, 0, 64<<20), Config: "segment.bytes",
		Effect: "the topic's segments take # bytes", Variants: unset},
	{Name: "message-bytes", Family: topics, Hits: Topic, Strength: number(2<<10, 0, 1<<20), Config: "max.message.bytes",
		Effect: "the topic takes batches of up to # bytes", Variants: unset},
	{Name: "add-partitions", Family: topics, Hits: Topic, Strength: number(1, 1, 100), Effect: "the topic grows by # partitions"},
	{Name: "permit", Family: membership, Strength: number(10, 0, 100), Limits: looped,
		Effect: "an operator creates this user, and changes its password and its ACLs", Variants: variants{
			1: "an operator creates this user and its ACL, then deletes the user",
			2: "an operator creates this user and its ACL, then changes the password and deletes the ACL",
		}},
	{Name: "new-address", Family: process, Hits: Node, Fields: "for inward", Strength: number(1, 1, 12), Traits: Restarts,
		Effect: "killed, and restarted at another address"},
	{Name: "second-cluster", Family: disk, Hits: Node, Fields: "for inward", Traits: loss,
		Effect: "it loses its disk, and founds another cluster at its old address"},
	{Name: "add-replica", Family: membership, Hits: Partition, Traits: Moves, Effect: "an operator adds a replica"},
	{Name: "drop-replica", Family: membership, Hits: Partition, Traits: Moves, Effect: "an operator removes a replica"},
	{Name: "renew-replica", Family: membership, Hits: Partition, Traits: Moves,
		Effect: "an operator replaces a replica by an empty one"},
	{Name: "cancel-move", Family: membership, Hits: Partition, Effect: "an operator takes a change of its replicas back"},
	{Name: "set-replicas", Family: membership, Hits: Topic, Strength: number(2, 1, 7), Limits: Range{1, 7}, Traits: Moves, Config: "replication.factor",
		Effect: "the topic is to have # replicas"},
	{Name: "set-offsets", Family: groups, Strength: number(20, 1, 100), Limits: looped,
		Effect: "an operator commits and resets the offsets of this idle group, and deletes it"},
	{Name: "reassign", Family: membership, Hits: Partition, Fields: "replicas", Strength: number(0, 0, 1), Traits: Moves,
		Effect: "an operator cancels its reassignment", Variants: variants{0: "an operator names new nodes for its replicas"}},
	{Name: "cleanup-policy", Family: topics, Hits: Topic, Strength: number(1, 0, 2), Config: "cleanup.policy",
		Effect: "the topic's policy becomes compact,delete", Variants: variants{0: "back to the default", 1: "the topic's policy becomes compact"}},
	{Name: "abort-transactions", Family: groups, Fields: "for", Effect: "an operator aborts the transactions that are open"},
	{Name: "delete-group", Family: groups,
		Effect: "an operator tries to delete this group while a transaction has staged an offset for it"},
	{Name: "late-requests", Family: groups, Fields: "for",
		Effect: "it sends requests of coordinators and participants again, up to a second later"},
	{Name: "delete-retention", Family: topics, Hits: Topic, Strength: millis(1_000, 0, 24*hour), Config: "delete.retention.ms",
		Effect: "the topic keeps tombstones for # ms", Variants: unset},
	{Name: "min-lag", Family: topics, Hits: Topic, Strength: millis(1_000, 0, 24*hour), Config: "min.compaction.lag.ms",
		Effect: "the topic's records are not compacted for # ms", Variants: unset},
	{Name: "max-lag", Family: topics, Hits: Topic, Strength: millis(1_000, 0, 24*hour), Config: "max.compaction.lag.ms",
		Effect: "the topic's records are due for compaction after # ms", Variants: unset},
	{Name: "dirty-ratio", Family: topics, Hits: Topic, Strength: number(10, 0, 100), Config: "min.cleanable.dirty.ratio",
		Effect: "the topic is compacted when # percent of it is new", Variants: unset},
	{Name: "lost-majority", Family: disk, Hits: Node, Fields: powerLoss + " inward", Strength: number(1, 1, 4), Limits: Range{1, 4},
		Effect: "all but at most # are destroyed, and an operator recovers the cluster from the rest"},
	{Name: "rack-loss", Family: process, Hits: Node, Fields: powerLoss, Effect: "all nodes of one rack lose power"},
	{Name: "set-rack", Family: process, Hits: Node, Fields: "for rack", Effect: "killed, and restarted in another rack"},
	{Name: "rebalance", Family: membership, Strength: number(2, 1, 100), Traits: Moves,
		Effect: "an operator rebalances the replicas"},
	{Name: "fail-reads", Family: disk, Hits: Node, Fields: "for", Strength: number(20, 1, 100), Limits: Range{0, 100}, Traits: Slows,
		Effect: "# percent of its reads of segments fail"},
	{Name: "fail-calls", Family: load, Hits: Node, Fields: "for", Strength: number(20, 1, 100), Limits: Range{0, 100}, Traits: Slows,
		Effect: "# percent of its barriers, proposals, lookups and requests to other nodes fail"},
	{Name: "set-config", Family: topics, Hits: Topic, Fields: "name value"},
	{Name: "kafka-admin", Family: topics, Strength: number(100, 1, 1000), Limits: repeated,
		Effect: "this Kafka client changes and describes a topic, a user and an ACL of its name"},
	{Name: "restore", Family: topics, Strength: number(30, 1, 100), Limits: looped,
		Effect: "an operator restores # ranges of a backup into this new topic"},
	{Name: "pause-commits", Family: groups, Strength: number(10, 1, 100), Limits: looped,
		Effect: "a backup pauses the commits of transactions # times"},
	{Name: "cluster-config", Family: topics, Fields: "name value"},
	{Name: "quota", Family: load, Fields: "for", Strength: number(1000, 100, 1_000_000), Limits: Range{0, 1 << 30},
		Effect: "an operator limits clients to a few times # bytes a second"},
	{Name: "demote", Family: membership, Hits: Node, Fields: "for", Strength: number(0, 0, 1),
		Effect: "an operator demotes it for good", Variants: variants{0: "an operator demotes it for a while"}},
	{Name: "bounce-leader", Family: membership, Hits: Partition, Fields: "for", FewestNodes: 2,
		Effect: "a follower takes over without warning, and later hands back"},
	{Name: "drop-topic", Family: topics, Fields: "for", Effect: "an operator creates this topic, and deletes it while it is busy"},
	{Name: "slow-syncs", Family: disk, Hits: Node, Fields: "for all lasting", Strength: diskDelay, Limits: Range{0, diskDelay.High}, Traits: Slows,
		Effect: "each sync takes # ms"},
	{Name: "slow-reads", Family: disk, Hits: Node, Fields: "for all lasting", Strength: diskDelay, Limits: Range{0, diskDelay.High}, Traits: Slows,
		Effect: "each read takes # ms"},
	{Name: "lost-volume", Family: disk, Hits: Node, Fields: "for", Strength: number(1, 0, 4), Limits: Range{0, 4}, Traits: loss,
		Effect: "an empty node at its address replaces it", Variants: variants{
			0: "all nodes stop, and it and others boot first without their volumes, which come back",
			2: "an empty node at its address refuses to join, and the volume comes back",
			3: "an empty node at its address replaces it, and loses its volume, too",
			4: "an empty node at its address replaces it, until the volume comes back",
		}},
	{Name: "old-disk", Family: disk, Hits: Node, Fields: "for inward", Strength: number(0, 0, 3), Limits: Range{0, 3}, Traits: loss,
		Effect: "it starts from an old snapshot of its disk", Variants: variants{
			1: "it starts with an old snapshot of its journal",
			2: "it starts with an old snapshot of all but its journal",
			3: "a further machine starts from an old snapshot of its disk",
		}},
}
