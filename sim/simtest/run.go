package simtest

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/batch/zstd"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/internal/appjudge"
	"github.com/reprise-mq/reprise/sim/internal/applog"
	"github.com/reprise-mq/reprise/sim/internal/program"
	"github.com/reprise-mq/reprise/sim/internal/wirehistory"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/simtest/internal/authority"
)

// run is one run of the body. It implements program.Program. Only the world's goroutine may use it, except
// for its scheduler and config.
type run struct {
	program.Stage
	// ctx interrupts a run in real time.
	ctx       context.Context
	config    *Config
	body      func(*Cluster)
	planned   []Fault
	scheduler scheduler
	faults    injector
	judge     judge
	watch     watch
	shortcuts shortcuts
	history   *wirehistory.Recorder
	// processes has the latest process of each name, in the order of their starts. The first is the body's.
	processes []*process
	// owners has the instance of each goroutine that spawn has started.
	owners map[goroutineID]*instance
	// executables has the commands of Exec, and those of RunCommand while they run.
	executables []*executable
	tables      []*table
	// authority is nil until there is a command.
	authority *authority.Authority
	traffic
	// referenceFor is a copy of search.referenceFor. askedSeed: the body has called Cluster.Seed.
	referenceFor uint64
	askedSeed    atomic.Bool
	// panicked is the value with which the program has panicked.
	panicked any
	// mayLeak: a fault has killed a process with a Kafka client. Such a client may retry a write for ever,
	// whatever its context, so goroutines that are left are no bug of the program.
	mayLeak bool
	// brief: the recording has no messages and writes, which would double the cost of the run.
	brief bool
	// unsharedBytes were produced since the last call of shareDisks.
	unsharedBytes int
}

// outcome is the result of a run.
type outcome struct {
	// name is the name of the failure, or "" if the run has passed.
	name, message string
	faults        []Fault
	// plan has the faults that struck. It and result are nil if the run broke down.
	plan   *plan.Plan
	result *sim.Result
	// final: the seed must not run again.
	final     bool
	askedSeed bool
	// minimal: the failure needs each of the faults. scripted: the body has injected others.
	minimal, scripted bool
	tally             tally
	trace             string
	missed, warnings  []string
	// account is what the program did, or nil. findings is what the judge has found in it.
	account  *applog.Log
	findings []appjudge.Finding
	// suspicion has the shortcuts that could explain the failure. shortcut says what repeats of the seed made of them.
	suspicion suspicion
	shortcut  string
	// avoided has the shortcuts that the run was not to take.
	avoided shortcut
	// rules and idle are as in a Result.
	rules []RuleResult
	idle  int
}

// summary returns what is needed to compare later runs with this one, without its large recording.
func (o *outcome) summary() *outcome {
	return &outcome{name: o.name, message: o.message, faults: o.faults, final: o.final, trace: o.trace, suspicion: o.suspicion}
}

// failsLike reports whether two runs have the same failure. Assertions must be on the same line.
func (o *outcome) failsLike(other *outcome) bool {
	if o.suspicion.proven && !other.suspicion.proven {
		return false // a shortcut has caused this one
	}
	site, _, _ := strings.Cut(other.message, ": ")
	return o.name == other.name && (o.name != assertion || strings.HasPrefix(o.message, site+": "))
}

// bodyName is the name of the body's machine.
const bodyName = "test"

var runProgram = program.Run.(func(*plan.Plan, sim.Options, program.Program) *sim.Result)

// run runs the current seed with the given faults.
func (s *search) run(ctx context.Context, faults []Fault, record bool) *outcome {
	if ctx.Err() != nil {
		return &outcome{name: interrupted, final: true}
	}
	r := &run{ctx: ctx, config: &s.config, body: s.body, owners: map[goroutineID]*instance{}, traffic: newTraffic()}
	r.faults.run, r.brief = r, s.config.RealTime && !s.detailed
	r.referenceFor = s.referenceFor
	r.planned, r.shortcuts.avoided = faultsWithout(s.avoided, faults), s.avoided
	o, failedBefore := &outcome{faults: faults, plan: s.config.plan(s.seed)}, s.testFailed()
	play := func() { o.result = runProgram(o.plan, sim.Options{Record: record}, r) }
	var broken *breakdown
	if s.config.RealTime {
		broken = r.inRealTime(play)
	} else {
		broken = s.enclose(&r.scheduler, play)
	}
	if broken != nil && broken.name != goroutineLeak {
		return &outcome{name: broken.name, message: broken.message, faults: faults, final: true, avoided: s.avoided}
	}
	s.passOnEnd(r.panicked)
	if s.config.RealTime {
		// Shrinking takes long, and most faults of requests are for a request that the program never sends.
		o.faults = r.faults.withoutUnmet(faults)
	}
	o.askedSeed = r.askedSeed.Load()
	o.plan.Faults, o.scripted, o.tally = r.faults.struck, r.faults.scripted, r.faults.tally
	o.trace, o.missed = o.result.Trace, r.faults.missed()
	o.account, o.findings, o.warnings = r.judge.account, r.judge.findings, r.judge.warnings()
	o.rules, o.idle = r.judge.results, r.judge.idle
	switch findings := o.result.Findings(); {
	case s.testFailed() && !failedBefore:
		o.name, o.message = outerFailure, "see the test's messages above"
	case len(o.findings) > 0 && o.findings[0].Name == appjudge.ReusedSequence:
		o.name, o.message = o.findings[0].Name, o.findings[0].Message
	case len(findings) > 0:
		o.name, o.message = findings[0].Name, findings[0].Message
	case broken != nil && !r.mayLeak:
		r.Fail(goroutineLeak, "%s", broken.message)
		o.name, o.message = broken.name, broken.message
		o.result.Verdict, o.result.Violation = checker.Fail, r.Violation()
	}
	o.final = o.name == outerFailure || o.name == interrupted
	o.avoided = s.avoided
	o.suspicion = r.suspect(o)
	return o
}

func (s *search) testFailed() bool { return s.t != nil && s.t.Failed() }

// passOnEnd ends the test's goroutine if the body has tried that: by t.Skip, or by one of the panics with
// which rapid ends a test case.
func (s *search) passOnEnd(panicked any) {
	if panicked != nil && strings.HasSuffix(reflect.TypeOf(panicked).PkgPath(), "pgregory.net/rapid") {
		panic(panicked)
	}
	if t, ok := s.t.(testing.TB); ok && t.Skipped() {
		t.SkipNow()
	}
}

// Configure implements program.Program. It saves background work that a program cannot see: the
// heartbeats of unused shards, and the search for damage that no fault here causes.
func (r *run) Configure(c *broker.Config) {
	c.GroupShards, c.GroupSegmentBytes, c.ScrubBytes = 1, c.SegmentBytes, 0
	if r.config.RealTime {
		c.DirectBytes = broker.DefaultConfig().DirectBytes // or the journals would keep more copies of large batches
	}
	c.Codecs = batch.NewCodecs(batch.NewGzip(), batch.NewSnappy(), batch.NewLZ4(), zstd.New())
}

// Play implements program.Program.
func (r *run) Play(stage program.Stage) {
	r.Stage = stage
	r.beginJudging()
	r.scheduler.attach(r.World, r.Plan.Seed)
	if r.config.RealTime {
		r.Program.CreatesTopics = true
		r.limitWork()
		defer context.AfterFunc(r.ctx, func() { r.scheduler.post(func() { r.Fail(interrupted, "%v", r.ctx.Err()) }) })()
	}
	c := &Cluster{run: r, self: r.addProcess(bodyName, nil).boot()}
	for _, phase := range []func(){
		func() { r.perform(c, (*Cluster).createTopics, maxTime) },
		func() { r.scheduler.hurry(r.Begin) },
		func() { r.history = wirehistory.New(r.Run) },
		r.scheduleFaults,
		func() { r.perform(c, r.body, r.config.TimeLimit) },
		r.requireConnections,
		func() {
			if r.Healed() && len(r.judge.rules) > 0 {
				r.perform(c, (*Cluster).drain, r.config.TimeLimit)
			}
		},
		r.stopProcesses,
		r.requireCalls,
		func() { r.concludeResults(c) },
	} {
		if phase(); r.Over() {
			break
		}
	}
	r.judgeProgram()
	r.tearDown()
}

// perform runs the world until f, on a goroutine of the body's machine, has returned.
func (r *run) perform(c *Cluster, f func(*Cluster), limit time.Duration) {
	returned := false
	c.self.spawn(func() error { f(c); return nil }, func(error) { returned = true })
	switch {
	case r.Until(env.Time(limit), func() bool { return returned }) || r.Over():
	case r.config.RealTime:
		r.requireConnections()
		r.Fail(timeLimit, "the run has not ended within its time limit of %v, and waits for %s; a slow program needs a higher limit, or fewer records", limit, r.awaited())
	default:
		r.Fail(timeLimit, "the body has not returned after %v of virtual time (Config.TimeLimit)\n\n%s", limit, r.stacksOf(func(*instance) bool { return true }))
	}
}

// stacksOf returns the stack traces of the main goroutines of the selected instances.
func (r *run) stacksOf(selects func(*instance) bool) string {
	var stacks []string
	for _, stack := range r.scheduler.watchdog.Stacks() {
		if in := r.owners[goroutineOf(stack)]; in != nil && selects(in) {
			stacks = append(stacks, in.process.name+", "+programFrames(stack))
		}
	}
	return strings.Join(stacks, "\n\n")
}

func (c *Cluster) createTopics() {
	for _, t := range c.run.config.Topics {
		options := client.TopicOptions{Partitions: int32(cmp.Or(t.Partitions, 1)), Configs: t.Configs}
		if err := c.Client().CreateTopic(c.Context(), t.Name, options); err != nil {
			c.do(func(r *run) { r.Fail(misuse, "a topic of the run: %v", err) })
		}
	}
}

// tearDown ends what is left of the program.
func (r *run) tearDown() {
	r.scheduler.detach()
	r.scheduler.yield()
	for _, p := range r.processes {
		if p.current != nil {
			p.current.kill()
		}
		p.stopping = true
	}
	if r.history != nil {
		r.history.Close()
	}
	if !r.config.RealTime {
		time.Sleep(stopTime)
	}
	r.scheduler.yield()
	r.scheduler.watchdog.Stop() // the checker may take long
}

func (r *run) addProcess(name string, main func(context.Context, *client.Client) error) *process {
	p := &process{run: r, name: name, main: main, inputs: map[string]bool{}, done: make(chan struct{})}
	if former := r.find(name); former != nil {
		p.host, r.processes[slices.Index(r.processes, former)] = former.host, p
		return p
	}
	p.host = r.ClientHost(name)
	p.host.After = r.scheduler.yield
	r.processes, r.Program.Hosts = append(r.processes, p), append(r.Program.Hosts, name)
	return p
}

// find returns the process with a name, or nil.
func (r *run) find(name string) *process {
	for _, p := range r.processes {
		if p.name == name {
			return p
		}
	}
	return nil
}

// mustFind is find for a name that the user has given. It fails the run if Go was not called with it.
func (r *run) mustFind(name string) *process {
	if p := r.find(name); p != nil && name != bodyName {
		return p
	}
	r.Fail(misuse, "there is no process %q; the processes are %q", name, r.Program.Hosts[1:])
	return nil
}

// leader returns the latest leader of a partition, or "" if it has had none. It fails the run if there is
// no such partition.
func (r *run) leader(t plan.Target) string {
	p := r.Partition(t)
	if p == nil {
		r.Fail(misuse, "there is no partition %d of a topic %q", t.Partition, t.Topic)
		return ""
	}
	host, _, _ := r.Oracle.Leader(p.Group)
	return recording.Name(host)
}

func (r *run) addresses() (list []string) {
	for i := range r.config.Nodes {
		list = append(list, string(cluster.NodeName(i+1)))
	}
	return list
}

// Logs implements program.Program.
func (r *run) Logs() *checker.Facts {
	if r.history == nil {
		return nil
	}
	if logs := r.history.Logs(); r.Violation() == nil {
		return logs
	}
	return nil // the run has ended early, so the oracle's logs may lag
}
