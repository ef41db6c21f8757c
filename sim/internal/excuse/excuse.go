// Package excuse names the cases in which a judge of the simulator accepts what would otherwise be a
// violation, because a fault can cause it. The judge enforces the bound, and this package counts the uses.
//
// An excuse follows from what has happened to a host, and never from the kinds of fault in a plan. Each
// needs a test with excusetest.Bound, and a row in docs/reference/verdicts.md.
//
// Only a fault or a client may renew an excuse without limit. If the nodes could, a bug that repeats itself would
// be excused for ever. So each excuse names its End.
package excuse

// Case is the name of an excuse.
type Case string

// Table describes these excuses.
const (
	UnseenEntries   Case = "unseen-entries"
	FaultyFile      Case = "faulty-file"
	CatchingUp      Case = "catching-up"
	Copying         Case = "copying"
	Repairing       Case = "repairing"
	Failover        Case = "failover"
	ImpatientClient Case = "impatient-client"
	NewProducer     Case = "new-producer"
	EarlierBatch    Case = "earlier-batch"
	EarlyTimeout    Case = "early-timeout"
	SkewedLease     Case = "skewed-lease"
	RivalInstance   Case = "rival-instance"
	PausedClient    Case = "paused-client"
	RepeatedRenewal Case = "repeated-renewal"
	OtherCluster    Case = "other-cluster"
	OperatorAbort   Case = "operator-abort"
	FormerRack      Case = "former-rack"
	LostDecision    Case = "lost-decision"
	ShortQueue      Case = "short-queue"
	ImpairedNode    Case = "impaired-node"
	DiskError       Case = "disk-error"
	SecondFault     Case = "second-fault"
	RemovedReplica  Case = "removed-replica"
	FullDisks       Case = "full-disks"
	Recovered       Case = "recovered"
	InRecovery      Case = "in-recovery"
	SilentAsker     Case = "silent-asker"
	LargeChange     Case = "large-change"
	HungRead        Case = "hung-read"
	NoWitnesses     Case = "no-witnesses"
)

// End says what keeps the nodes from prolonging an excuse for ever.
type End string

const (
	// Fixed: the bound counts from a fault or from a client's act, and nothing that nodes do moves it.
	Fixed End = "fixed"
	// Progress: what nodes do renews the excuse, but only while they work off something finite. It needs a test
	// with excusetest.Repeated.
	Progress End = "progress"
	// Recovery: it lasts until the nodes have undone a fault's effect. After the heal, the verdicts stuck and
	// damage-left demand that.
	Recovery End = "recovery"
)

// Table says of each excuse what a judge accepts, and where that ends.
var Table = []struct {
	Name           Case
	End            End
	Accepts, Bound string
}{
	{UnseenEntries, Recovery, "the oracle misses entries, because it reads them from segments",
		"those that one replica had when its segment was damaged or a write to it had failed, until any replica writes them"},
	{FaultyFile, Recovery, "a segment does not hold what the journal says",
		"the file that a fault has hit, or that replica's log, until it is repaired and the cluster has recovered"},
	{CatchingUp, Progress, "a voter lacks entries",
		"250 ms after its log has grown longer than it was since the last fault"},
	{Copying, Progress, "a voter has to copy a whole log",
		"240 ticks after the first offer or the last new piece, plus what the copy rate demands"},
	{Repairing, Progress, "a voter waits for a piece of a segment",
		"2 s for each request, and four requests to one node for one piece"},
	{Failover, Fixed, "a client waits or a leader changes in an overload",
		"2 s and three syncs after a node's stop"},
	{ImpatientClient, Fixed, "a flooding producer waits over 3 s, because its timeouts cut off the answers",
		"3 s after a node has finished a new batch of it, and 6 s in all"},
	{NewProducer, Fixed, "a quiet produce in an overload waits for a producer id first",
		"one more checkpoint"},
	{EarlierBatch, Fixed, "a quiet produce in an overload stays in its client, behind batches in flight",
		"the usual bound, counted from the first acknowledgement of one of them"},
	{EarlyTimeout, Fixed, "a Kafka client's session or transaction ends early",
		"what the nodes' clocks have gained in the last 6 s"},
	{SkewedLease, Fixed, "two members read one partition",
		"one timeout after a node's clock has gained, or the member's has lost"},
	{RivalInstance, Fixed, "a static member is fenced, or reads on",
		"after another join with its instance name; reads for one session"},
	{PausedClient, Fixed, "a call outlasts its timeout",
		"1 s after that client's pause"},
	{RepeatedRenewal, Fixed, "a producer is fenced",
		"the one epoch whose renewal its crashed process has asked for"},
	{OtherCluster, Fixed, "a client gets `WRONG_CLUSTER`",
		"the calls that begin within 5 s after another cluster's answer, and polls until a later one has no error"},
	{OperatorAbort, Fixed, "a drill gets another answer",
		"during its transaction, once an operator has asked to abort it"},
	{FormerRack, Recovery, "a reader is sent to a node of another rack",
		"until the leader has applied the node's move out of the reader's rack"},
	{LostDecision, Fixed, "a marker lacks its decision, or contradicts it",
		"a transaction that began before a recovery of its partition or coordinator: an abort if no shard knows it, or another branch's decision"},
	{ShortQueue, Progress, "a timeout is late, because a lowered limit on proposals lets each check end only a few",
		"while the coordinator's members and transactions keep getting fewer, and one check for each that it has had at once"},
	{ImpairedNode, Recovery, "a group needs a node that is slow, has a faulty disk or clock, or has a new address",
		"until that ends. After the heal, `damage-left` and `stuck` demand the repair and the announcement"},
	{DiskError, Fixed, "a node stops with an error of its disk",
		"the process whose disk has failed a call, or has had less free space than a node needs"},
	{SecondFault, Fixed, "a group does not answer while a rack is away",
		"another fault within the 180 ticks that the group has"},
	{RemovedReplica, Progress, "an idle group does not quiesce",
		"62 ticks after a removed replica's message has woken its leader, until its node has had 40 ticks to remove it"},
	{FullDisks, Fixed, "a Kafka client cannot create a topic",
		"10 s after half of meta's voters had a full disk"},
	{Recovered, Fixed, "a transactional producer is fenced, a share group forgets a member, or a drill gets another answer",
		"the sessions and drills that began before an operator's recovery of a partition had ended"},
	{InRecovery, Recovery, "a client waits for a partition that an operator is recovering",
		"that partition, until its recovery ends. That must happen once the operator has recovered all shards"},
	{SilentAsker, Fixed, "a request for a piece of a segment waits at the link to a node that has fallen silent",
		"200 more ticks, after which that link is given up"},
	{LargeChange, Fixed, "the schema registry cannot write a change",
		"a change whose batch exceeds the limit to which the plan has lowered batches"},
	{HungRead, Fixed, "a follower turns a reader away",
		"while a read of its disk has waited for the node's stall limit and for twice the lag of reads, and one tick more"},
	{NoWitnesses, Fixed, "a restarted node does not vote in its partitions",
		"while it reaches no majority of meta's voters, unless it has reached one for 1 s since its start"},
}

// Counts says how often a run has used each excuse, by name.
type Counts map[string]int

// Use counts an excuse if it applies, and reports whether it does. A judge calls it only after it has found
// something wrong, so that the count shows what was spared.
func (c Counts) Use(name Case, applies bool) bool {
	if applies {
		c[string(name)]++
	}
	return applies
}
