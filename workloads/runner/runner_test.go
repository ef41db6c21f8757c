package runner_test

import (
	"bytes"
	"fmt"
	"hash/fnv"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
	"github.com/reprise-mq/reprise/workloads"
	"github.com/reprise-mq/reprise/workloads/runner"
)

// run is a whole workload on three simulated nodes.
type run struct {
	*testcluster.Cluster
	// faulty: the links of clients have faults.
	faulty  bool
	history histories.History
	log     runner.Log
	runners []*runner.Runner
	running int
	read    bool
}

var small = workloads.Config{Clients: 4, Ops: 200, Length: 20_000_000_000, Topic: "log", Partitions: 3}

var nodes = []env.Endpoint{"n1:1", "n2:1", "n3:1"}

func start(t *testing.T, seed uint64, ops []workloads.Op) *run {
	r := &run{Cluster: testcluster.New(t, seed, world.Unwatched{})}
	for i, name := range nodes {
		r.Start(name, func(c *broker.Config) { c.Init, c.Join = i == 0, nodes[:i] })
	}
	r.Run(3 * env.Second)
	r.connect("admin", func(c *core.Client) {
		c.CreateTopic(&api.CreateTopicRequest{Name: small.Topic, Partitions: int32(small.Partitions)}, 0, func(core.Result) {})
	})
	r.Run(env.Second)
	r.log = runner.Log{
		Recorder: histories.NewRecorder(r.history.Append),
		Now:      func() histories.Time { return histories.Time(r.World.Agenda.Now()) },
	}
	for i := range small.Clients {
		var mine []workloads.Op
		for _, op := range ops {
			if op.Client == i {
				mine = append(mine, op)
			}
		}
		r.running++
		r.runners = append(r.runners, runner.New(runner.Config{
			Log: r.log, Ops: mine, Window: small.Window(i), Timeout: 5 * env.Second, Done: func() { r.running-- },
		}))
		r.begin(i, 0)
	}
	return r
}

// begin starts runner i on a new client core. life is 0 at first, and counts the restarts after
// crashes.
func (r *run) begin(i, life int) {
	r.connect(fmt.Sprint("client-", i, "-", life), func(c *core.Client) { r.runners[i].Start(c) })
}

func (r *run) connect(name string, use func(*core.Client)) {
	host := r.World.Host(env.Endpoint(name), world.Config{Client: true})
	host.Start(func(p world.Place) env.Process {
		l := &link{run: r, network: p.Network, random: p.Random.Split("faults")}
		l.Client = core.New(core.Config{Bootstrap: nodes}, p.Clock, l, p.Random)
		use(l.Client)
		return l
	})
}

// end removes the faults, waits for the runners, and reads all topics.
func (r *run) end(t *testing.T) {
	r.faulty = false
	r.World.Run(r.World.Agenda.Now()+60*env.Second, func() bool { return r.running == 0 })
	if r.running > 0 {
		t.Fatalf("%d runners are still at work", r.running)
	}
	topics := []runner.Topic{{Name: small.Topic, Recorded: small.Topic, Partitions: small.Partitions}}
	for _, one := range r.runners {
		topics = append(topics, one.Topics()...)
	}
	r.connect("reader", func(c *core.Client) {
		runner.NewReader(r.log, c, topics, func(complete bool) { r.read = complete }).Start()
	})
	r.World.Run(r.World.Agenda.Now()+60*env.Second, func() bool { return r.read })
	if !r.read {
		t.Error("the final read is not complete")
	}
}

// link stands between a client and the network, and injects the faults.
type link struct {
	*core.Client
	run     *run
	network env.Network
	random  *prng.Stream
}

func (l *link) chance(percent int64) bool { return l.run.faulty && l.random.Chance(percent, 100) }

func (l *link) Send(to env.Endpoint, m *api.Message) {
	switch {
	case l.chance(1): // lost
	case l.chance(3):
		l.refuse(to, m.GetRequest().Id, api.Code_OVERLOADED)
	case l.chance(2):
		l.refuse(to, m.GetRequest().Id, api.Code_LEADERSHIP_LOST)
	default:
		l.network.Send(to, m)
	}
}

func (l *link) Receive(from env.Endpoint, m *api.Message) {
	if l.chance(1) { // a late copy
		l.After(env.Time(l.random.Below(int64(5*env.Second))), func() { l.Client.Receive(from, m) })
	}
	switch {
	case l.chance(2): // lost
	case l.chance(1):
		l.Lost(from)
	case l.chance(3):
		l.refuse(from, m.GetResponse().Id, api.Code_LEADERSHIP_LOST)
	default:
		l.Client.Receive(from, m)
	}
}

func (l *link) refuse(from env.Endpoint, id uint64, code api.Code) {
	r := &api.Response{Id: id, Error: api.Errorf(code, "injected")}
	l.After(env.Millisecond, func() { l.Client.Receive(from, &api.Message{Body: &api.Message_Response{Response: r}}) })
}

func TestRun(t *testing.T) {
	counts := map[histories.Op]map[histories.Kind]int{}
	for seed := range uint64(10) {
		r := start(t, seed, workloads.Generate(seed, small))
		r.faulty = seed%2 == 1
		r.Run(env.Second * env.Time(5+seed))
		if seed >= 5 {
			r.runners[seed%4].Crash()
			r.begin(int(seed%4), 1)
		}
		r.end(t)
		r.count(t, counts)
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
	t.Log(counts)
	if counts[histories.Produce][histories.Info] == 0 || counts[histories.Fetch][histories.Fail] == 0 {
		t.Error("nothing went wrong")
	}
	for op := histories.Produce; op <= histories.InitProducer; op++ {
		if counts[op][histories.Ok] == 0 {
			t.Errorf("no %v succeeded", op)
		}
	}
}

// count adds the outcomes of all operations to counts. It also checks that the history is well
// formed, and that the final read found every acknowledged value of the shared topic once, unless
// it was trimmed.
func (r *run) count(t *testing.T, counts map[histories.Op]map[histories.Kind]int) {
	operations, err := r.history.Operations()
	if err != nil {
		t.Fatal(err)
	}
	seen := map[histories.Value]int{}
	for _, o := range operations {
		if counts[o.Call.Op] == nil {
			counts[o.Call.Op] = map[histories.Kind]int{}
		}
		counts[o.Call.Op][o.Outcome]++
		if o.Completed == histories.Never {
			t.Errorf("process %d never ended its %v", o.Process, o.Call.Op)
		}
		if o.Call.Op != histories.Fetch || !o.Call.Final || o.Answer == nil {
			continue
		}
		for _, record := range o.Answer.Records {
			if seen[record.Value]++; record.Corrupt || seen[record.Value] > 1 {
				t.Errorf("value %d: seen %d times, corrupt %v", record.Value, seen[record.Value], record.Corrupt)
			}
		}
	}
	for _, o := range operations {
		if o.Call.Op != histories.Produce || o.Call.Topic != small.Topic {
			continue
		}
		for i, v := range o.Call.Values {
			trimmed := o.Outcome == histories.Ok && o.Answer.Offset+api.Offset(i) < r.logStart(o.Call.Partition)
			if o.Outcome == histories.Ok && seen[v] != 1 && !trimmed || o.Outcome == histories.Fail && seen[v] > 0 {
				t.Errorf("value %d: %v, seen %d times", v, o.Outcome, seen[v])
			}
		}
	}
}

func (r *run) logStart(p api.Partition) api.Offset {
	all := r.Nodes[nodes[0]].Partitions()
	return all[slices.IndexFunc(all, func(v broker.PartitionView) bool { return v.Topic == small.Topic && v.Partition == p })].LogStart
}

// The same seed leaves the same history, byte for byte.
func TestDeterminism(t *testing.T) {
	digest := func(seed uint64) uint64 {
		r := start(t, seed, workloads.Generate(seed, small))
		r.faulty = true
		r.Run(30 * env.Second)
		r.end(t)
		var out bytes.Buffer
		if err := r.history.Write(&out); err != nil {
			t.Fatal(err)
		}
		h := fnv.New64()
		h.Write(out.Bytes())
		return h.Sum64()
	}
	for seed := range uint64(3) {
		if first, second := digest(seed), digest(seed); first != second {
			t.Errorf("seed %d: two runs differ", seed)
		}
	}
}
