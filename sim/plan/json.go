package plan

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories/textfile"
	"github.com/reprise-mq/reprise/sim/internal/faultkind"
	"github.com/reprise-mq/reprise/workloads"
)

// ErrPlan: the text is no plan. The wrapping error gives the reason.
var ErrPlan = errors.New("not a plan")

// Encode writes a plan as indented JSON.
func Encode(p *Plan) []byte {
	b, err := json.MarshalIndent(p, "", " ")
	if err != nil {
		panic(fmt.Sprintf("plan: cannot be written: %v", err))
	}
	return append(b, '\n')
}

// Decode reads a plan written by Encode. Package planfile also reads those written by hand.
func Decode(b []byte) (*Plan, error) {
	p, _, err := Read(bytes.NewReader(b))
	return p, err
}

// Read reads a plan as Decode does, and also returns the names of unknown fields, which it ignores.
func Read(from io.Reader) (p *Plan, unknown []string, err error) {
	if p, unknown, err = textfile.DecodeJSON(from, (*Plan).check); err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrPlan, err)
	}
	return p, unknown, nil
}

// Bounds of a plan, so that no plan written by hand can exhaust a machine.
const (
	maxNodes      = 9
	maxReplicas   = 7
	maxTime       = Milliseconds(24 * 60 * 60 * 1000)
	maxFaults     = 10_000
	maxBytes      = 64 << 20
	maxFiles      = 64
	maxMillis     = 60_000
	maxCount      = 1_000_000
	maxSize       = 1 << 20
	maxClients    = 1_000
	maxPartitions = 10_000
)

func (p *Plan) check() error {
	if p.Format != Format {
		return fmt.Errorf("format %d; this program reads format %d", p.Format, Format)
	}
	return p.Check()
}

// Check returns an error if the plan has an unknown name, or a number that is out of range. It accepts
// faults that cannot fire, because drawn and shrunk plans have them.
func (p *Plan) Check() error {
	switch w := &p.Workload; {
	case p.Crowd < 0 || p.Crowd > maxCrowd:
		return fmt.Errorf("a crowd of %d clients; it has at most %d", p.Crowd, maxCrowd)
	case max(w.Clients, w.Members) > maxClients || max(w.Partitions, w.Added) > maxPartitions:
		return fmt.Errorf("a workload has at most %d clients, as many members, and %d partitions", maxClients, maxPartitions)
	case p.Nodes < 1 || p.Nodes > maxNodes:
		return fmt.Errorf("%d nodes; from 1 to %d are possible", p.Nodes, maxNodes)
	case p.Replicas < 0 || p.Replicas > maxReplicas:
		return fmt.Errorf("%d replicas; from 1 to %d are possible, or 0 for the default", p.Replicas, maxReplicas)
	case p.Safety < 0 || p.Safety > maxTime || p.Liveness < 0 || p.Liveness > maxTime:
		return fmt.Errorf("safety_ms %d, liveness_ms %d; each is from 0 to %d", p.Safety, p.Liveness, maxTime)
	case len(p.Faults) > maxFaults:
		return fmt.Errorf("%d faults; at most %d are possible", len(p.Faults), maxFaults)
	case p.Workload.Clients < 1 || p.Workload.Partitions < 1 || p.Workload.Topic == "":
		return errors.New("the workload needs a client, a topic and a partition")
	case p.Workload.Scanners < 0 || p.Workload.Cold < 0:
		return errors.New("the workload's numbers of scanners and of cold partitions are not negative")
	case p.Workload.Kind != "" && !slices.Contains(workloads.Kinds, p.Workload.Kind):
		return fmt.Errorf("there is no workload %q; there are %q and %v", p.Workload.Kind, "", workloads.Kinds)
	}
	return errors.Join(CheckRacks(p.Racks...), p.checkFaults(), p.checkOperations(), p.checkKafka(), p.checkDisaster(), p.checkOverload(), p.CheckPipeline(), p.CheckRegistry(), p.checkSize(), p.Config.check(), p.Thresholds.check())
}

func (p *Plan) checkFaults() error {
	for i := range p.Faults {
		if err := p.Faults[i].Check(); err != nil {
			return fmt.Errorf("fault %d (%.40q): %w", i, p.Faults[i].Kind, err)
		}
	}
	return nil
}

var roles = []Role{Leader, Follower, MetaLeader, Forwarder}

// Check returns an error if the fault has an unknown name, or a number that is out of range.
func (f *Fault) Check() error {
	switch limits := faultkind.Of(f.Kind).Limits; {
	case f.Kind == "":
		return errors.New("a fault needs a kind, such as crash")
	case !slices.Contains(Kinds, f.Kind):
		return fmt.Errorf("there is no kind %q; the kinds are %v", f.Kind, Kinds)
	case f.Target.Role != "" && !slices.Contains(roles, f.Target.Role):
		return fmt.Errorf("there is no role %q; the roles are %v", f.Target.Role, roles)
	case f.At < 0 || f.Length < 0 || f.Length > maxTime-f.At || f.Strength < 0 || f.Delay < 0 || f.Until < 0 || f.Until > maxTime || f.Client < 0:
		return errors.New("times, delays, strengths and clients are not negative, and a fault ends within a day")
	case f.Replicas < 0 || f.Replicas > maxReplicas:
		return fmt.Errorf("%d replicas; from 1 to %d are possible", f.Replicas, maxReplicas)
	case f.Target.Node < 0 || f.Target.Nth < 0 || f.Target.Partition < 0:
		return errors.New("the numbers of nodes, followers and partitions are not negative")
	case (f.Kind == BitFlip || f.Kind == BadSector) && f.Target.Node == 0:
		return errors.New("name the node with the damaged disk by its number, target.node, from 1")
	case limits != faultkind.Range{} && !limits.Has(f.Strength):
		return fmt.Errorf("strength %d; from %d to %d is possible", f.Strength, limits.Low, limits.High)
	}
	return errors.Join(f.Worse.Check(), f.checkMoment(), f.checkSetting(), f.checkLasting(), CheckRacks(f.Rack))
}

// actions are all actions of clients.
var actions = []workloads.Action{
	workloads.Produce, workloads.ProducePlain, workloads.ProduceNone, workloads.Poll, workloads.Reread,
	workloads.Tail, workloads.Beyond, workloads.Earliest, workloads.Latest, workloads.Trim, workloads.TrimAll,
	workloads.Create, workloads.Delete, workloads.Init, workloads.Renew, workloads.AtTime,
}

func (p *Plan) checkOperations() error {
	for i := range p.Operations {
		if err := p.CheckOperation(&p.Operations[i]); err != nil {
			return fmt.Errorf("operation %d: %w", i, err)
		}
	}
	return nil
}

// CheckOperation returns an error if the plan's clients cannot carry out an operation.
func (p *Plan) CheckOperation(o *workloads.Op) error {
	elsewhere := o.Action == workloads.Create || o.Action == workloads.Delete || o.Topic != "" && o.Topic != p.Workload.Topic
	switch {
	case !slices.Contains(actions, o.Action):
		return fmt.Errorf("there is no action %q; the actions are %v", o.Action, actions)
	case o.Client < 0 || o.Client >= p.Workload.Clients:
		return fmt.Errorf("there is no client %d; there are 0 to %d", o.Client, p.Workload.Clients-1)
	case o.Number < 0 || o.At < 0 || o.Part < 0 || o.Wait < 0 || o.Partition < 0:
		return errors.New("number, at, part, wait and partition are not negative")
	case o.Count < 0 || o.Count > maxCount || o.Size < 0 || o.Size > maxSize:
		return fmt.Errorf("count %d, size %d; they are from 0 to %d and %d", o.Count, o.Size, maxCount, maxSize)
	case isProduce(o.Action) && (o.Count < 1 || o.Count > workloads.MaxRecords):
		return fmt.Errorf("%d records; from 1 to %d are possible", o.Count, workloads.MaxRecords)
	case elsewhere && slices.Contains(p.Kafka.Clients, o.Client):
		return fmt.Errorf("client %d speaks Kafka's protocol, so it only reads and writes the topic %q", o.Client, p.Workload.Topic)
	}
	return nil
}

func isProduce(a workloads.Action) bool {
	return a == workloads.Produce || a == workloads.ProducePlain || a == workloads.ProduceNone
}

// check returns an error for settings with which nodes would panic.
func (c *Config) check() error {
	const sector, least = 512, 3
	switch {
	case c.JournalFileBytes < sector || c.JournalFileBytes%sector != 0 || c.JournalFileBytes > maxBytes:
		return fmt.Errorf("journal_file_bytes %d: a multiple of %d up to %d is needed", c.JournalFileBytes, sector, maxBytes)
	case c.JournalFiles < least || c.JournalFiles > maxFiles:
		return fmt.Errorf("journal_files %d: from %d to %d are possible", c.JournalFiles, least, maxFiles)
	case c.SegmentBytes < 1 || c.SegmentBytes > maxBytes || c.CheckpointBytes < 1 || c.CheckpointBytes > maxBytes:
		return fmt.Errorf("segment_bytes %d, checkpoint_bytes %d: each is from 1 to %d", c.SegmentBytes, c.CheckpointBytes, maxBytes)
	case c.CopyBytes < 1 || c.CopyBytes > maxBytes:
		return fmt.Errorf("copy_bytes %d: it is from 1 to %d", c.CopyBytes, maxBytes)
	case c.DirectBytes < 0 || c.DirectBytes > maxBytes:
		return fmt.Errorf("direct_bytes %d: it is from 0 to %d", c.DirectBytes, maxBytes)
	case c.MemoryBytes < 0 || c.MemoryBytes > maxBytes:
		return fmt.Errorf("memory_bytes %d: it is from 0 to %d", c.MemoryBytes, maxBytes)
	case min(c.LeaderThrottle, c.FollowerThrottle) < 0 || max(c.LeaderThrottle, c.FollowerThrottle) > maxBytes:
		return fmt.Errorf("leader_throttle %d, follower_throttle %d: each is from 0 to %d", c.LeaderThrottle, c.FollowerThrottle, maxBytes)
	case c.CopyRate < 0 || c.CopyRate > maxBytes:
		return fmt.Errorf("copy_rate %d: it is from 0 to %d", c.CopyRate, maxBytes)
	case c.TickMillis < 1 || c.TickMillis > maxMillis || c.LateIn < 0 || c.LateMicros < 0 || c.LateMicros > maxMillis*1000:
		return fmt.Errorf("tick_ms %d, late_in %d, late_us %d: out of range", c.TickMillis, c.LateIn, c.LateMicros)
	case c.OlderLevel < 0 || c.OlderLevel > int(api.HighestLevel):
		return fmt.Errorf("older_level %d: it is from 0 to %d", c.OlderLevel, api.HighestLevel)
	case c.WorkRate != 0 && c.WorkRate < kibi:
		return fmt.Errorf("work_rate %d: it is at least %d, or 0 for jobs whose size costs no time", c.WorkRate, kibi)
	case c.DiskFactor < 0 || c.DiskFactor > maxMillis:
		return fmt.Errorf("disk_factor %d: it is from 0 to %d", c.DiskFactor, maxMillis)
	}
	return c.Network.Check()
}
