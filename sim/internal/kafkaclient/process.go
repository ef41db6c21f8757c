package kafkaclient

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/timers"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
)

// process is a client from its start to its crash. It implements env.Process.
type process struct {
	Config
	clock   env.Clock
	random  *prng.Stream
	timers  timers.Queue
	history history
	conns   map[connKey]*conn
	// versions has the version in which each kind of request is sent, once it has been drawn. floors
	// has the lowest version with the fields that this client needs, and ceilings the highest that it knows.
	versions, floors, ceilings map[kmsg.Key]int16
	// sendsEpochs: requests name the leader epoch, which older clients do not know.
	sendsEpochs bool
	// usesIDs: produces and fetches name topics by id, if the node allows. idOf and nameOf come from metadata.
	usesIDs bool
	idOf    map[string][16]byte
	nameOf  map[[16]byte]string
	// stragglers are the connections whose last requests are held up on their way.
	stragglers []*straggler
	// sharesConns: produces, fetches and metadata share one connection to a node, as in librdkafka.
	sharesConns bool
	// timeout is how long an answer may take beyond the wait that its request allows.
	timeout, backoff env.Time
	lastError        string
}

func newProcess(c Config, place world.Place) *process {
	r := place.Random
	p := &process{
		Config: c, clock: place.Clock, random: r, history: history{run: c.Run, recorder: c.Run.Recorder},
		conns: make(map[connKey]*conn), versions: make(map[kmsg.Key]int16), floors: make(map[kmsg.Key]int16),
		sharesConns: r.Chance(1, 2),
	}
	p.timeout, p.backoff = p.drawMillis(500, 3_000), p.drawMillis(50, 250)
	p.sendsEpochs = r.Chance(1, 2)
	p.usesIDs, p.idOf, p.nameOf = p.varies(1, 2), make(map[string][16]byte), make(map[[16]byte]string)
	return p
}

func (p *process) drawMillis(low, high int64) env.Time {
	return env.Time(p.random.Between(low, high)) * env.Millisecond
}

// varies draws whether the client does something that needs plan.Habits.Varied.
func (p *process) varies(times, in int64) bool {
	return p.Run.Plan.Habits.Varied && p.random.Chance(times, in)
}

func (p *process) after(d env.Time, do func()) { p.timers.Call(p.clock.Now()+d, do) }

// pause is like after, but takes 20 ms at most once the faults are over. A client then has to work off
// its backlog within the run's bound, even if low thresholds make the nodes refuse most of each burst.
func (p *process) pause(d env.Time, do func()) {
	if p.Run.Healed() {
		d = min(d, 20*env.Millisecond)
	}
	p.after(d, do)
}

// fail reports a violation that this client has seen.
func (p *process) fail(name oracle.Name, about oracle.Subject, format string, args ...any) {
	p.Run.FailAbout(name, about.On(p.Host.Name), "Kafka client "+string(p.Host.Name)+": "+format, args...)
}

// note adds a line about this client to the run's recording, for stories and pages.
func (p *process) note(format string, args ...any) {
	if p.Run.Recording != nil {
		p.Run.Recording.NoteAs(format, p.Host.Name, fmt.Sprintf(format, args...))
	}
}

// Wake implements env.Process.
func (p *process) Wake() {
	for t := p.timers.PopDue(p.clock.Now()); t != nil; t = p.timers.PopDue(p.clock.Now()) {
		t.Do()
	}
}

// Flush implements env.Process.
func (p *process) Flush() {
	if p.timers.Len() > 0 {
		p.clock.WakeAt(p.timers.Next())
	}
}

// The rest of env.Process. A Kafka client has no disk, and gets bytes instead of messages.
func (p *process) Synced(env.Ticket, error)                 {}
func (p *process) Loaded(env.Ticket, []byte, error)         {}
func (p *process) Listed(env.Ticket, []env.FileInfo, error) {}
func (p *process) Receive(env.Endpoint, *api.Message)       {}
func (p *process) Lost(env.Endpoint)                        {}

// history records a client's operations. Each is a process of the history, because they overlap.
type history struct {
	run *testbed.Run
	// recorder is nil if nothing is recorded.
	recorder *histories.Recorder
	// open are the operations under way, oldest first.
	open []histories.Process
}

func (h *history) invoke(call histories.Call) histories.Process {
	if h.recorder == nil {
		return 0
	}
	op := h.recorder.NewProcess()
	h.recorder.Invoke(h.run.Now(), op, call)
	h.open = append(h.open, op)
	return op
}

// invokeOn is invoke for an operation on a partition.
func (h *history) invokeOn(partition place, call histories.Call) histories.Process {
	call.Topic, call.Partition = partition.Topic, partition.Number
	return h.invoke(call)
}

func (h *history) ok(op histories.Process, a histories.Answer) {
	if h.recorder != nil {
		h.recorder.Ok(h.run.Now(), h.end(op), a)
	}
}

func (h *history) fail(op histories.Process, code api.Code) {
	if h.recorder != nil {
		h.recorder.Fail(h.run.Now(), h.end(op), code)
	}
}

func (h *history) info(op histories.Process, code api.Code) {
	if h.recorder != nil {
		h.recorder.Info(h.run.Now(), h.end(op), code)
	}
}

// fetched records the answer to a fetch. In Kafka's protocol, an answer without records may come from
// a deposed leader. It counts as a timeout, whose offsets the checker takes only for lower bounds.
func (h *history) fetched(op histories.Process, a histories.Answer) {
	if len(a.Records) > 0 {
		h.ok(op, a)
		return
	}
	if h.recorder != nil {
		h.recorder.FailedFetch(h.run.Now(), h.end(op), api.Code_TIMED_OUT, a)
	}
}

func (h *history) end(op histories.Process) histories.Process {
	h.open = slices.DeleteFunc(h.open, func(other histories.Process) bool { return other == op })
	return op
}
