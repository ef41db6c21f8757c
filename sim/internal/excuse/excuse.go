// Package excuse names the cases in which a judge of the simulator accepts what would otherwise be a
// violation, because a fault can cause it. The judge enforces the bound, and this package counts the uses.
//
// An excuse follows from what has happened to a host, and never from the kinds of fault in a plan. Each
// needs a test with excusetest.Bound, and a row in docs/verdicts.md.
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
)

// Table says of each excuse what a judge accepts, and where that ends.
var Table = []struct {
	Name           Case
	Accepts, Bound string
}{
	{UnseenEntries, "the oracle misses entries, because it reads them from segments",
		"those that one replica had when its segment was damaged or a write to it had failed, until any replica writes them"},
	{FaultyFile, "a segment does not hold what the journal says",
		"only the file that a fault has hit, or the log of that replica"},
	{CatchingUp, "a voter lacks entries",
		"250 ms after its log has grown"},
	{Copying, "a voter has to copy a whole log",
		"240 ticks after the offer or the last new piece, plus what the copy rate demands"},
	{Repairing, "a voter waits for a piece of a segment",
		"2 s for each request, and four requests to one node for one piece"},
	{Failover, "a client waits or a leader changes in an overload",
		"2 s and three syncs after a node's stop"},
	{EarlyTimeout, "a Kafka client's session or transaction ends early",
		"what the nodes' clocks have gained in the last 6 s"},
	{SkewedLease, "two members read one partition",
		"one timeout after a node's clock has gained, or the member's has lost"},
	{RivalInstance, "a static member is fenced, or reads on",
		"after another join with its instance name; reads for one session"},
	{PausedClient, "a call outlasts its timeout",
		"1 s after that client's pause"},
	{RepeatedRenewal, "a producer is fenced",
		"the one epoch whose renewal its crashed process has asked for"},
	{OtherCluster, "a client gets `WRONG_CLUSTER`",
		"a process that another cluster has answered"},
	{OperatorAbort, "a drill gets another answer",
		"during its transaction, once an operator has asked to abort it"},
	{FormerRack, "a reader is sent to a node of another rack",
		"a node that has been in the reader's rack"},
	{LostDecision, "a marker lacks its decision, or contradicts it",
		"after a recovery of its partition or coordinator: the abort of a transaction that no shard knows, or another branch's decision"},
	{ShortQueue, "a timeout is late, because a lowered limit on proposals lets each check end only a few",
		"while the coordinator's members and transactions keep getting fewer"},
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
