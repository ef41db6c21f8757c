package plan

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/prng"
)

// Kinds of faults that need a Pipeline.
const (
	// AbortTransactions: for Length, an operator lists the open transactions, and aborts them.
	AbortTransactions Kind = "abort-transactions"
	// DeleteGroup: an operator tries to delete a consumer group without members, for which an open
	// transaction has staged an offset.
	DeleteGroup Kind = "delete-group"
	// LateRequests: for Length, requests between coordinators and participants arrive again, later.
	LateRequests Kind = "late-requests"
)

// transactionThresholds are low more often than others in a plan with transactions. With them epochs
// run out, and readers get records and aborted transactions from the disk.
var transactionThresholds = []string{"node.TransactionEpochs", "node.RecentAborts", "node.CachedOutcomes", "node.TailBytes"}

// transactions adds a pipeline of two or three steps.
func (g *generator) transactions() {
	p, s := g.plan, g.seed.Split("pipeline")
	g.beginPipeline()
	g.shards = s.Between(1, 3)
	p.Pipeline = Pipeline{Partitions: int(s.Between(1, 3)), Readers: 1, Bystander: s.Chance(1, 2)}
	if s.Split("readers").Chance(1, 2) {
		p.Pipeline.Readers, p.Pipeline.KafkaReaders = 0, 1
	}
	for i := range 2 + s.Below(3)/2 {
		p.Pipeline.Steps = append(p.Pipeline.Steps, drawStep(s.Split(StepName(int(i)))))
	}
}

func (g *generator) tuneTransactions() {
	p, s := g.plan, g.seed.Split("pipeline settings")
	g.tunePipeline(s)
	p.Config.SegmentBytes = uint64(logBetween(s, 4*kibi, 16*kibi)) // so that transactions span segments
	p.Liveness += p.Pipeline.ExtraLiveness()
}

// beginPipeline leaves the ordinary clients little to do, because a transaction costs as much as ten produces.
func (g *generator) beginPipeline() {
	w := &g.plan.Workload
	w.Clients, w.Partitions, w.Ops = 1, 1, w.Ops/4
	g.drawOrdinaryGroup()
}

// tunePipeline lowers the thresholds of transactions.
func (g *generator) tunePipeline(s *prng.Stream) {
	p := g.plan
	p.Thresholds = p.Thresholds.with(groupShards, g.shards)
	g.lowerThresholds(s, transactionThresholds...)
}

func drawStep(s *prng.Stream) Step {
	step := Step{
		Workers: int(1 + min(s.Below(4), 1)), Rivals: int(s.Below(3) / 2),
		Aborts: s.Below(4) * 10, Stalls: s.Below(3) * 3, Quits: s.Below(3) * 3,
	}
	if step.Kafka = []int{0, 0, 1, 1, 2}[s.Below(5)]; step.Kafka > 0 {
		step.Protocol = protocols[s.Below(int64(len(protocols)))]
	}
	return step
}

// participant chooses a partition of the pipeline, or a shard. With compaction, it is always a partition.
func (g *generator) participant(s *prng.Stream) Target {
	l := &g.plan.Pipeline
	if s.Chance(1, 2) && !l.Compacts() {
		return Target{Topic: api.GroupsTopic, Partition: int32(s.Below(g.shards))}
	}
	return Target{Topic: StepName(int(s.Below(int64(len(l.Steps))))), Partition: int32(s.Below(int64(l.Width())))}
}

// worker chooses a worker of the pipeline.
func (g *generator) worker(s *prng.Stream) int {
	return g.plan.drawClient(s, PipelineWorker)
}

// The requests of a transaction: those of its worker, and those between nodes.
var (
	workerRequests = []string{"init_transactor", "produce", "commit_offsets", "commit_offsets", "end_transaction"}
	nodeRequests   = []string{"enlist", "write_marker", "write_marker"}
)

// thinFaults drops most of the faults that stop or cut off a node, and shortens most others. Upgrades
// come sooner. A transaction needs several raft groups at once, so hardly any would begin otherwise.
func (g *generator) thinFaults() {
	s := g.seed.Split("thinning")
	var kept []Fault
	eighths := s.Between(1, 2)
	for _, f := range g.plan.Faults {
		disrupts := slices.Contains([]string{"process", "network", "disk"}, f.Kind.Family()) && !f.Kind.HitsClient()
		switch {
		case f.Kind == Upgrade:
			f.At, f.Length = f.At/2, f.Length/8
			again := f // in case the node is down the first time
			again.At, again.Strength = f.At+3*quiet, int64(api.HighestLevel)
			kept = append(kept, again)
		case !disrupts || f.Length == 0 || slices.Contains(unthinned, f.Kind):
		case !s.Chance(eighths, 8):
			continue
		case s.Chance(3, 4):
			f.At, f.Length = max(f.At, quiet), min(f.Length, between(s, 300, 1_500))
		}
		kept = append(kept, f)
	}
	g.plan.Faults = append(g.plan.Faults[:0], kept...)
}

// addPipelineFaults adds the operator's acts, and aims faults at passes or at the requests of transactions.
// Some workers are away for longer than their timeouts and sessions.
func (g *generator) addPipelineFaults() {
	p, s := g.plan, g.seed.Split("pipeline faults")
	if !p.Pipeline.Used() {
		return
	}
	g.addFaults(s, SetOffsets, s.Below(5)/4, func(s *prng.Stream, f *Fault) { f.Strength = s.Between(10, 30) })
	g.maybeAddFaults(AbortTransactions, 2, 8, func(s *prng.Stream, f *Fault) { f.Length = between(s, 200, 3_000) })
	g.maybeAddFaults(LateRequests, 2, 8, func(s *prng.Stream, f *Fault) { f.Length = between(s, 1_000, 6_000) })
	g.maybeAddFaults(DeleteGroup, 2, 8, func(*prng.Stream, *Fault) {})
	if p.Families.Network {
		g.maybeAddFaults(CutClient, 2, 8, func(s *prng.Stream, f *Fault) {
			f.Target, f.Client, f.Length = script{g}.anyLeader(s), g.worker(s), between(s, 500, 6_000)
		})
	}
	if p.Pipeline.Compacts() {
		g.addCompactionFaults()
		return
	}
	aim := func(kinds []Kind, requests []string) {
		for range g.faultCount(s.Between(4, 12)) {
			f := g.sudden(s, kinds)
			f.At, f.Moment, f.Event = between(s, int64(quiet), int64(p.Safety-quiet)), Sending, requests[s.Below(int64(len(requests)))]
			if f.Kind.HitsClient() {
				f.Length = between(s, 10, 5_000)
			}
			g.schedule(f)
		}
	}
	if kinds := g.suddenKinds(); len(kinds) > 0 {
		aim(kinds, slices.Concat(workerRequests, nodeRequests))
	}
	if p.Families.Process {
		aim([]Kind{CrashClient, PauseClient}, workerRequests)
	}
}
