// Package runner carries out the operations of a workload on a client core (package core), and
// records their results. It acts only in the core's callbacks, so the driver that runs the core
// also runs the runner. It does not judge results.
//
// This package is not a stable API.
package runner

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/workloads"
)

// Log is where operations are recorded. The whole run has one recorder and one clock.
type Log struct {
	Recorder *histories.Recorder
	Now      func() histories.Time
	// Watch, if set, is called when a Runner begins an operation, or a Member's consumer a commit. It
	// returns the function that gets the result.
	Watch func(Operation) (ended func(core.Result))
}

// Operation is an operation as the application has begun it.
type Operation struct {
	Call histories.Call
	// Op is nil unless the operation is one of a workload.
	Op *workloads.Op
	// Timeout is 0 if the client library chooses it.
	Timeout env.Time
}

func (l Log) watch(o Operation) func(core.Result) {
	if l.Watch == nil {
		return func(core.Result) {}
	}
	return l.Watch(o)
}

// Config is one client's part of a workload.
type Config struct {
	Log Log
	// Ops of this client, ascending by number.
	Ops []workloads.Op
	// Window is how many operations may be under way at the same time, at least 1.
	Window int
	// There reports whether a partition of a shared topic exists yet. Operations on a missing
	// partition are skipped. If There is nil, all partitions exist.
	There func(topic string, p api.Partition) bool
	// Keyed gives each record a key of its own.
	Keyed bool
	// MayStamp: a topic may get LogAppendTime.
	MayStamp bool
	// Headers gives some records headers.
	Headers bool
	// Timeout of each operation.
	Timeout env.Time
	// Done is called when the last operation has ended.
	Done func()
	// TopicConfigs are set on the topics that the client creates.
	TopicConfigs []*api.TopicConfig
}

// Runner is one client of a workload. If the client crashes and comes back, the same Runner
// continues with a new core.Client.
type Runner struct {
	config Config
	client *core.Client
	// life changes with every new core.Client. Callbacks from an earlier client are ignored.
	life  int
	next  int
	slots []*slot
	// alarm: a timer is set for the next operation.
	alarm bool
	over  bool

	places map[place]*known
	owned  map[string]*owned
	// made maps each topic that the client created to the name that the topic has in the history.
	made map[api.TopicID]string
	// producer is the producer id that the last Init or Renew returned, or 0.
	producer api.ProducerID
	epoch    api.Epoch
}

// slot runs one operation at a time; a client has Config.Window slots. The history records a slot
// as one process, in Jepsen's sense. After an operation with an unknown outcome, the slot takes a
// new process id.
type slot struct {
	process histories.Process
	// acted: the slot has a process id in the history, and the fields process and stood are valid.
	// If acted is false, the next operation allocates a new id.
	// busy: an operation is in flight.
	acted, busy bool
	// stood[p] is the offset after the last record that the process received from partition p.
	stood map[place]api.Offset
}

type place struct {
	topic     string
	partition api.Partition
}

// known is a client's knowledge of a partition.
type known struct {
	// start and end are the greatest log start and end in any answer so far.
	start, end api.Offset
	// position is the offset at which the next poll begins.
	position api.Offset
	// trimmed: position lies below the log start.
	trimmed bool
}

// owned is the state of a topic that this client creates and deletes.
type owned struct {
	// incarnation counts the successful creations.
	incarnation int
	partitions  int
	there       bool
	// pending: a creation or deletion is under way.
	pending bool
	// lost: a creation or deletion had an unknown outcome, so the client no longer uses this name.
	lost bool
}

// New makes a runner. It is idle until Start.
func New(config Config) *Runner {
	r := &Runner{config: config, places: map[place]*known{}, owned: map[string]*owned{}, made: map[api.TopicID]string{}}
	for range max(1, config.Window) {
		r.slots = append(r.slots, &slot{})
	}
	return r
}

// Start begins the operations on a client core, or continues them after a crash. The driver must
// flush the core afterwards, as after any call.
func (r *Runner) Start(client *core.Client) {
	r.client = client
	r.alarm = false
	r.step()
}

// Crash records that the client has crashed. The operations under way get an unknown outcome. To
// resume, call Start with a new core.Client.
func (r *Runner) Crash() {
	r.life++
	for _, s := range r.slots {
		if s.busy {
			r.info(s, api.Code_DISCONNECTED)
			s.busy = false
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.owned)) {
		own := r.owned[name]
		own.lost, own.pending = own.lost || own.pending, false
	}
}

// Recorded returns the name that a topic has in the history, or "" if another client created it.
func (r *Runner) Recorded(id api.TopicID) string { return r.made[id] }

// Left counts the operations that have not begun.
func (r *Runner) Left() int { return len(r.config.Ops) - r.next }

// step begins the operations that are due, as long as there is a free slot.
func (r *Runner) step() {
	for r.next < len(r.config.Ops) {
		s := r.freeSlot()
		if s == nil {
			return
		}
		op := &r.config.Ops[r.next]
		if pause := op.At - r.config.Log.Now(); pause > 0 {
			r.stepAfter(env.Time(pause))
			return
		}
		r.next++
		r.begin(s, op)
	}
	r.finish()
}

func (r *Runner) freeSlot() *slot {
	for _, s := range r.slots {
		if !s.busy {
			return s
		}
	}
	return nil
}

func (r *Runner) stepAfter(pause env.Time) {
	if r.alarm {
		return
	}
	r.alarm = true
	life := r.life
	r.client.After(pause, func() {
		if r.life == life {
			r.alarm = false
			r.step()
		}
	})
}

// finish calls Done once, when the last operation has ended.
func (r *Runner) finish() {
	for _, s := range r.slots {
		if s.busy {
			return
		}
	}
	if !r.over {
		r.over = true
		if r.config.Done != nil {
			r.config.Done()
		}
	}
}

// invoke records the start of an operation, and returns the callback for its result. The callback
// calls judge, which must record the result.
func (r *Runner) invoke(s *slot, op *workloads.Op, call histories.Call, judge func(core.Result)) func(core.Result) {
	if !s.acted {
		s.process = r.config.Log.Recorder.NewProcess()
		s.acted, s.stood = true, map[place]api.Offset{}
	}
	s.busy = true
	r.config.Log.Recorder.Invoke(r.config.Log.Now(), s.process, call)
	life, ended := r.life, r.config.Log.watch(Operation{call, op, r.config.Timeout})
	return func(result core.Result) {
		if r.life != life {
			return
		}
		judge(result)
		ended(result)
		s.busy = false
		r.step()
	}
}

func (r *Runner) ok(s *slot, answer histories.Answer) {
	r.config.Log.Recorder.Ok(r.config.Log.Now(), s.process, answer)
}

func (r *Runner) fail(s *slot, code api.Code) {
	r.config.Log.Recorder.Fail(r.config.Log.Now(), s.process, code)
}

// info records that the outcome of an operation is unknown. The operation may still take effect
// later. So its process in the history must not begin another operation, and the slot continues as
// a new process.
func (r *Runner) info(s *slot, code api.Code) {
	r.config.Log.Recorder.Info(r.config.Log.Now(), s.process, code)
	s.acted = false
}

// recordFailedChange records the failure of an operation that changes something. If the change may
// have happened nevertheless, it records the outcome as unknown.
func (r *Runner) recordFailedChange(s *slot, result core.Result) {
	if result.Definite {
		r.fail(s, result.Err.Code)
		return
	}
	code := result.Err.GetCode()
	if code == api.Code_OK {
		// acks=none: there is no answer.
		code = api.Code_TIMED_OUT
	}
	r.info(s, code)
}
