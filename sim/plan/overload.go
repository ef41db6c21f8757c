package plan

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/workloads"
)

// FloodTopic is the topic that the producers of an Overload write to.
const FloodTopic = "flood"

// Overload gives the nodes' links and disks a rate until the heal, and adds producers that offer more.
// The workload's own clients are the quiet ones beside them. With the zero value there is no overload.
type Overload struct {
	// LinkRate limits what each node sends, and DiskRate what it syncs and loads, in bytes per second.
	LinkRate int64 `json:"link_rate"`
	DiskRate int64 `json:"disk_rate"`
	// Producers is the number of clients that write to FloodTopic. Every second one speaks Kafka's protocol.
	Producers   int `json:"producers"`
	Partitions  int `json:"partitions"`
	RecordBytes int `json:"record_bytes"`
	// The producers offer Factor times Plan.Capacity, from the start of the plan until Length.
	Factor int64        `json:"factor"`
	Length Milliseconds `json:"length_ms"`
	// Window is how many records a producer has under way at most.
	Window int `json:"window"`
	// Trims: the first producer also deletes old records, so that a node that returns has to copy logs.
	Trims bool `json:"trims,omitempty"`
}

// Used reports whether the plan has an overload.
func (o *Overload) Used() bool { return *o != Overload{} }

// FloodsWithKafka reports whether a client is a producer of an Overload that speaks Kafka's protocol.
func (c Client) FloodsWithKafka() bool { return c.Kind == Flooder && c.Index%2 == 1 }

// Capacity is how many bytes of records a second the links and disks of an Overload allow. A record goes to
// each follower once. Each replica writes it twice: to the journal, and to a segment.
func (p *Plan) Capacity() int64 {
	o, replicas := &p.Overload, int64(p.ReplicationFactor())
	return int64(p.Nodes) * min(o.LinkRate/(replicas-1), o.DiskRate/(2*replicas))
}

// DrainTime is how soon after an Overload's load the cluster must be back to normal. All records under way may
// wait for the slowest node, which may also have to send all that another has missed.
func (p *Plan) DrainTime() Milliseconds {
	o := &p.Overload
	backlog := int64(o.Producers*o.Window) * int64(o.RecordBytes)
	t := 3_000 + Milliseconds(1_000*backlog*int64(p.Nodes)/p.Capacity())
	for _, f := range p.Faults {
		t += 2 * f.Length
	}
	return t
}

// Flood returns the operations of a producer of an Overload. Their client numbers follow the workload's.
func (p *Plan) Flood(producer int) (ops []workloads.Op) {
	const unit = histories.Time(millisecond)
	o := &p.Overload
	pause := 1_000 * unit * histories.Time(o.RecordBytes*o.Producers) / histories.Time(o.Factor*p.Capacity())
	for i := range int(histories.Time(o.Length) * unit / pause) {
		op := workloads.Op{
			Client: p.Workload.Clients + producer, Number: len(ops), At: histories.Time(i) * pause, Action: workloads.Produce,
			Topic: FloodTopic, Partition: api.Partition((i + producer*o.Partitions/o.Producers) % o.Partitions), Count: 1, Size: o.RecordBytes,
		}
		if ops = append(ops, op); o.Trims && producer == 0 && op.Partition%2 == 0 {
			op.Number, op.Action, op.Count, op.Size = len(ops), workloads.TrimAll, 0, 0
			ops = append(ops, op)
		}
	}
	return ops
}

// outages are the faults that the judges of an overload allow for.
var outages = []Kind{Kill, Crash, Shutdown}

func (p *Plan) checkOverload() error {
	o := &p.Overload
	if !o.Used() {
		return nil
	}
	for _, field := range []struct {
		name             string
		value, low, high int64
	}{
		{"link_rate", o.LinkRate, 64 * kibi, 4096 * kibi}, {"disk_rate", o.DiskRate, 64 * kibi, maxBytes},
		{"producers", int64(o.Producers), 1, 64}, {"partitions", int64(o.Partitions), 1, maxPartitions},
		{"record_bytes", int64(o.RecordBytes), kibi, 64 * kibi}, {"factor", o.Factor, 1, 10},
		{"length_ms", int64(o.Length), 2_000, maxMillis}, {"window", int64(o.Window), 1, 1_000},
	} {
		if field.value < field.low || field.value > field.high {
			return fmt.Errorf("overload: %s %d: it is from %d to %d", field.name, field.value, field.low, field.high)
		}
	}
	switch {
	case p.ReplicationFactor() < SturdyVoters || p.Config.MemoryBytes == 0 || p.Workload.Kind != "":
		return errors.New("an overload needs three replicas, memory_bytes, and the standard workload")
	case slices.ContainsFunc(p.Faults, func(f Fault) bool { return !slices.Contains(outages, f.Kind) }):
		return fmt.Errorf("an overload allows only the faults %v", outages)
	}
	return nil
}

const overloadName = "overload"

// overload is a plan with an Overload. It keeps none of the drawn thresholds and habits, because a low limit
// would become the bottleneck.
var overload = schedule{name: overloadName, length: shortLength, draw: (*generator).drawConfig, edit: func(g *generator) {
	p, c, s := g.plan, &g.plan.Config, g.seed.Split(overloadName)
	p.Thresholds, p.Kafka, p.Habits, p.Workload = nil, Kafka{}, Habits{}, workloads.Standard
	p.Nodes, p.Small, p.Workload.Clients, p.Workload.Partitions = oneOf(s, 3, 3, 3, 4), true, 2, 3

	o := &p.Overload
	*o = Overload{
		LinkRate: s.Between(192, 320) * kibi, Producers: int(s.Between(2, 5)), Partitions: int(12 * s.Between(2, 3)),
		RecordBytes: int(s.Between(4*kibi, 10*kibi)), Factor: s.Between(2, 6), Length: 5_000,
	}
	o.DiskRate = o.LinkRate * oneOf[int64](s, 2, 16, 64, 64) // at 2, the disk is the bottleneck
	backlog := p.Capacity() * s.Between(1_000, 3_000) / 1_000
	o.Window = int(backlog) / o.RecordBytes / o.Producers
	c.MemoryBytes = int(o.LinkRate * oneOf[int64](s, 1, 1, 2, 4))
	if s.Chance(1, 2) {
		f := Fault{Kind: oneOf(s, outages...), At: between(s, 200, 1_500), Target: Target{Node: int(s.Between(1, int64(p.Nodes)))}}
		if f.Kind == Crash {
			drawCrash(s, &f)
		}
		f.Length = between(s, 2_000, 3_500)
		g.schedule(f)
		p.Families, o.Length, o.Trims = process, f.At+f.Length+2_500, s.Chance(1, 3)
	}
	g.setLength(o.Length + p.DrainTime() + 100)
	p.Scenario = &Staged{Name: overloadName, Kinds: kindsOf(p.Faults)}
}}

// quietenWorkload keeps the workload's records small beside an overload.
func (g *generator) quietenWorkload() {
	if !g.plan.Overload.Used() {
		return
	}
	for i := range g.plan.Operations {
		if o := &g.plan.Operations[i]; isProduce(o.Action) {
			o.Count, o.Size = 1, histories.MinPayload
		}
	}
}
