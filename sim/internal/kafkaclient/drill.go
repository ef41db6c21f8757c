package kafkaclient

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
)

// DrillCompleted is the mark that a run counts each time a drill has taken all its steps.
const DrillCompleted = "Kafka client completed a drill"

// patience is the timeout of a drill's transactions and rebalances.
const patience = 4 * env.Second

// drill takes a new group through a drawn sequence of steps. It plays all members and the operator, so it
// knows each right answer. It ends when the outcome of a change is unknown, because that change may still happen.
type drill struct {
	coordinator
	// steps are those that have not begun. Each calls next or end.
	steps []func()
	// done is nil once the drill has ended.
	done func()
	// partitions are those that all topics had from their creation.
	partitions []place
	offsets    map[place]position
	beganAt    env.Time
	// deadline is the true time from which a timeout may have changed the group, or 0.
	deadline env.Time
	// transacts: the drill has a transaction open.
	transacts bool
	// requests has the names of those that were sent, for messages.
	requests []string
}

func runDrill(r *router, name string, done func()) {
	d := &drill{router: r, name: name, purpose: r.purpose, done: done, offsets: make(map[place]position), beganAt: r.Run.World.Agenda.Now()}
	d.partitions = slices.DeleteFunc(r.all(), d.isAdded)
	for range 2 { // the group may change its protocol while it is empty
		d.steps = append(d.steps, pick(d.random, []func() []func(){d.withoutMembers, d.withClassicMembers, d.withAssignedMembers})()...)
	}
	if d.Run.Oracle.Meta().Level() >= api.ShareLevel && d.random.Chance(1, 3) {
		d.steps = append(d.steps, d.withSilentMember()...)
	}
	d.steps = append(d.steps, d.checkOffsets, d.list("Empty"), d.deleteGroup(none), d.checkOffsets, pick(d.random, []func(){d.list(), d.deleteGroup(groupIDNotFound)}))
	d.checkOffsets()
}

// isAdded reports whether a partition is newer than its topic, so that a node may not know it yet.
func (d *drill) isAdded(p place) bool {
	return p.Topic == d.topics[0] && int(p.Number) >= d.Run.Plan.Workload.Partitions
}

// next begins the next step. Sometimes it waits, so that the coordinator may change, and then finds it by a read.
func (d *drill) next() {
	switch {
	case d.done == nil:
	case len(d.steps) == 0:
		d.Run.Counts.Marks[DrillCompleted]++
		d.end()
	case !d.Run.Healed() && d.random.Chance(1, 12):
		d.after(d.drawMillis(0, 1_000), d.checkOffsets)
	case !d.Run.Healed() && len(d.offsets) > 0 && d.Run.Counts.Faults[string(plan.FailCalls)] > 0 && d.random.Chance(3, 4):
		d.after(0, d.checkOffsets) // the next change may well end the drill, but a read can be repeated
	default:
		d.after(0, d.steps[0])
		d.steps = d.steps[1:]
	}
}

func (d *drill) end() {
	if done := d.done; done != nil {
		d.done = nil
		done()
	}
}

func (d *drill) setDeadline() { d.deadline = d.Run.World.Agenda.Now() + patience }

// once sends a request to the coordinator, and does not repeat it.
func once[R answer](d *drill, q kmsg.Request, read func(*conn, R)) {
	onceBy(d, d.connTo(d.address, d.purpose), q, read)
}

func onceBy[R answer](d *drill, c *conn, q kmsg.Request, read func(*conn, R)) {
	d.requests = append(d.requests, kmsg.NameForKey(q.Key()))
	ask(c, q, func(a R) {
		var lost R
		if a == lost || d.done == nil {
			d.end()
			return
		}
		read(c, a)
	})
}

// gets reports whether an answer has one of the wanted codes. If not, the drill ends.
func (d *drill) gets(q kmsg.Request, got int16, want ...code) bool {
	switch e := code(got); {
	case slices.Contains(want, e):
		return true
	case slices.Contains(coordinatorErrors, e) || e == concurrentTransactions:
		d.end()
	default:
		d.compare(q, words("error code", e), words(want))
	}
	return false
}

// expects goes on if an answer has one of the wanted codes.
func (d *drill) expects(q kmsg.Request, got int16, want ...code) {
	if d.gets(q, got, want...) {
		d.next()
	}
}

// compare goes on if an answer is the wanted one. Otherwise it fails the run, unless a timeout may be the cause.
func (d *drill) compare(q kmsg.Request, got, want string) {
	if got == want {
		d.next()
		return
	}
	if d.done != nil && !d.Run.Plan.Unrestricted && !d.mayBeInterrupted() {
		d.fail(WrongAnswer, oracle.About(oracle.Clients).On(d.address), "%s v%d for group %s is answered with %s, and not with %s; the group's requests were %s",
			kmsg.NameForKey(q.Key()), q.GetVersion(), d.name, got, want, strings.Join(d.requests, ", "))
	}
	d.end()
}

// mayBeInterrupted reports whether a timeout or an operator may have changed the group.
func (d *drill) mayBeInterrupted() bool {
	return d.deadline > 0 && mayHaveExpired(d.Run, d.deadline) ||
		d.Run.Excuses().Use(excuse.OperatorAbort, d.transacts && d.Run.Oracle.AbortAsked(d.name)) ||
		d.Run.Excuses().Use(excuse.Recovered, d.Run.Oracle.RecoveredSince(d.beganAt))
}

func words(values ...any) string { return strings.TrimSpace(fmt.Sprintln(values...)) }

func (d *drill) deleteGroup(want code) func() {
	return func() {
		q := &kmsg.DeleteGroupsRequest{Groups: []string{"nobody", d.name}}
		if want == none {
			clear(d.offsets)
		}
		once(d, q, func(c *conn, a *kmsg.DeleteGroupsResponse) { d.expects(q, exactly(c, 2, a.Groups)[1].ErrorCode, want) })
	}
}

// list expects the group once if a state is given, and otherwise not at all. A node lists only the shards that
// it leads, so the answer counts only if the term of the group's shard is still that of the last read.
func (d *drill) list(state ...string) func() {
	return func() {
		q, before := &kmsg.ListGroupsRequest{StatesFilter: state}, d.term()
		d.readOffsets(d.offsetFetch(d.partitions), d.partitions, func([]position, code) {
			once(d, q, func(_ *conn, a *kmsg.ListGroupsResponse) {
				listed := slices.DeleteFunc(a.Groups, func(g kmsg.ListGroupsResponseGroup) bool { return g.Group != d.name })
				if d.term() != before {
					d.next()
				} else if d.gets(q, a.ErrorCode, none) {
					d.compare(q, words(len(listed), "entries"), words(len(state), "entries"))
				}
			})
		})
	}
}

func (d *drill) term() (term api.Term) {
	if shards := d.Run.PartitionsOf(api.GroupsTopic); len(shards) > 0 {
		_, term, _ = d.Run.Oracle.Leader(d.Run.GroupOf(shards[api.GroupShard(d.name, len(shards))]))
	}
	return term
}
