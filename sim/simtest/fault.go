package simtest

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/plan"
)

// Fault is a fault as data. It has no effect if its target is down at its time.
type Fault struct {
	// Kind is a single kind.
	Kind Kind
	// Target is a process, a node such as "n2", or a partition such as "payments/0", which stands for its
	// leader at the time. Two more names stand for nodes: "coordinator" for that of all groups and transactions,
	// and "next-produce" for the leader that gets the next produce. With "", the seed chooses.
	Target string
	// Request and Error are for RefuseRequest, FailAnswer, DelayAnswer and LoseAnswer. They are names of Kafka's
	// protocol, such as "Heartbeat" and "NOT_COORDINATOR", which docs/reference/application-faults.md lists. With
	// "", the fault hits the first request that it can, and the seed chooses the error.
	Request, Error string
	// At is when the fault begins, and For is how long it lasts. Each is 0, or from 1 ms to an hour. With
	// a For of 0, the fault lasts until Cluster.Settle.
	At, For time.Duration
	// FromWork makes At count from when the program is at work, as it does in drawn faults. That is when its
	// processes have begun to fetch or produce, however long they took to start.
	FromWork bool
}

// Kind is a kind of fault, or a set of kinds joined with |.
type Kind uint64

// Faults of nodes.
const (
	// Crash: a node loses power, and with it some unsynced writes. It restarts when the fault ends.
	Crash Kind = 1 << iota
	// CrashAll: all nodes crash, and restart one after the other.
	CrashAll
	// Shutdown: a node shuts down gracefully. It restarts when the fault ends.
	Shutdown
	// PauseNode: a node stands still, with its connections open.
	PauseNode
	// Isolate: a node is cut off from the other nodes. Clients still reach it.
	Isolate
	// CutOffNode: a node is cut off from the other nodes, and from the processes that exist by then.
	CutOffNode
	// SlowDisk: a node's disk takes 100 times as long.
	SlowDisk
	// BadNetwork: all links delay and lose messages, and connections break.
	BadNetwork
	// Outage: all nodes are down until the fault ends. It begins as a produce reaches a node, or after 2 s
	// without one. In real time, a drawn outage outlasts the retries of most clients.
	Outage
	// RollingRestart: each node in turn shuts down gracefully and restarts, all within Fault.For. The feeds
	// go on meanwhile.
	RollingRestart
)

// Faults of processes. A killed process restarts when the fault ends; see Cluster.Go.
//
// The kinds that name a commit or a produce wait for that moment from Fault.At on. Without a target, they
// hit the first process that gets there.
const (
	// Kill: a process is killed.
	Kill Kind = 1 << (32 + iota)
	// KillBeforeCommit: a process is killed as it sends a commit of offsets or of a transaction, and the
	// commit is lost. So the records that it has handled are delivered again.
	KillBeforeCommit
	// KillAfterCommit: a process is killed when a commit has succeeded, before it gets the answer. So the
	// records that it has committed but not handled are not delivered again.
	KillAfterCommit
	// KillAfterProduce: a process is killed when a produce has succeeded, before it gets the answer.
	KillAfterProduce
	// Pause: a process's client stands still, and sends no heartbeats. The goroutines of the process run
	// on until they call the client.
	Pause
	// CutOff: a process reaches no node.
	CutOff
	// Slow: the messages from and to a process take up to half a second longer.
	Slow
	// KillBeforeProduce: a process is killed as it sends a produce, and the produce is lost.
	KillBeforeProduce
	// PauseBeforeProduce: a process is paused as it is about to send a produce. If it is in a group, Fault.For
	// counts from when it is expelled and its successor has worked. So the produce is that of a zombie.
	PauseBeforeProduce
	// PauseBeforeCommit: the same for a commit of offsets or of a transaction.
	PauseBeforeCommit
	// ExpireSession: a member of a group is paused as records reach it, until its session has expired, however
	// long that is. Fault.For counts from when its successor has worked.
	ExpireSession
	// Deploy: a busy process is asked to stop, as by Cluster.Stop. Whatever it returns, it starts again.
	// Fault.For counts from its end.
	Deploy
	// LoseProduceAnswer: a produce succeeds, but the connection breaks before the answer. It has no length.
	LoseProduceAnswer
	// LoseCommitAnswer: the same for a commit of offsets or of a transaction.
	LoseCommitAnswer
	// Rebalance: a group takes the partitions from a running member, and gives them to the others. Fault.For
	// after these have worked, the member can join again.
	Rebalance
	// RefuseProduce: the produces of a process to one of its topics fail with TOPIC_AUTHORIZATION_FAILED, as
	// while an ACL is missing. Clients do not retry that.
	RefuseProduce
	// RefuseCommit: the commits of a process, of offsets and of transactions, fail with an error that clients
	// may retry. Kafka's clients get COORDINATOR_NOT_AVAILABLE.
	RefuseCommit
	// AbortTransaction: the coordinator aborts a transaction just before its commit, as at its timeout. It
	// has no length.
	AbortTransaction
	// Backlog: each Cluster.Feed writes half of its records without waiting for the program to start. It has
	// no target, time or length.
	Backlog
)

// AbortedInput writes records of a Cluster.Feed ahead of their time, in a transaction that aborts when the
// fault ends. Its target is the feed's topic.
//
// It is in no set of kinds, because a correct program may read a plain topic with read_uncommitted. Add it to
// Config.Faults if the input comes from transactions. AnyFaults alone draws it with the target
// "@transactional", with which it strikes only if all readers of the topic use transactions.
const AbortedInput Kind = 1 << 56

// Targets that are no names.
const (
	ifTransactional = "@transactional"
	coordinator     = "coordinator"
	nextProduce     = "next-produce"
)

// Sets of kinds. Later releases may add to them.
const (
	NodeFaults    = Crash | CrashAll | Shutdown | PauseNode | Isolate | CutOffNode | SlowDisk | BadNetwork | Outage | RollingRestart
	ProcessFaults = Kill | aimedKills | Pause | CutOff | Slow | expulsions | Deploy | lostAnswers | refusals |
		AbortTransaction | Backlog | requestFaults | HeavyLoad | SingleInstance
	AnyFaults = NodeFaults | ProcessFaults | ServiceFaults
)

const (
	allKinds    = AnyFaults | AbortedInput
	aimedKills  = KillBeforeCommit | KillAfterCommit | KillBeforeProduce | KillAfterProduce
	expulsions  = PauseBeforeProduce | PauseBeforeCommit | ExpireSession | Rebalance
	lostAnswers = LoseProduceAnswer | LoseCommitAnswer
	refusals    = RefuseProduce | RefuseCommit
	// instant has the kinds without a length.
	instant = lostAnswers | LoseServiceAnswer | AbortTransaction | Backlog | SingleInstance
)

const millisecond = netsim.Time(time.Millisecond)

// kinds describes each kind.
var kinds = map[Kind]struct {
	name string
	// weight is its share of the drawn faults. It is high if a common bug shows under no other kind. It is
	// 0 for the kinds that take turns.
	weight int
	// moment is what it waits for, or 0.
	moment moment
	// fault is its form for the nemesis and the story.
	fault plan.Fault
}{
	Crash:      {"Crash", 1, 0, plan.Fault{Kind: plan.Crash, Lose: 50, Mix: 25, Tear: 50}},
	CrashAll:   {"CrashAll", 1, 0, plan.Fault{Kind: plan.CrashAll, Lose: 50, Mix: 25, Tear: 50}},
	Shutdown:   {"Shutdown", 1, 0, plan.Fault{Kind: plan.Shutdown}},
	PauseNode:  {"PauseNode", 1, 0, plan.Fault{Kind: plan.Pause}},
	Isolate:    {"Isolate", 1, 0, plan.Fault{Kind: plan.Isolate}},
	CutOffNode: {"CutOffNode", 1, 0, plan.Fault{Kind: plan.CutOff}},
	SlowDisk:   {"SlowDisk", 1, 0, plan.Fault{Kind: plan.SlowDisk, Strength: 100}},
	BadNetwork: {"BadNetwork", 1, 0, plan.Fault{Kind: plan.Weather, Worse: netsim.Profile{Jitter: 50 * millisecond, Loss: 100_000, Break: 30_000}}},

	Kill:             {"Kill", 2, 0, plan.Fault{Kind: "killed, and down"}},
	KillBeforeCommit: {"KillBeforeCommit", 2, beforeCommit, plan.Fault{Kind: "killed just before a commit, and down"}},
	KillAfterCommit:  {"KillAfterCommit", 6, afterCommit, plan.Fault{Kind: "killed just after a commit, and down"}},
	KillAfterProduce: {"KillAfterProduce", 2, afterProduce, plan.Fault{Kind: "killed just after a produce, and down"}},
	Pause:            {"Pause", 1, 0, plan.Fault{Kind: "paused"}},
	CutOff:           {"CutOff", 1, 0, plan.Fault{Kind: "cut off from all nodes"}},
	Slow:             {"Slow", 1, 0, plan.Fault{Kind: "slow links", Worse: netsim.Profile{Latency: 100 * millisecond, Jitter: 400 * millisecond}}},

	KillBeforeProduce:  {"KillBeforeProduce", 2, beforeProduce, plan.Fault{Kind: "killed just before a produce, and down"}},
	PauseBeforeProduce: {"PauseBeforeProduce", 5, beforeProduce | beforeEnlist, plan.Fault{Kind: "paused just before a produce"}},
	PauseBeforeCommit:  {"PauseBeforeCommit", 1, beforeCommit, plan.Fault{Kind: "paused just before a commit"}},
	ExpireSession:      {"ExpireSession", 2, afterDelivery, plan.Fault{Kind: "paused beyond its session"}},
	Deploy:             {"Deploy", 6, afterDelivery, plan.Fault{Kind: "stopped for a deploy"}},
	LoseProduceAnswer:  {"LoseProduceAnswer", 6, afterProduce, plan.Fault{Kind: "the answer to a produce is lost"}},
	LoseCommitAnswer:   {"LoseCommitAnswer", 2, afterCommit, plan.Fault{Kind: "the answer to a commit is lost"}},
	Rebalance:          {"Rebalance", 4, beforeHeartbeat, plan.Fault{Kind: "loses its partitions in a rebalance"}},
	AbortedInput:       {"AbortedInput", 5, 0, plan.Fault{Kind: "input in a transaction that will abort"}},

	Outage:           {"Outage", 0, onArrival, plan.Fault{Kind: "down in an outage"}},
	RollingRestart:   {"RollingRestart", 0, 0, plan.Fault{Kind: plan.RollingRestart}},
	RefuseProduce:    {"RefuseProduce", 0, onArrival, plan.Fault{Kind: "TOPIC_AUTHORIZATION_FAILED for its produces"}},
	RefuseCommit:     {"RefuseCommit", 0, onArrival, plan.Fault{Kind: "COORDINATOR_NOT_AVAILABLE for its commits"}},
	AbortTransaction: {"AbortTransaction", 0, beforeEnd, plan.Fault{Kind: "its transaction times out just before the commit"}},
	Backlog:          {"Backlog", 0, 0, plan.Fault{Kind: "a backlog at the start"}},

	RefuseRequest:  {"RefuseRequest", 0, onRequest, plan.Fault{Kind: "{error} for its {request} requests"}},
	FailAnswer:     {"FailAnswer", 0, onRequest, plan.Fault{Kind: "its {request} requests take effect, but get {error}"}},
	DelayAnswer:    {"DelayAnswer", 0, onRequest, plan.Fault{Kind: "the answers to its {request} requests are delayed"}},
	LoseAnswer:     {"LoseAnswer", 0, onRequest, plan.Fault{Kind: "the answers to its {request} requests are lost"}},
	HeavyLoad:      {"HeavyLoad", 0, 0, plan.Fault{Kind: "the feeds write in large bursts"}},
	SingleInstance: {"SingleInstance", 0, 0, plan.Fault{Kind: "stopped for good, so that its peer works alone"}},

	SlowService:       {"SlowService", 0, beforeCall, plan.Fault{Kind: "calls to {} are slow"}},
	BreakService:      {"BreakService", 0, beforeCall, plan.Fault{Kind: "connections to {} break"}},
	LoseServiceAnswer: {"LoseServiceAnswer", 0, afterCall, plan.Fault{Kind: "an answer of {} is lost"}},
	KillBeforeCall:    {"KillBeforeCall", 0, beforeCall, plan.Fault{Kind: "killed just before a call to {}, and down"}},
	KillAfterCall:     {"KillAfterCall", 0, afterCall, plan.Fault{Kind: "killed just after a call to {}, and down"}},
	KillDuringCall:    {"KillDuringCall", 0, beforeCall, plan.Fault{Kind: "its call to {} hangs"}},
	HangService:       {"HangService", 0, beforeCall, plan.Fault{Kind: "calls to {} hang"}},
}

// Kinds returns the single kinds in a set, for example for rapid.SampledFrom.
func (k Kind) Kinds() (list []Kind) {
	for ; k != 0; k &= k - 1 {
		list = append(list, k&-k)
	}
	return list
}

// String returns the names of the kinds, such as "Crash|Kill".
func (k Kind) String() string { return k.format("") }

// GoString returns the kinds as Go source.
func (k Kind) GoString() string { return k.format("simtest.") }

func (k Kind) format(prefix string) string {
	var names []string
	for _, one := range k.Kinds() {
		names = append(names, prefix+cmp.Or(kinds[one].name, fmt.Sprintf("Kind(%d)", uint64(one))))
	}
	return cmp.Or(strings.Join(names, "|"), "0")
}

// GoString returns the fault as Go source, with its times in whole milliseconds.
func (f Fault) GoString() string {
	target := ""
	if f.Target != "" {
		target = fmt.Sprintf(" Target: %q,", f.Target)
	}
	if f.Request != "" {
		target += fmt.Sprintf(" Request: %q,", f.Request)
	}
	if f.Error != "" {
		target += fmt.Sprintf(" Error: %q,", f.Error)
	}
	if f.FromWork {
		target += " FromWork: true,"
	}
	return fmt.Sprintf("simtest.Fault{Kind: %#v,%s At: %d * time.Millisecond, For: %d * time.Millisecond}", f.Kind, target, f.At.Milliseconds(), f.For.Milliseconds())
}

func (f Fault) check(nodes int) error {
	if _, known := kinds[f.Kind]; !known {
		return fmt.Errorf("the fault's kind is %v; give one of %v", f.Kind, allKinds)
	}
	for _, d := range []time.Duration{f.At, f.For} {
		if d != 0 && d < time.Millisecond || d > maxTime {
			return fmt.Errorf("%v at %v for %v: each time must be 0, or from 1ms to %v", f.Kind, f.At, f.For, maxTime)
		}
	}
	t := nodeTarget(f.Target)
	isRole := slices.Contains([]string{"", coordinator, nextProduce}, f.Target)
	isNode := isRole || t.Topic != "" || 1 <= t.Node && t.Node <= nodes
	if f.Kind&NodeFaults != 0 && !isNode {
		return fmt.Errorf(`%v hits a node, and %q is none; give n1 to n%d, a partition such as "orders/0" `+
			"for its leader, %s or %s", f.Kind, f.Target, nodes, coordinator, nextProduce)
	}
	return f.checkRequest()
}

// nodeTarget parses the name of a node or a partition. For any other text it returns the zero value.
func nodeTarget(name string) plan.Target {
	topic, number, _ := strings.Cut(name, "/")
	if p, err := strconv.ParseUint(number, 10, 31); err == nil {
		return plan.Target{Role: plan.Leader, Topic: topic, Partition: int32(p)}
	}
	if n, err := strconv.Atoi(strings.TrimPrefix(name, "n")); err == nil && name[0] == 'n' {
		return plan.Target{Node: n}
	}
	return plan.Target{}
}
