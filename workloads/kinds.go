package workloads

// Kinds of workloads. The kind of the standard workload, on a log without retention, is "".
const (
	// Retention: the topic has retention limits, its configs change, and it gets more partitions.
	// The time stamps of records are not in order, and clients look records up by time stamp.
	Retention = "retention"
	// Group: a consumer group reads the log while the producers write to it.
	Group = "group"
	// Membership: the cluster changes all the time. Nodes join, leave and are lost. Replicas and
	// leaders move.
	Membership = "membership"
	// Mixed combines Retention, Group and Membership.
	Mixed = "mixed"
	// Transactions: chained steps read, process and write in transactions, on topics of their own.
	Transactions = "transactions"
	// Compaction: clients overwrite and delete keys of a compacted topic, with and without transactions.
	Compaction = "compaction"
)

// Kinds are all kinds of workloads except the standard one.
var Kinds = []string{Retention, Group, Membership, Mixed, Transactions, Compaction}

// Retains reports whether the topic has retention limits. If it has, its configs change during the
// run, and it gets more partitions.
func (c Config) Retains() bool { return c.Kind == Retention || c.Kind == Mixed }

// Grouped reports whether a consumer group reads the topic. Beside a pipeline, the group is optional.
func (c Config) Grouped() bool {
	return c.Kind == Group || c.Kind == Mixed || c.Members > 0 && (c.Kind == Transactions || c.Kind == Compaction)
}

// Moves reports whether nodes join and leave the cluster during the run, and replicas and leaders
// move.
func (c Config) Moves() bool { return c.Kind == Membership || c.Kind == Mixed }
