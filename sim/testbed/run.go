// Package testbed has what all parts of a run share: its plan, its world and its oracle, the phases
// of the run, and what the run records.
//
// It owns the clients' history, the log of events for people, the counts and the first failure. It
// never starts a process and never causes a fault.
//
// This package is not a stable API.
package testbed

import (
	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/world"
)

// Names of failures that any part of a run may find.
const (
	// Panicked: a process panicked.
	Panicked oracle.Name = "panic"
	// Stuck: all faults had ended, and nothing made progress, although the cluster had not recovered, an
	// operation had no answer, or a client had not found a partition.
	Stuck oracle.Name = "stuck"
)

// Run is what all parts of one run share.
type Run struct {
	Plan   *plan.Plan
	World  *world.World
	Oracle *oracle.Oracle
	// Former is nil until the run goes on after a plan.LostMajority. Plan is then its sequel.
	Former *plan.Plan
	// BlackBox: the verdict depends only on the clients' history.
	BlackBox bool
	// StopAt is the virtual time at which the run ends early, 0 if it does not.
	StopAt env.Time
	// Program is nil unless a user's program takes the place of the plan's workload.
	Program *Program
	// Measure returns the positions in all backlogs, for Await.
	Measure func() Positions
	// NodeWatcher may be nil.
	NodeWatcher NodeWatcher
	// RackRead, if not nil, is told when a node has served a reader with a rack, or has referred it to another.
	RackRead func(node env.Endpoint, id api.GroupID, rack string, took env.Time, referred bool)
	// MetaApplied returns an index of meta that a node's current process has applied, or 0.
	MetaApplied func(node env.Endpoint) api.Index

	Phases
	*History
	Counts Counts
	// StallsUntil has, by host, the end of the latest pause that a worker makes on purpose while it stages offsets.
	StallsUntil map[env.Endpoint]env.Time
	// MetOtherCluster has, by host, when a message of another cluster last reached the current process.
	MetOtherCluster map[env.Endpoint]env.Time
	// FullUntil has, by host, the planned end of the latest fault that fills its disk.
	FullUntil map[env.Endpoint]env.Time

	failure *oracle.Violation
	// lags are those that any disk has had.
	lags []disk.Lag
	// eventsAtProgress is the number of events that had run when a backlog last shrank.
	eventsAtProgress uint64
	events           []Event
}

// NodeWatcher is told of those events of nodes that no message shows, once the node has handled them.
type NodeWatcher interface {
	Woke(node env.Endpoint, tick env.Time)
	Lost(connection env.Endpoint)
}

// Program is what the parts of a run know of a user's program.
type Program struct {
	// Hosts are the names of the program's machines.
	Hosts []string
	// Configure changes the settings of a node.
	Configure func(*broker.Config)
	// CreatesTopics: a topic is created when a Kafka client asks for it.
	CreatesTopics bool
	// Refuse, if not nil, sees each request that reaches a node. If it returns an error, that is the answer.
	Refuse func(from env.Endpoint, q *api.Request) *api.Error
}

// New returns the shared state of a run. The clients' history also feeds the run's trace hash.
func New(p *plan.Plan, w *world.World, o *oracle.Oracle) *Run {
	r := &Run{Plan: p, World: w, Oracle: o, Counts: newCounts(), agenda: w.Agenda}
	r.History, r.StallsUntil = newHistory(w), make(map[env.Endpoint]env.Time)
	r.MetOtherCluster, r.FullUntil = make(map[env.Endpoint]env.Time), make(map[env.Endpoint]env.Time)
	r.MetaApplied = func(env.Endpoint) api.Index { return 0 }
	o.ShardCommands, o.Codecs, o.FastestClock = r.NodeLimits().ShardCommands, NewCodecs(), p.FastestClock()
	r.Counts.Excuses = o.Excuses()
	return r
}

// FailAbout records the run's first failure. With BlackBox set, a panic replaces an earlier failure,
// because only panics end such a run. Failures from StopAt on are ignored, because the early stop
// cuts waits short and would make them look like timeouts.
func (r *Run) FailAbout(name oracle.Name, about oracle.Subject, format string, args ...any) {
	if r.Stopped() {
		return
	}
	if r.failure == nil || r.BlackBox && name == Panicked {
		r.failure = about.Violation(name, r.World.Agenda.Now(), format, args...)
	}
}

// Fail is FailAbout for a failure that is about no host, group or member.
func (r *Run) Fail(name oracle.Name, format string, args ...any) {
	r.FailAbout(name, oracle.About(), format, args...)
}

// Violation is the failure that ends the run, nil if there is none.
func (r *Run) Violation() *oracle.Violation {
	switch v := r.Oracle.Violation(); {
	case v != nil && !r.BlackBox && !r.Plan.Unrestricted:
		return v
	case r.failure != nil && (r.failure.Name == Panicked || !r.Ready() || !r.BlackBox):
		return r.failure
	}
	return nil
}

// Over reports whether the run has ended early: by a failure, or at StopAt.
func (r *Run) Over() bool { return r.Violation() != nil || r.Stopped() }

// Stopped reports whether the time StopAt has come.
func (r *Run) Stopped() bool { return r.StopAt > 0 && r.World.Agenda.Now() >= r.StopAt }

const (
	// maxEvents is far above the number of events in a normal run. A run that exceeds it while no
	// backlog shrinks is in an endless loop, perhaps without any progress of time.
	maxEvents = 3_000_000
	// maxEventsWithProgress ends a run whose backlog has no end.
	maxEventsWithProgress = 5 * maxEvents
	// waitingEventsPerSecond is more than nodes and clients cause while they retry with pauses.
	waitingEventsPerSecond = 10_000
)

// allowedEvents returns the number of events at which the run counts as endless.
func (r *Run) allowedEvents() uint64 {
	allowed := min(r.eventsAtProgress+maxEvents, maxEventsWithProgress)
	if r.Plan.Unrestricted {
		// Such a run may wait in vain for its recovery, and slow disks stretch that wait to many minutes.
		allowed += waitingEventsPerSecond * uint64(r.World.Agenda.Now()/env.Second)
	}
	return allowed
}

// Until runs events until a condition is true or the time limit is over. It reports whether the
// condition became true.
func (r *Run) Until(limit env.Time, done func() bool) bool {
	came := false
	end := r.World.Agenda.Now() + limit
	if r.StopAt > 0 {
		end = min(end, r.StopAt)
	}
	r.World.Run(end, func() bool {
		if events := r.World.Agenda.Taken(); events >= r.allowedEvents() {
			r.FailAbout(Stuck, oracle.About(oracle.Endless),
				"the run has not ended after %d events, so something probably repeats without end", events)
			return true
		}
		came = came || done()
		return came || r.Over()
	})
	return came && !r.Over()
}
