package clients

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/registry"
	"github.com/reprise-mq/reprise/broker/registry/keeper"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/internal/promises"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// longestKeeperPause bounds how late a keeper notices the heal.
const longestKeeperPause = 5 * env.Second

// keeperApp is a client that serves a schema registry as a node does, and asks it itself. The checker judges the answers.
type keeperApp struct {
	*Client
	run     *testbed.Run
	schemas *schemaLoad
	random  *prng.Stream
	// core, keeper and open are those of the current process. open has the requests under way, in their order.
	core   *core.Client
	keeper *keeper.Keeper
	open   []*registryRequest
	// idle has the processes of the history whose last operation has a known outcome.
	idle []histories.Process
	// counted is what the run's marks have of the keeper's counters.
	counted keeper.Stats
	// lastError is that of the latest request that has failed.
	lastError error
}

type registryRequest struct {
	process histories.Process
	// decided: the keeper has been given records to write.
	decided bool
	// records are those of the latest decision.
	records []registry.Record
}

func (c *Clients) newKeeper(one *Client) application {
	if c.schemas == nil {
		c.schemas = newSchemaLoad(c.run.Plan)
	}
	random := prng.New(c.run.Plan.Seed).Split("keeper " + one.Name())
	return &keeperApp{Client: one, run: c.run, schemas: c.schemas, random: random}
}

func (a *keeperApp) Start() {
	a.startOwn(attemptOf(a.Index), func(client *core.Client) {
		a.core = client
		a.newKeeper()
		a.keeper.Start()
		// Two callers let changes queue up. The third is a consumer, which goes on while they wait.
		a.work(a.schemas.draw)
		a.work(a.schemas.draw)
		a.work(a.schemas.drawConsumer)
	})
}

func (a *keeperApp) newKeeper() {
	a.keeper = keeper.New(a.core, a.clients.promises.Clock(a.Host.Name), prng.New(a.random.Uint64()), parseSimpleSchema)
	a.counted = keeper.Stats{}
}

func (a *keeperApp) Crashed() {
	for _, r := range a.open {
		if r.decided {
			a.run.Recorder.Info(a.run.Now(), r.process, api.Code_DISCONNECTED)
		} else {
			a.run.Recorder.Fail(a.run.Now(), r.process, api.Code_NOT_READY)
		}
	}
	a.open = nil
}

func (a *keeperApp) Missing() testbed.Unmet {
	about := a.run.AboutPartition(plan.SchemasTopic, 0, oracle.Clients).On(a.Host.Name)
	return testbed.NotYet(about, "keeper %s gets no answer from the registry; its last error: %v", a.Host.Name, a.lastError)
}

// work makes one request after the other until the heal.
func (a *keeperApp) work(draw func(*prng.Stream) histories.RegistryCall) {
	longest := env.Time(cmp.Or(a.run.Plan.Registry.Pause, 100)) * env.Millisecond << a.Index
	pause := env.Time(a.random.Below(int64(longest)))
	if a.random.Chance(1, 3) {
		// All keepers aim at the same instants, so that their changes collide.
		pause = longest - a.run.World.Agenda.Now()%longest
	}

	a.core.After(min(pause, longestKeeperPause), func() {
		switch {
		case !a.run.Healed():
			a.ask(draw(a.random), false, func(bool) { a.work(draw) })
		case len(a.open) == 0 && !a.done:
			a.registerLast()
		}
	})
}

// registerLast shows that the keeper can write again.
func (a *keeperApp) registerLast() {
	a.ask(a.schemas.last(a.Index), false, func(answered bool) {
		if !answered {
			a.work(a.schemas.draw)
			return
		}
		a.keeper.Stop()
		a.finish()
	})
}

// Check reads each subject and each acknowledged id. The first client first erases the schema with the highest id, and
// goes on with a new keeper. That keeper sees only what compaction has left, and must still give out a higher id.
func (a *keeperApp) Check(done func()) {
	readAll := func() { a.askEach(a.schemas.finalReads(), done) }
	a.Host.Do(func(env.Process) {
		if a.Index > 0 {
			readAll()
			return
		}
		erasure, successor := a.schemas.erasure()
		a.askEach(erasure, func() {
			a.core.After(3*env.Time(schemasLag)*env.Millisecond, func() {
				a.newKeeper()
				a.askEach(successor, readAll)
			})
		})
	})
}

// askEach repeats each request until it is answered.
func (a *keeperApp) askEach(calls []histories.RegistryCall, done func()) {
	if len(calls) == 0 {
		done()
		return
	}
	a.ask(calls[0], true, func(answered bool) {
		if answered {
			calls = calls[1:]
		}
		a.askEach(calls, done)
	})
}

// chase reads an id the moment that another keeper has acknowledged it, as the consumer of its first record would.
func (a *keeperApp) chase(id int64) {
	const mostOpen = 8
	if a.run.Healed() || len(a.open) >= mostOpen {
		return
	}
	a.ask(histories.RegistryCall{Request: histories.GetSchema, ID: id, MayBeStale: true}, false, func(bool) {
		if a.run.Healed() {
			a.work(a.schemas.draw) // the other callers may have ended because this request was open
		}
	})
}

// announce makes the other keepers chase an id.
func (a *keeperApp) announce(id int64) {
	for _, one := range a.clients.All {
		if other, ok := one.app.(*keeperApp); ok && other != a {
			a.run.BeforeHeal(0, func() { other.Host.Do(func(env.Process) { other.chase(id) }) })
		}
	}
}

// ask passes a request to the keeper, and records it.
func (a *keeperApp) ask(call histories.RegistryCall, final bool, then func(answered bool)) {
	r := &registryRequest{process: a.takeProcess()}
	a.open = append(a.open, r)
	a.run.Recorder.Invoke(a.run.Now(), r.process, histories.Call{Op: histories.Registry, Registry: &call, Final: final})

	var answer histories.RegistryAnswer
	decide := func(state *registry.State) (records []registry.Record, _ error) {
		answer, records = a.schemas.carryOut(state, &call)
		r.decided = r.decided || len(records) > 0
		r.records = records
		return records, nil
	}
	end := func(err error) {
		a.open = slices.DeleteFunc(a.open, func(other *registryRequest) bool { return other == r })
		a.record(r.process, &answer, err)
		a.judgeRefusal(r.records, err)
		if r.decided && err == nil && answer.ID != 0 {
			a.announce(answer.ID)
		}
		then(err == nil)
	}

	timeout := a.clients.timeoutOf(a.Index)
	if a.run.Healed() {
		timeout = a.clients.patient(testbed.AdminTimeout)
	}
	if !call.MayBeStale {
		a.keeper.Change(timeout, decide, end)
		return
	}
	known := func(state *registry.State) bool {
		_, err := state.ByID(registry.ID(call.ID))
		return err == nil
	}
	a.keeper.ReadKnown(timeout, known, func(state *registry.State, err error) {
		if err == nil {
			_, err = decide(state)
		}
		end(err)
	})
}

// takeProcess returns a process of the history that has no operation under way.
func (a *keeperApp) takeProcess() histories.Process {
	if len(a.idle) == 0 {
		return a.run.Recorder.NewProcess()
	}
	process := a.idle[0]
	a.idle = a.idle[1:]
	return process
}

func (a *keeperApp) record(process histories.Process, answer *histories.RegistryAnswer, err error) {
	a.countMarks()
	now := a.run.Now()
	switch {
	case err == nil:
		a.schemas.learn(answer)
		a.run.Recorder.Ok(now, process, histories.Answer{Registry: answer})
		a.idle = append(a.idle, process)
		return
	case errors.Is(err, keeper.ErrUnknownOutcome):
		a.run.Recorder.Info(now, process, api.Code_TIMED_OUT)
	default:
		a.run.Recorder.Fail(now, process, api.Code_NOT_READY)
		a.idle = append(a.idle, process)
	}

	a.lastError = err
}

// judgeRefusal fails the run if the registry's topic has refused some records for no reason.
func (a *keeperApp) judgeRefusal(records []registry.Record, err error) {
	if !errors.Is(err, keeper.ErrTopic) || a.run.Plan.Unrestricted {
		return
	}
	limit := cmp.Or(a.run.Plan.Thresholds[plan.MaxBatchBytes], meta.DefaultMessageBytes)
	if !a.run.Excuses().Use(excuse.LargeChange, changeBytes(records) > limit) {
		about := a.run.AboutPartition(plan.SchemasTopic, 0).On(a.Host.Name)
		a.run.FailAbout(promises.WrongError, about, "%s: a valid change of the registry is refused: %v", a.Host.Name, err)
	}
}

// changeBytes returns a little more than the size of the batch in which a keeper writes some records.
func changeBytes(records []registry.Record) int64 {
	const perRecord = 40 // the record's lengths and deltas, and the header with the keeper's token
	size := batch.Overhead
	for _, r := range records {
		size += len(r.Key) + len(r.Value) + perRecord
	}
	return int64(size)
}

// countMarks shows in the run's counts how often the keeper has taken its rare paths.
func (a *keeperApp) countMarks() {
	now, before := a.keeper.Stats(), a.counted
	a.counted = now
	news := map[string]uint64{
		"registry: change has lost a race":     now.Conflicts - before.Conflicts,
		"registry: unacknowledged write found": now.Rescued - before.Rescued,
		"registry: topic read again":           now.Reloads - before.Reloads,
		"registry: answered from an old state": now.StaleReads - before.StaleReads,
	}
	for _, name := range slices.Sorted(maps.Keys(news)) {
		if news[name] > 0 {
			a.run.Counts.Marks[name] += int(news[name])
		}
	}
}
