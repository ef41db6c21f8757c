package faults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/verify"
	"github.com/reprise-mq/reprise/histories"
)

const (
	undoTries    = 3
	undoPause    = time.Second
	pollInterval = 100 * time.Millisecond
	// A wait for the cluster is reported after each longWait.
	longWait = 15 * time.Second
)

// Cluster is the part of a verify.Run that faults need.
type Cluster interface {
	Brokers() []verify.Broker
	Leaders() []int32
	Coordinators(context.Context) []int32
	IsWhole() bool
	Attempt(histories.Note) (confirm func())
	Note(histories.Note)
}

// Outcome is what became of a plan.
type Outcome struct {
	Struck []Strike `json:"struck,omitempty"`
	Failed []Strike `json:"failed,omitempty"`
	// Missed names the faults that never struck.
	Missed []string `json:"missed,omitempty"`
	// Err says what is not undone.
	Err error `json:"-"`
}

// Tally says how many nodes each fault has struck, as in "kill 1, kill-all 3", in the order of their first strikes.
func (o *Outcome) Tally() string {
	var names []string
	counts := map[string]int{}
	for _, s := range o.Struck {
		if counts[s.Name] == 0 {
			names = append(names, s.Name)
		}
		counts[s.Name]++
	}
	for i, name := range names {
		names[i] = fmt.Sprint(name, " ", counts[name])
	}
	return strings.Join(names, ", ")
}

// Strike is a try of a fault on one node.
type Strike struct {
	Name string `json:"name"`
	// Target is "node N", or "no node".
	Target string `json:"target"`
	Error  string `json:"error,omitempty"`
}

// String describes the try in one line.
func (s Strike) String() string {
	if s.Error != "" {
		return fmt.Sprintf("%s (%s) failed: %s", s.Name, s.Target, s.Error)
	}
	return fmt.Sprintf("%s (%s)", s.Name, s.Target)
}

type injector struct {
	*Plan
	cluster Cluster
	stop    context.CancelFunc
	active  sync.WaitGroup
	// hit has the nodes that were hit since the cluster last recovered. An undo does not remove its node,
	// because a restarted node needs time to catch up.
	hit []int32

	mu      sync.Mutex
	say     func(string)
	outcome Outcome
}

// Inject injects faults until ctx ends or an undo fails, and then undoes all. It calls say with one line at a time.
func (p *Plan) Inject(ctx context.Context, cluster Cluster, seed uint64, say func(string)) Outcome {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	in := &injector{Plan: p, cluster: cluster, stop: stop, say: say}
	sleep(ctx, p.Warmup)
	for t := range p.turns(seed) {
		nodes, others := in.await(ctx, t)
		if ctx.Err() != nil {
			break
		}
		if err := p.accept(nodes, others); err != nil {
			in.record(&in.outcome.Failed, Strike{t.Name, "no node", err.Error()})
			continue
		}
		for _, node := range nodes {
			in.hit = append(in.hit, node.ID)
			in.active.Go(func() { in.strike(ctx, t, Target{node, others, t.seed}) })
		}
	}
	in.active.Wait()
	for _, f := range p.Faults {
		if !slices.ContainsFunc(in.outcome.Struck, func(s Strike) bool { return s.Name == f.Name }) {
			in.outcome.Missed = append(in.outcome.Missed, f.Name)
		}
	}
	return in.outcome
}

// await waits until a turn may begin, and returns its nodes.
func (in *injector) await(ctx context.Context, t turn) (nodes, others []verify.Broker) {
	if len(in.hit) > 0 && len(in.hit) < in.Overlap {
		sleep(ctx, t.pause)
		nodes, others = t.choose(ctx, in.cluster)
		if len(nodes) > 0 && len(in.hit)+len(nodes) <= in.Overlap && !slices.ContainsFunc(nodes, among(in.hit)) {
			return nodes, others
		}
	}
	in.active.Wait()
	in.hit = nil
	in.awaitWhole(ctx)
	sleep(ctx, t.pause)
	in.awaitWhole(ctx) // the cluster may have noticed the last fault only now
	return t.choose(ctx, in.cluster)
}

// awaitWhole needs no lock, because no fault is active.
func (in *injector) awaitWhole(ctx context.Context) {
	for waited := pollInterval; !in.NoWait && ctx.Err() == nil && !in.cluster.IsWhole(); waited += pollInterval {
		if sleep(ctx, pollInterval); waited%longWait == 0 {
			in.say(fmt.Sprintf("the next fault has waited %v for all brokers to be up and all replicas in sync", waited))
		}
	}
}

func (p *Plan) accept(nodes, others []verify.Broker) error {
	if len(nodes) == 0 {
		return errors.New("no broker has the role or id at which it aims")
	}
	if p.check == nil {
		return nil
	}
	return p.check(slices.Concat(nodes, others))
}

// strike does a fault and undoes it. A fault that is not undone has no end in the history.
func (in *injector) strike(ctx context.Context, t turn, target Target) {
	s := Strike{Name: t.Name, Target: fmt.Sprint("node ", target.Node.ID)}
	note := histories.Note{Op: histories.Fault, Name: s.Name, Target: s.Target, Phase: histories.Begin}
	confirm := in.cluster.Attempt(note)
	if err := in.call(t.Do, target); err != nil {
		in.record(&in.outcome.Failed, Strike{s.Name, s.Target, err.Error()})
		in.undo(t, target, s) // a part of it may have happened
		return
	}
	confirm()
	in.record(&in.outcome.Struck, s)
	if sleep(ctx, t.length); in.undo(t, target, s) {
		note.Phase = histories.End
		in.cluster.Note(note)
	}
}

func (in *injector) undo(t turn, target Target, s Strike) (undone bool) {
	err := in.call(t.Undo, target)
	for tries := 1; err != nil && tries < undoTries; tries++ {
		time.Sleep(undoPause)
		err = in.call(t.Undo, target)
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	if err == nil {
		in.say(fmt.Sprint("undone: ", s))
		return true
	}
	in.stop()
	in.outcome.Err = errors.Join(in.outcome.Err, fmt.Errorf("%v is not undone after %d tries: %w", s, undoTries, err))
	in.say(fmt.Sprintf("not undone: %v; no more faults follow", s))
	return false
}

// call ignores the end of the run, because an interrupted Do could take effect after its Undo.
func (p *Plan) call(step func(context.Context, Target) error, target Target) error {
	timeout := cmp.Or(p.Timeout, time.Minute)
	ctx, cancel := context.WithTimeoutCause(context.Background(), timeout, fmt.Errorf("timeout after %v", timeout))
	defer cancel()
	return step(ctx, target)
}

func (in *injector) record(list *[]Strike, s Strike) {
	in.mu.Lock()
	defer in.mu.Unlock()
	*list = append(*list, s)
	in.say(fmt.Sprint("fault: ", s))
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
