// Package plan describes a run as data: the nodes, the clients' operations, and the faults with
// their times. A plan is made from a seed. It is written as JSON, and can be read, edited and run
// again.
//
// The package defines the names of the faults and how likely each is. It runs nothing itself.
package plan

import (
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/internal/faultkind"
	"github.com/reprise-mq/reprise/workloads"
)

// Milliseconds of virtual time since the cluster was ready.
type Milliseconds int64

// Format is the version of the plan's format.
const Format = 1

// Plan is everything that determines a run. In its JSON form, fields tagged `needed:"true"` are
// required; all others are optional.
type Plan struct {
	Format int    `json:"format" needed:"true"`
	Seed   uint64 `json:"seed"`
	// Nodes is the number of initial nodes. Further nodes join by faults of kind Join.
	Nodes int `json:"nodes" needed:"true"`
	// Racks has the rack of each node by its number, "" for none. The list repeats for further nodes.
	Racks []string `json:"racks,omitempty"`
	// Replicas is the replication factor of the workload's main topic; 0 is 3. A cluster with fewer
	// nodes has one replica on each.
	Replicas int    `json:"replicas,omitempty"`
	Config   Config `json:"config" needed:"true"`
	// Thresholds are the settings and limits that differ from their usual values.
	Thresholds Thresholds `json:"thresholds,omitempty"`
	// Safety is the length of the phase with faults. Then all faults end, and the cluster must
	// recover, and never be without progress for as long as Liveness.
	Safety   Milliseconds `json:"safety_ms"`
	Liveness Milliseconds `json:"liveness_ms"`
	// Blackout: once the cluster has recovered, all nodes lose power at the same time, and all
	// unsynced data is lost. The final reads come after that.
	Blackout bool `json:"blackout"`
	// Crowd is the number of clients that share one quota after the final reads.
	Crowd int `json:"crowd,omitempty"`
	// LostPartitions: after all other checks, two nodes are lost, and an operator recovers the partitions
	// without a majority while the cluster runs.
	LostPartitions bool `json:"lost_partitions,omitempty"`
	// RecoveryUnderLoad: two nodes are lost amid the workload, in such a way that no acknowledged record is. An
	// operator recovers their partitions, and the history goes on.
	RecoveryUnderLoad bool `json:"recovery_under_load,omitempty"`
	// RecoveryBehindCut: with RecoveryUnderLoad, the two nodes are only cut off, with some of the clients. So the
	// recovery loses acknowledged records, and the history notes which.
	RecoveryBehindCut bool `json:"recovery_behind_cut,omitempty"`
	// RecoverySetbacks: second events hit those recoveries while they wait. The seed draws them.
	RecoverySetbacks bool `json:"recovery_setbacks,omitempty"`
	// RecoveryShares: a share group works on the partitions before and after those recoveries.
	RecoveryShares bool `json:"recovery_shares,omitempty"`
	// Unrestricted: faults may damage any number of nodes and their journals, and lost nodes are
	// not replaced. The cluster need not recover then, and nodes may refuse to serve. But every
	// answer must be right.
	Unrestricted bool `json:"unrestricted,omitempty"`
	// LyingDisks: the nodes' disks confirm each fsync while its data is still in a volatile cache, so a
	// power failure loses the last second of synced writes. That is outside the fault model: the broker
	// cannot keep its promises then. The run is judged only by what clients saw, because the oracles rely on fsync.
	LyingDisks bool `json:"lying_disks,omitempty"`
	// Strict: a fault fires only on its target and at its moment, and a run in which one does not fire
	// is weak. Otherwise a fault whose target is down hits another node.
	Strict bool `json:"strict,omitempty"`
	// Small waives the minimum numbers of operations, faults and leader changes that a run
	// otherwise needs to count as a pass.
	Small bool `json:"small,omitempty"`
	// Short: those minimum numbers are scaled to a Safety below FullLength.
	Short bool `json:"short,omitempty"`
	// Minimal: package shrink reduced this plan as far as it could. Removing any single fault makes
	// the failure disappear. The field does not change the run.
	Minimal bool `json:"minimal,omitempty"`
	// Scenario names the scripted sequence of faults that the plan was generated to test. It is nil
	// for an ordinary random plan.
	Scenario *Staged `json:"scenario,omitempty"`
	// Kept says why the plan is kept in the repository, nil if it is not.
	Kept *Kept `json:"kept,omitempty"`
	// Origin says which build has saved the plan, and how the run ended there. It is nil in other plans, and
	// does not change the run.
	Origin *Origin `json:"origin,omitempty"`
	// Families of faults that the plan may contain.
	Families Families         `json:"families"`
	Faults   []Fault          `json:"faults"`
	Workload workloads.Config `json:"workload" needed:"true"`
	// Kafka says which clients speak Kafka's protocol.
	Kafka Kafka `json:"kafka,omitzero"`
	// Pipeline has the clients that work in transactions.
	Pipeline Pipeline `json:"pipeline,omitzero"`
	// Overload has the rates of links and disks, and the producers that exceed them.
	Overload Overload `json:"overload,omitzero"`
	// Registry has the keepers of a schema registry.
	Registry Registry `json:"registry,omitzero"`
	// Habits are further features that the clients use.
	Habits Habits `json:"habits,omitzero"`
	// Operations of the clients, as generated from the seed and Workload.
	Operations []workloads.Op `json:"operations"`
}

// Origin describes the run from which a plan was saved.
type Origin struct {
	// Build is the version of reprise-sim, such as "0.7+831fe4d79858".
	Build   string `json:"build"`
	Verdict string `json:"verdict"`
	// Trace is the hash of everything that happened in the run.
	Trace string `json:"trace"`
}

// Kept describes the past failure for which a plan is stored as a regression test.
type Kept struct {
	// Was is the verdict of the failed run.
	Was string `json:"was"`
	// Cause says in one line why the run failed.
	Cause string `json:"cause,omitempty"`
	// Faults lists kinds of faults, and Marks lists trace events. A run of the plan must still
	// produce each of them. Otherwise it no longer reaches the situation that once failed.
	Faults []string `json:"faults"`
	Marks  []string `json:"marks"`
}

// Config holds the settings of the machines and nodes.
type Config struct {
	SegmentBytes     uint64 `json:"segment_bytes" needed:"true"`
	JournalFileBytes int64  `json:"journal_file_bytes" needed:"true"`
	JournalFiles     int    `json:"journal_files" needed:"true"`
	CheckpointBytes  int    `json:"checkpoint_bytes" needed:"true"`
	CopyBytes        int    `json:"copy_bytes" needed:"true"`
	// DirectBytes is the size from which entries are written directly to segments; 0 turns this off.
	DirectBytes int `json:"direct_bytes,omitempty"`
	// MemoryBytes is a node's memory for records; 0 stands for more than a run can fill.
	MemoryBytes int `json:"memory_bytes,omitempty"`
	// LeaderThrottle and FollowerThrottle are Kafka's throttled rates for all replicas of the workload's
	// topic, in bytes per second; 0 is none. SpareReplicas asks for two replicas as a Kafka client does,
	// where the plan has three. None of them applies with Older.
	LeaderThrottle   int64 `json:"leader_throttle,omitempty"`
	FollowerThrottle int64 `json:"follower_throttle,omitempty"`
	SpareReplicas    bool  `json:"spare_replicas,omitempty"`
	// CopyRate limits a node's copying of segments between replicas, in bytes per second. 0 means
	// the broker's default.
	CopyRate   int64 `json:"copy_rate,omitempty"`
	TickMillis int64 `json:"tick_ms" needed:"true"`
	// LateIn makes some calls of Flush late: on average, one of every LateIn calls. See
	// world.Config.
	LateIn int64 `json:"late_in"`
	// LateMicros is the longest delay of a late Flush.
	LateMicros int64 `json:"late_us"`
	// HoldCommits is the setting of that name in broker.Config.
	HoldCommits bool `json:"hold_commits,omitempty"`
	// Quiesce lets idle raft groups quiesce, even on a node with few replicas.
	Quiesce bool `json:"quiesce,omitempty"`
	// Coalesce: most of the time, nodes delay small requests of Kafka clients as if they were short of CPU.
	Coalesce bool `json:"coalesce,omitempty"`
	// Eager is the setting of that name in broker.Config, which the nodes of `reprise dev` have.
	Eager bool `json:"eager,omitempty"`
	// Paired: the nodes tie their journals to their data folders, as they do with --journal.
	Paired bool `json:"paired,omitempty"`
	// ClusterSize is the setting of that name in broker.Config.
	ClusterSize int `json:"cluster_size,omitempty"`
	// StartGap is the time between the first starts of two nodes; see Plan.StartsInTurn.
	StartGap Milliseconds `json:"start_gap_ms,omitempty"`
	// Mixed gives each node its own tick interval and size settings, such as the journal size.
	Mixed bool `json:"mixed,omitempty"`
	// Older: the initial nodes run an older release, which supports cluster levels up to OlderLevel.
	Older      bool `json:"older,omitempty"`
	OlderLevel int  `json:"older_level,omitempty"`
	// WorkRate is how many bytes a node's worker checks or copies in a second. With 0, the size of a job costs no time.
	WorkRate int64 `json:"work_rate,omitempty"`
	// DiskFactor multiplies the delays of a good disk.
	DiskFactor int64          `json:"disk_factor"`
	Network    netsim.Profile `json:"network"`
}

// Families says which families of faults are on. Two families have no field: "topics" comes with
// workloads that use retention or compaction, and "groups" with workloads that have a consumer group or a pipeline.
type Families struct {
	Process    bool `json:"process"`
	Disk       bool `json:"disk"`
	Network    bool `json:"network"`
	Membership bool `json:"membership"`
	Clock      bool `json:"clock,omitempty"`
	Load       bool `json:"load,omitempty"`
}

// Kind is the kind of a fault, or of an operator action such as moving a replica.
type Kind string

// Kinds of faults and operator actions. Strength, Length, Inward and OneWay are fields of Fault.
// Creating topics, deleting topics and deleting records are not listed, because they are part of
// the clients' workload.
const (
	// Crash: a node loses power, and restarts after Length.
	Crash Kind = "crash"
	// CrashAll: all nodes lose power. Each restarts at its own time.
	CrashAll Kind = "crash-all"
	// Kill: a node's process ends as by kill -9. The disk calls that it had queued are lost.
	Kill Kind = "kill"
	// Pause: a node's process stops for Length.
	Pause Kind = "pause"
	// SlowNode: a node's process reacts late.
	SlowNode Kind = "slow-node"
	// Shutdown: a node is asked to shut down, and restarts after Length.
	Shutdown Kind = "shutdown"
	// CrashLoop: a node loses power, restarts, and soon loses power again, Strength times.
	CrashLoop Kind = "crash-loop"
	// RollingRestart: the nodes restart one after the other, within Length.
	RollingRestart Kind = "rolling-restart"
	// Upgrade: a node is shut down, and starts after Length with another release. Strength is the
	// highest cluster level that this release knows.
	Upgrade Kind = "upgrade"
	// CrashClient: a client crashes with its operations under way. See also LeavesGroup.
	CrashClient Kind = "crash-client"
	// PauseClient: a client stops for Length, and then continues.
	PauseClient Kind = "pause-client"

	// SlowDisk: a node's disk takes Strength times as long.
	SlowDisk Kind = "slow-disk"
	// StallDisk: a node's disk does not respond for Length.
	StallDisk Kind = "stall-disk"
	// FullDisk: a node's disk has only Strength KiB left. With Strength 0, writes fail although the
	// node still sees free space, as with an exhausted quota.
	FullDisk Kind = "full-disk"
	// BitFlip: some bits of a node's segments flip. Strength says how many.
	BitFlip Kind = "bit-flip"
	// BadSector: some sectors of a node's segments cannot be read until they are written again.
	// Strength says how many.
	BadSector Kind = "bad-sector"
	// Misdirect: a write to a node's segments goes to a wrong place of its file, or is lost.
	Misdirect Kind = "misdirect"
	// StaleRead: some reads of a node's segments miss an earlier write. Strength says how many.
	StaleRead Kind = "stale-read"
	// LostSegment: a node is killed, and some of its segments are deleted or truncated. Strength
	// says how many. The node restarts after Length.
	LostSegment Kind = "lost-segment"
	// LostDisk: a node loses its disk and never comes back. A new node joins and takes over its
	// replicas one by one. Then the old node is removed.
	LostDisk Kind = "lost-disk"
	// JournalRot: a node is killed, and a bit of its journal flips. If the node cannot start again,
	// a new one replaces it, as for LostDisk.
	JournalRot Kind = "journal-rot"
	// LostJournal: a node is killed, and its journal is gone, as if its disk were not mounted. With
	// Strength 2 only the newest file is gone. The node must not start again, and a new one
	// replaces it, as for LostDisk.
	LostJournal Kind = "lost-journal"
	// OldImage: a node that was lost and removed from the cluster starts on its old disk. After a
	// LostMajority, it is one of the destroyed nodes.
	OldImage Kind = "old-image"
	// FailWrite: a write to a node's disk fails. Sooner or later this ends the node, which restarts
	// after a pause.
	FailWrite Kind = "fail-write"
	// FailSync: a sync of a node's disk fails, and the data that it should make durable is lost.
	FailSync Kind = "fail-sync"

	// Weather: all network links degrade, by the extra loss, delay and so on in Fault.Worse.
	Weather Kind = "weather"
	// Isolate: a node is cut off from the other nodes, but not from clients.
	Isolate Kind = "isolate"
	// CutOff: a node is cut off from all nodes and clients.
	CutOff Kind = "cut-off"
	// OneWay: messages from a node to the other nodes are lost. With Inward, messages from the
	// others to the node are lost instead.
	OneWay Kind = "one-way"
	// CutPair: two nodes are cut off from each other, but not from the others. With OneWay, only the
	// target's messages are lost, or with Inward those to it.
	CutPair Kind = "cut-pair"
	// Flap: a node's links to the other nodes repeatedly break and recover.
	Flap Kind = "flap"
	// CutClients: the clients are cut off from a node.
	CutClients Kind = "cut-clients"
	// CutClient: one client is cut off from a node.
	CutClient Kind = "cut-client"

	// Bridge: the other nodes are cut into two halves, and only the target reaches both. With
	// OneWay, messages still pass from the second half to the first.
	Bridge Kind = "bridge"
	// Ring: the nodes form a ring, and each reaches only its two neighbours. With OneWay, the other
	// links are cut in one direction only, toward the node that comes later in the ring.
	Ring Kind = "ring"

	// Drift: a node's monotonic clock runs at Strength thousandths of the true rate.
	Drift Kind = "drift"
	// Freeze: a node's monotonic clock stops while its process runs on, and then jumps to the
	// correct time.
	Freeze Kind = "freeze"
	// WallJump: a node's wall clock is Strength milliseconds ahead. With Inward, it is behind.
	WallJump Kind = "wall-jump"
	// ClientClock: a client's monotonic clock runs at Strength thousandths of the true rate. Its
	// wall clock is wrong too, by an hour for each thousandth of deviation. At Strength 1010, for
	// example, it is 10 hours ahead.
	ClientClock Kind = "client-clock"

	// Malformed: a node gets invalid requests. Strength says how many.
	Malformed Kind = "malformed"
	// RogueProducer: a producer violates the protocol. It skips sequence numbers, repeats old
	// batches, and writes with a fenced epoch. Strength is the number of its actions.
	RogueProducer Kind = "rogue-producer"
	// RogueMember: a member of the consumer group violates the protocol, for Strength actions. Its
	// heartbeats come late or never, it keeps partitions too long, and it commits offsets in
	// partitions of other members.
	RogueMember Kind = "rogue-member"

	// Join: a new node joins the cluster.
	Join Kind = "join"
	// Move: a replica of a partition moves to a node that has no replica of it.
	Move Kind = "move"
	// Leave: a node's replicas move to others, and the node leaves the cluster.
	Leave Kind = "leave"
	// Elect: an operator elects a replica as the leader of its partition. From then on, automatic
	// balancing leaves the leadership there. With a Strength above 0, the operator cancels an
	// earlier election instead.
	Elect Kind = "elect"
	// BounceLeader: a follower takes a partition over without warning. After Length, the former leader takes it
	// back. A target without a topic stands for the meta group.
	BounceLeader Kind = "bounce-leader"
	// RetainTime and RetainBytes: Strength becomes a topic's retention limit. 0 means no limit.
	RetainTime  Kind = "retain-time"
	RetainBytes Kind = "retain-bytes"
	// CleanupPolicy sets a topic's cleanup.policy: to compact with Strength 1, which suspends retention,
	// to compact,delete with a higher one, and back to the default with 0.
	CleanupPolicy Kind = "cleanup-policy"
	// SegmentBytes sets the size of a topic's segments to Strength, and MessageBytes the limit of
	// its batches. 0 sets the default.
	SegmentBytes Kind = "segment-bytes"
	MessageBytes Kind = "message-bytes"
	// AddPartitions: a topic gets more partitions. Strength says how many.
	AddPartitions Kind = "add-partitions"
	// Permit: an operator creates a user and an ACL for that user. With Strength 1, the operator
	// then deletes the user. With Strength 2, the operator changes the user's password and deletes
	// the ACL. A larger Strength is the number of all changes, of which the further ones are drawn.
	Permit Kind = "permit"
	// SetOffsets: an operator commits and resets the offsets of a consumer group without members,
	// and deletes the group. Strength is the number of changes.
	SetOffsets Kind = "set-offsets"
)

// NewestFileOnly is the Strength of a LostJournal that deletes only the journal's newest file.
const NewestFileOnly = 2

// LeavesGroup is the Strength of a CrashClient by which a Kafka client also leaves its consumer group.
const LeavesGroup = 1

// Kinds lists all kinds of faults and operator actions, including those declared in other files.
var Kinds = faultkind.All[Kind]()

// Family returns the family of faults that a kind belongs to, or "" for an unknown kind.
func (k Kind) Family() string { return faultkind.Of(k).Family }

// The kinds that share a trait.
var (
	damaging      = faultkind.With[Kind](faultkind.Damages | faultkind.Endangers)
	restarting    = faultkind.With[Kind](faultkind.Restarts)
	interruptions = faultkind.With[Kind](faultkind.Interrupts)
	unthinned     = faultkind.With[Kind](faultkind.Slows | faultkind.Destroys)
)

// Role selects the node that a fault hits, at the time of the fault.
type Role string

// The roles by which a fault can select its target node.
const (
	// Leader and Follower are roles in a partition, MetaLeader in the meta group.
	Leader     Role = "leader"
	Follower   Role = "follower"
	MetaLeader Role = "meta-leader"
	// Forwarder is the node that has last forwarded a message around a dead link.
	Forwarder Role = "forwarder"
)

// Target selects a node, either by its number, which counts from 1, or by its role.
type Target struct {
	Node      int    `json:"node,omitempty"`
	Role      Role   `json:"role,omitempty"`
	Topic     string `json:"topic,omitempty"`
	Partition int32  `json:"partition,omitempty"`
	// Nth selects one of the followers, counted from 0.
	Nth int `json:"nth,omitempty"`
}

// Fault is a fault, or an act of an administrator.
type Fault struct {
	// Number is the fault's number in the plan as generated. The fault's random numbers depend on
	// it, so they stay the same when other faults are removed.
	Number int          `json:"number"`
	Kind   Kind         `json:"kind" needed:"true"`
	At     Milliseconds `json:"at_ms"`
	Length Milliseconds `json:"length_ms,omitempty"`
	Target Target       `json:"target,omitzero"`
	// Client is the number of the client that the fault hits, from 0. Most kinds hit no client.
	Client int `json:"client,omitempty"`
	// OnlyClient: a moment that would pick the client waits for Client instead. A Client above 0 implies it.
	OnlyClient bool   `json:"only_client,omitempty"`
	Moment     Moment `json:"moment,omitempty"`
	// Event is what a fault with an aimed Moment waits for; see Moment.Events. Nth says for which of
	// its occurrences, from 1.
	Event string `json:"event,omitempty"`
	Nth   int    `json:"nth,omitempty"`
	// Delay is the time from the triggering event (Moment) to the fault, in microseconds.
	Delay int64 `json:"delay_us,omitempty"`
	// Until, if above 0, is the time after which the fault no longer waits for its Moment, and does not strike.
	Until Milliseconds `json:"until_ms,omitempty"`
	// What Strength and Inward mean depends on the kind of the fault; see Kind.
	Strength int64 `json:"strength,omitempty"`
	Inward   bool  `json:"inward,omitempty"`
	// OneWay makes a fault of kind CutPair, Bridge or Ring drop messages in only one direction.
	OneWay bool `json:"one_way,omitempty"`
	// All makes a SlowSyncs or a SlowReads hit every node that there is by then. Lasting makes it stay to the
	// end of the run, also after the heal.
	All     bool `json:"all,omitempty"`
	Lasting bool `json:"lasting,omitempty"`
	// BetweenEntries makes a LostSegment fault cut segments exactly between two entries, so that no
	// checksum shows the loss.
	BetweenEntries bool `json:"between_entries,omitempty"`
	// Lose, Mix and Tear say how much unsynced data a crash destroys; see disk.Crash.
	Lose int64 `json:"lose,omitempty"`
	Mix  int64 `json:"mix,omitempty"`
	Tear int64 `json:"tear,omitempty"`
	// Replicas is the number of replicas after a Reassign; 0 keeps it.
	Replicas int `json:"replicas,omitempty"`
	// Rack is the node's new rack in a fault of kind SetRack, "" for none.
	Rack string `json:"rack,omitempty"`
	// Name and Value are what a SetConfig or a ClusterConfig sets. An empty Value restores the default.
	Name  string `json:"name,omitempty"`
	Value string `json:"value,omitempty"`
	// Worse is the loss, delay and so on that a Weather fault adds to all network links.
	Worse netsim.Profile `json:"worse,omitzero"`
}
