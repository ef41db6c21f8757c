package planfile

import (
	"cmp"
	"reflect"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/workloads"
)

const (
	// logWorkload is the name of the workload whose kind is "".
	logWorkload = "log"
	// aftermath is how long clients go on after the last fault, unless the plan has a length.
	aftermath plan.Milliseconds = 10_000
	// pace is the usual time between two operations of a client.
	pace plan.Milliseconds = 100

	maxFaults     = 1_000
	maxOperations = 500_000
	millisecond   = histories.Time(1e6)
)

// build makes the plan of a document. The seed draws what the document leaves out.
func build(root *yaml.Node, seed uint64) (p *plan.Plan, warnings []string, err error) {
	p = plan.New(seed)
	p.Strict, p.Operations = true, nil
	d := &decoder{plan: p, lines: make(map[path]int)}
	if err := d.value(root, reflect.ValueOf(p).Elem(), "", field{}); err != nil {
		return nil, nil, err
	}
	for _, step := range []func() error{d.checkCluster, d.completeWorkload, d.completePipeline, d.completeClients, d.completeFaults, d.completeLength, d.completeOperations, d.checkFaults, p.Check} {
		if err := step(); err != nil {
			return nil, nil, err
		}
	}
	if !d.given("operations") {
		p.Operations = workloads.Generate(seed, p.Workload)
	}
	return p, d.warnings, nil
}

// fill sets a value unless the document gives it.
func fill[T any](d *decoder, at path, value *T, usual T) {
	if !d.given(at) {
		*value = usual
	}
}

func (d *decoder) checkCluster() error {
	switch p := d.plan; {
	case p.Replicas > p.Nodes:
		return d.errorf("replicas", "%d replicas need as many nodes, and there are %d", p.Replicas, p.Nodes)
	case p.Config.SegmentBytes < meta.MinSegmentBytes:
		return d.errorf("config.segment_bytes", "a segment has at least %d bytes", meta.MinSegmentBytes)
	}
	return cmp.Or(d.blame("racks", plan.CheckRacks(d.plan.Racks...)), d.blame("kafka.shares", d.plan.Kafka.CheckShares()),
		d.blame("registry", d.plan.CheckRegistry()))
}

var topicName = regexp.MustCompile(`^[a-zA-Z0-9][\w.-]*$`)

func (d *decoder) completeWorkload() error {
	w := &d.plan.Workload
	if w.Grouped() {
		fill(d, "workload.members", &w.Members, 3)
	}
	if w.Retains() {
		fill(d, "workload.retention", &w.RetentionTime, 10_000)
	}
	switch {
	case !topicName.MatchString(w.Topic) || slices.Contains(w.OwnTopics(), w.Topic):
		return d.errorf("workload.topic", "%q is reserved, or not a name of letters, digits, '.', '_' and '-'", w.Topic)
	case w.Cold >= w.Partitions:
		return d.errorf("workload.cold", "it must be below the %d partitions", w.Partitions)
	case w.Grouped() && w.Members == 0:
		return d.errorf("workload.members", "a consumer group needs a member")
	case !w.Grouped() && (w.Members > 0 || w.Failing || w.Churning || w.Latest || w.Reborn):
		return d.errorf("workload.kind", "the settings of a consumer group need the kind group or mixed; with members, transactions and compaction will do")
	case !w.Retains() && (w.RetentionTime > 0 || w.RetentionBytes > 0):
		return d.errorf("workload.kind", "retention needs the kind retention or mixed")
	}
	return nil
}

// completePipeline gives the workload of transactions two steps and a reader, and that of compaction one step.
func (d *decoder) completePipeline() error {
	l := &d.plan.Pipeline
	switch kind := d.plan.Workload.Kind; {
	case kind == workloads.Compaction || d.given("pipeline.compaction"):
		d.fillCompaction()
	case kind == workloads.Transactions || d.given("pipeline"):
		fill(d, "pipeline.steps", &l.Steps, make([]plan.Step, 2))
	default:
		return nil
	}
	fill(d, "pipeline.partitions", &l.Partitions, 2)
	fill(d, "pipeline.readers", &l.Readers, 1)
	for i := range l.Steps {
		at := path("pipeline.steps").item(i)
		fill(d, at.field("workers"), &l.Steps[i].Workers, 2)
		fill(d, at.field("aborts"), &l.Steps[i].Aborts, 10)
	}
	fill(d, "recovery", &d.plan.Liveness, d.plan.Liveness+l.ExtraLiveness())
	return d.blame("pipeline", d.plan.CheckPipeline())
}

func (d *decoder) fillCompaction() {
	l, c := &d.plan.Pipeline, &d.plan.Pipeline.Compaction
	fill(d, "pipeline.steps", &l.Steps, make([]plan.Step, 1))
	fill(d, "pipeline.bystander", &l.Bystander, true)
	fill(d, "pipeline.compaction.keys", &c.Keys, 8)
	fill(d, "pipeline.compaction.cold", &c.Cold, 10)
	fill(d, "pipeline.compaction.tombstones", &c.Tombstones, 20)
	fill(d, "pipeline.compaction.policy", &c.Policy, "compact")
	fill(d, "pipeline.compaction.delete_retention", &c.DeleteRetention, 2_000)
	fill(d, "config.segment_bytes", &d.plan.Config.SegmentBytes, meta.MinSegmentBytes)
	fill(d, "config.older_level", &d.plan.Config.OlderLevel, int(api.TransactionLevel))
}

// completeLength makes the run long enough for all that the plan lists, and the clients busy throughout.
func (d *decoder) completeLength() error {
	p, w := d.plan, &d.plan.Workload
	end := p.Safety
	for _, f := range p.Faults {
		end = max(end, f.At+plan.Milliseconds(f.Delay/1000)+f.Length+aftermath)
	}
	for _, o := range p.Operations {
		end = max(end, plan.Milliseconds(o.At/millisecond)+aftermath)
	}
	fill(d, "length", &p.Safety, max(end, plan.Milliseconds(w.Length/millisecond)))
	fill(d, "workload.length", &w.Length, histories.Time(p.Safety)*millisecond)
	fill(d, "workload.ops", &w.Ops, max(1, int(plan.Milliseconds(w.Length/millisecond)/pace)))
	switch {
	case p.Safety == 0:
		return d.errorf("length", "it must be above 0")
	case w.Length == 0 || plan.Milliseconds(w.Length/millisecond) > p.Safety:
		return d.errorf("workload.length", "it must be above 0, and at most the plan's length of %s", duration(p.Safety))
	case w.Ops < 1 || w.Ops > maxOperations/w.Clients:
		return d.errorf("workload.ops", "%d operations a client in %s; from 1 to %d are possible", w.Ops, duration(p.Safety), maxOperations/w.Clients)
	}
	return d.checkSetting("length")
}

// completeOperations gives the listed operations their defaults, their order and their numbers.
func (d *decoder) completeOperations() error {
	all := d.plan.Operations
	for i := range all {
		if err := d.completeOperation(&all[i], path("operations").item(i)); err != nil {
			return err
		}
	}
	slices.SortStableFunc(all, func(a, b workloads.Op) int { return cmp.Compare(a.At, b.At) })
	next := make(map[int]int)
	for i := range all {
		all[i].Number = next[all[i].Client]
		next[all[i].Client]++
	}
	return nil
}

func (d *decoder) completeOperation(o *workloads.Op, at path) error {
	w := &d.plan.Workload
	fill(d, at.field("topic"), &o.Topic, w.Topic)
	fill(d, at.field("count"), &o.Count, 1)
	fill(d, at.field("size"), &o.Size, 100)
	o.Own = o.Topic != w.Topic
	switch {
	case plan.Milliseconds(o.At/millisecond) >= d.plan.Safety:
		return d.errorf(at.field("at"), "the plan's length is only %s", duration(d.plan.Safety))
	case o.Own && (o.Client != w.Clients-1 || !slices.Contains(w.OwnTopics(), o.Topic)):
		return d.errorf(at.field("topic"), "there is no topic %q; there is %q, and for client %d also %q", o.Topic, w.Topic, w.Clients-1, w.OwnTopics())
	case !o.Own && (o.Action == workloads.Create || o.Action == workloads.Delete):
		return d.errorf(at.field("topic"), "only %q can be created and deleted, by client %d", w.OwnTopics(), w.Clients-1)
	case !o.Own && int(o.Partition) >= w.Partitions+w.Added:
		return d.errorf(at.field("partition"), "there is no partition %d; there are 0 to %d", o.Partition, w.Partitions+w.Added-1)
	case o.Size < histories.MinPayload:
		return d.errorf(at.field("size"), "a record has at least %d bytes", histories.MinPayload)
	case o.Part > 1000:
		return d.errorf(at.field("part"), "it is from 0 to 1000")
	}
	return d.blame(at, d.plan.CheckOperation(o))
}
