package clients

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

var (
	faultTime = flag.Duration("faults", 0, "how long a pipeline is under faults; it gets each kind at least once")
	faultSeed = flag.Uint64("seed", 1, "the seed of the pipelines, and the first seed of the relays")
)

// stages are the topics of a pipeline. Each step copies one of them to the next.
var stages = []string{"input", "middle", "output"}

const workersPerStep = 2

func TestExactlyOnceInGo(t *testing.T) {
	t.Parallel()
	var all sync.WaitGroup
	for name := range copiers {
		all.Go(func() { t.Run(name, func(t *testing.T) { runPipeline(t, copierVariable+"="+name, os.Args[0]) }) })
	}
	all.Wait()
}

// This test runs alone, because its JVMs need the cores.
func TestExactlyOnceInStreams(t *testing.T) {
	j, folder := newJava(t), t.TempDir()
	processtest.Must(t, exec.Command("javac", "-proc:none", "-cp", j.classpath, "-d", folder, "testdata/Copier.java"), "")
	program := slices.Concat([]string{"java"}, jvm, []string{"-Djava.io.tmpdir=" + folder, "Copier"})
	runPipeline(t, "CLASSPATH="+folder+":"+j.classpath, program...)
}

// pipeline is two steps of workers on a cluster of their own.
type pipeline struct {
	*processtest.Cluster
	random  *rand.Rand
	flow    *flow
	workers []*worker
	// quits counts the workers that ended by themselves.
	quits int
}

// worker is the holder of one transactional id.
type worker struct {
	*processtest.Process
	id      string
	command func() *exec.Cmd
	// down says that a fault holds the worker, so it is not restarted.
	down bool
}

// runPipeline checks that a pipeline puts out each input exactly once and in order, while nodes and
// workers are killed and frozen. A worker is the given program with the variable in its environment;
// see copier for what it does.
func runPipeline(t *testing.T, variable string, program ...string) {
	p := &pipeline{Cluster: newCluster(t, processtest.Setup{}), random: rand.New(rand.NewPCG(*faultSeed, 0))}
	for _, stage := range stages {
		check(t, p.Client.CreateTopic(t.Context(), stage, client.TopicOptions{Partitions: partitions}))
	}
	p.startWorkers(variable, program)
	p.flow = startFlow(p.Cluster, stages[0], stages[len(stages)-1])
	p.awaitProgress("without faults")

	signals := []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP}
	for round, begun := 0, time.Now(); round < len(signals) || time.Since(begun) < *faultTime; round++ {
		p.inject(signals[round%2], signals[(round+1)%2])
	}

	p.flow.stopFeeding()
	p.awaitWave(p.flow.fed.Load(), "at the end")
	for _, w := range p.workers {
		w.Kill()
	}
	admin := newAdmin(p.Cluster)
	p.Await("the end of all transactions", func() error { return allStable(t.Context(), admin) })
	for step := range len(stages) - 1 {
		p.flow.checkStored(stages[step+1])
		p.checkOffsets(stages[step])
	}
	t.Logf("%d inputs were put out once; %d workers ended by themselves", p.flow.fed.Load()*keys, p.quits)
}

func (p *pipeline) startWorkers(variable string, program []string) {
	for i := range workersPerStep * (len(stages) - 1) {
		from, to := stages[i/workersPerStep], stages[i/workersPerStep+1]
		w := &worker{id: fmt.Sprint(from, "-", i%workersPerStep)}
		w.command = func() *exec.Cmd {
			c := exec.Command(program[0], program[1:]...)
			c.Args, c.Env = append(c.Args, p.Bootstrap(), from, to, w.id), append(os.Environ(), variable)
			return c
		}
		w.Process = start(p.T, w.id, w.command())
		p.workers = append(p.workers, w)
	}
}

// inject sends one signal to a node and another to a worker. Both stay down until new input has passed
// the whole pipeline, so a frozen worker comes back as a zombie that has lost its partitions. A worker
// of the other step is killed and restarted at once, so it takes over an id with an open transaction.
func (p *pipeline) inject(toNode, toWorker syscall.Signal) {
	n, i := p.Nodes[p.random.IntN(len(p.Nodes))], p.random.IntN(len(p.workers))
	w, other := p.workers[i], p.workers[(i+workersPerStep)%len(p.workers)]
	time.Sleep(time.Duration(p.random.Int64N(int64(time.Second))))
	strike(n.Process, toNode)
	strike(w.Process, toWorker)
	w.down = true
	p.restart(other)
	p.awaitProgress(fmt.Sprintf("with node %d %v and worker %s %v", n.ID, toNode, w.id, toWorker))

	if w.down = false; w.Running() {
		w.Signal(syscall.SIGCONT)
	} else {
		p.restart(w)
	}
	if toNode == syscall.SIGSTOP {
		n.Process.Signal(syscall.SIGCONT)
	} else {
		p.Serve(n)
	}
	p.AwaitCaughtUp(n)
	p.awaitProgress("after their return")
}

func strike(p *processtest.Process, s syscall.Signal) {
	if s == syscall.SIGKILL {
		p.Kill()
	} else if p.Running() {
		p.Signal(s)
	}
}

func (p *pipeline) restart(w *worker) {
	w.Kill()
	w.Process = processtest.Launch(p.T, logOf(p.T, w.id), w.command())
}

// awaitProgress waits until the output has a wave whose production has not begun yet.
func (p *pipeline) awaitProgress(when string) {
	p.T.Helper()
	begun := time.Now()
	p.awaitWave(p.flow.fed.Load()+2, when)
	p.T.Logf("%4.1f s: progress %s", time.Since(begun).Seconds(), when)
}

// awaitWave waits until the output has a wave. Meanwhile it restarts the workers that end, as a
// service manager would.
func (p *pipeline) awaitWave(wave int64, when string) {
	p.T.Helper()
	p.Await("output "+when, func() error {
		if p.T.Failed() {
			p.T.FailNow()
		}
		for _, w := range p.workers {
			if !w.down && !w.Running() {
				p.T.Logf("worker %s has ended: %s", w.id, w.LastLines(1))
				p.quits++
				p.restart(w)
			}
		}
		return p.flow.output.reached(wave)
	})
}

// allStable returns an error if a transaction holds a stable offset of the pipeline back.
func allStable(ctx context.Context, admin *kadm.Client) error {
	stable, stableErr := admin.ListCommittedOffsets(ctx, stages...)
	ends, endsErr := admin.ListEndOffsets(ctx, stages...)
	err := errors.Join(stableErr, endsErr, stable.Error(), ends.Error())
	ends.Each(func(end kadm.ListedOffset) {
		if s, _ := stable.Lookup(end.Topic, end.Partition); s.Offset != end.Offset {
			err = errors.Join(err, fmt.Errorf("%s/%d is stable up to %d of %d", end.Topic, end.Partition, s.Offset, end.Offset))
		}
	})
	return err
}

// checkOffsets checks that a further worker would copy nothing of a topic again.
func (p *pipeline) checkOffsets(from string) {
	offsets, err := p.Client.FetchOffsets(p.T.Context(), from)
	check(p.T, err)
	var committed [partitions]int64
	for _, o := range offsets {
		committed[o.Partition.Partition] = o.Offset
	}
	for partition, offset := range committed {
		if all := processtest.Messages(p.T, p.Client, from, partition); len(all) > 0 && int64(all[len(all)-1].Offset) >= offset {
			p.T.Errorf("%s/%d has a record at %d, but its group has committed %d", from, partition, all[len(all)-1].Offset, offset)
		}
	}
}
