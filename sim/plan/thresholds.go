package plan

import (
	"cmp"
	"fmt"
	"maps"
	"math/bits"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/workloads"
)

// Thresholds replace settings and limits of nodes and clients, so that a short run crosses them. A
// name is "node.", "client." or "consumer.", and then a field of the configuration or of package
// limits. Durations are in nanoseconds. What is not named keeps its usual value.
type Thresholds map[string]int64

// Thresholds that the simulator has to know by name.
const (
	// MaxBatchBytes is the limit of a batch in topics that have none of their own.
	MaxBatchBytes = "node.MaxBatchBytes"
	// WithFirstUser gives the nodes a first user to create.
	WithFirstUser = "node.FirstUser"
	// WithGzip makes the clients compress their batches: 1 is gzip, 2 snappy, 3 lz4 and 4 zstd.
	WithGzip = "client.Codec"
	// WithOldCodecs makes the clients read neither snappy nor lz4, like those of earlier releases.
	WithOldCodecs = "client.Codecs"
	// WithPattern makes the members of the consumer group subscribe by a pattern. Its value is the
	// interval at which they match it against the topics.
	WithPattern = "consumer.Refresh"
	// LateDetours delays the detours around dead links, so that raft still meets partial partitions.
	LateDetours = "node.DetourTicks"

	groupShards     = "node.GroupShards"
	unreadableTicks = "node.UnreadableTicks"
	leaseTime       = "node.Lease"
	waiting         = "client.Waiting"
)

// ProbationTicks is the longest wait of a simulated node that keeps failing. A real node's would outlast a run.
const ProbationTicks = 200

// threshold is a name that Thresholds may have, and the range of its values.
type threshold struct {
	name      string
	low, high int64
}

const ms = int64(env.Millisecond)

const stallTicks, fewestStallTicks = "node.StallTicks", 8

// latestDetour, in ticks, outlasts every drawn cut.
const latestDetour = 1_023

// thresholds lists all names. A range ends about where a run stops crossing the value. It begins
// where the cluster still keeps up with the workload.
var thresholds = []threshold{
	{"node.BalanceTicks", 10, 100},
	{"node.ElectionTicks", 10, 14},
	{WithFirstUser, 1, 1},
	{"node.GroupSegmentBytes", 4 * kibi, 64 * kibi},
	{groupShards, 1, GroupShards},
	{"node.JournalFiles", 3, 8},
	{MaxBatchBytes, 4 * kibi, 64 * kibi},
	{"node.ProbationTicks", 20, ProbationTicks},
	{"node.QuiesceFrom", 1, 16},
	{"node.SpreadTicks", 1, 20},
	{stallTicks, fewestStallTicks, 40},

	{"node.Proposals", 2, 32},
	{"node.Reads", 2, 16},
	{"node.HeldReads", 1, 2},
	{"node.MessageBytes", 64, 16 * kibi},
	{"node.InflightMessages", 1, 16},
	{"node.InflightBytes", 64, 64 * kibi},
	{"node.UncommittedBytes", 1 * kibi, 64 * kibi},
	{"node.ApplyBytes", 1, 8 * kibi},
	{"node.EntriesAhead", 1, 8},
	{"node.CopyFailures", 1, 4},
	{"node.PeerBatchBytes", 1, 8 * kibi},
	{"node.LargeEntryBytes", 128, 4 * kibi},
	{"node.LaneBytes", 2 * kibi, 64 * kibi},
	{"node.WindowBytes", 2 * kibi, 16 * kibi},
	{"node.CheckBytes", 64, 2 * kibi},
	{"node.JobBytes", 64, kibi},
	{"node.UncheckedBytes", 2 * kibi, 32 * kibi},
	{"node.Routes", 1, 4},
	{LateDetours, 32, latestDetour},
	{leaseTime, 2_000 * ms, 8_000 * ms},
	{"node.Creations", 1, 4},
	{"node.Removals", 1, 2},
	{"node.Opening", 1, 4},
	{"node.Tombstones", 1, 8},
	{"node.RollTicks", 4, 100},
	{"node.ShardCommands", 1, 256},
	{"node.TransactionEpochs", 1, 16},
	{"node.IdleFlushes", 1, 64},
	{"node.IdleBytes", 1, 1 * kibi},
	{"node.KeptBufferBytes", 512, 16 * kibi},
	{"node.Holders", 1, 2},
	{"node.ChoicePeriod", ms / 10, 20 * ms},
	{"node.ChoiceBytes", 1, 16 * kibi},
	{"node.SlowBatch", 1, ms},
	{"node.SlowBatchFactor", 1, 2},
	{"node.OverdueEntries", 1, 16},
	{"node.RecoveryBytes", 512, 64 * kibi},
	{"node.TailBytes", 64, 64 * kibi},
	{"node.PointSpacingBytes", 1, 4 * kibi},
	{"node.Points", 2, 16},
	{"node.IndexedSegments", 1, 4},
	{"node.RecentAborts", 1, 8},
	{"node.CachedOutcomes", 1, 4},
	{"node.CacheTicks", 2, 100},
	{"node.MinLoadBytes", 64, 16 * kibi},
	{"node.MaxLoadBytes", 512, 32 * kibi},
	{"node.SkippedBytes", 64, 4 * kibi},
	{"node.SummaryBytes", 1, 4 * kibi},
	{"node.BackgroundDelay", ms / 10, 5 * ms},
	{"node.BackgroundBytes", 512, 16 * kibi},
	{"node.BackgroundCalls", 64, 128},
	{"node.FetchBytes", 512, 32 * kibi},
	{"node.FetchWait", 50 * ms, 500 * ms},
	{"node.WaitingFetches", 1, 4},
	{unreadableTicks, 4, 40},
	{"node.ReadingBytes", 1, 64 * kibi},
	{"node.QueuedFetches", 1, 4},
	{"node.Seeks", 1, 2},
	{"node.SeekBytes", 1, 16 * kibi},
	{"node.TimeRanges", 1, 64},
	{"node.ShareEntryBytes", 128, 4 * kibi},
	{"node.ShareStateBytes", 128, 4 * kibi},
	{"node.CleanKeys", 1, 64},
	{"node.CleanStepBytes", 256, 8 * kibi},
	{"node.CleanPieceBytes", 64, 4 * kibi},
	{"node.CleanRetryTicks", 10, 40},
	{"node.CleanRate", 64 * kibi, 1024 * kibi},

	{"client.AttemptTimeout", 200 * ms, 2_000 * ms},
	{"client.BackoffMin", 2 * ms, 50 * ms},
	{"client.BackoffMax", 50 * ms, 250 * ms},
	{"client.BatchBytes", 1, 8 * kibi},
	{"client.BufferedBytes", 4 * kibi, 64 * kibi},
	{WithGzip, 1, 4},
	{WithOldCodecs, 1, 1},
	{"client.Linger", ms / 10, 100 * ms},
	{"client.OperationTimeout", 500 * ms, 8_000 * ms},
	{waiting, 4, 32},

	{"client.Inflight", 1, 4},
	{"client.FirstBatchBytes", 64, 4 * kibi},
	{"client.GrownBatchBytes", 256, 16 * kibi},
	{"client.GrowTime", ms / 100, 50 * ms},
	{"client.MinRecycledBytes", 1, 256},
	{"client.MaxRecycledBytes", 1 * kibi, 32 * kibi},
	{"client.WriterIdleTime", 20 * ms, 5_000 * ms},
	{"client.AvoidTime", 10 * ms, 5_000 * ms},
	{"client.LinkTimeout", 1 * ms, 250 * ms},
	{"client.Redirects", 1, 2},
	{"client.MetadataAge", 100 * ms, 5_000 * ms},
	{"client.IdleMetadataAge", 200 * ms, 10_000 * ms},
	{"client.OffsetsPerRequest", 1, 3},
	{"client.MinFetchBytes", 1, 4 * kibi},
	{"client.PollParts", 4, 64},
	{"client.ReadWait", 50 * ms, 5_000 * ms},
	{"client.TopicAge", 200 * ms, 10_000 * ms},

	{WithPattern, 200 * ms, 5_000 * ms},
}

// retired are thresholds that earlier plans may have. They change nothing.
var retired = []string{"node.LendBytes", "node.ChunkBytes", "node.LargeDataBytes"}

func (t Thresholds) check() error {
	for _, name := range slices.Sorted(maps.Keys(t)) {
		if slices.Contains(retired, name) {
			continue
		}
		i := slices.IndexFunc(thresholds, func(known threshold) bool { return known.name == name })
		if i < 0 {
			var names []string
			for _, known := range thresholds {
				names = append(names, known.name)
			}
			return fmt.Errorf("there is no threshold %q; the thresholds are %v", name, names)
		}
		if known := thresholds[i]; t[name] < known.low || t[name] > known.high {
			return fmt.Errorf("threshold %s %d: it is from %d to %d", name, t[name], known.low, known.high)
		}
	}
	return nil
}

// with returns a copy of t, which may be nil, with one value set.
func (t Thresholds) with(name string, value int64) Thresholds {
	all := Thresholds{}
	maps.Copy(all, t)
	all[name] = value
	return all
}

// drawThresholds sets a random part of the thresholds: none in a quarter of the seeds, and up to two
// thirds in the others. If every seed set all, the lowest limit on a path would hide those behind it.
//
// It also lowers the thresholds for direct writes in a third of the seeds, and for quiescence in a quarter.
func (g *generator) drawThresholds() {
	p, c := g.plan, &g.plan.Config
	if g.seed.Split("direct").Chance(1, 3) {
		g.writeDirectly()
	}
	c.Quiesce = c.Quiesce || g.seed.Split("quiesce").Chance(1, 4)

	all := g.seed.Split("thresholds")
	sixths := []int64{0, 1, 2, 4}[all.Below(4)]
	p.Thresholds = Thresholds{}
	for _, t := range thresholds {
		// Small passes would take too long over a log in which every key is unique.
		if s := all.Split(t.name); s.Chance(sixths, 6) && !t.limitsPasses() {
			p.Thresholds[t.name] = logBetween(s, t.low, t.high)
		}
	}
	if s := all.Split("newer codec"); c.Older && s.Chance(2, 3) {
		p.Thresholds[WithGzip] = s.Between(2, 3) // the first release reads neither
	}
	if p.Workload.Scanners > 0 || p.Workload.Members > 0 || p.Pipeline.Used() {
		delete(p.Thresholds, waiting) // a reader needs an operation for each of its partitions
	}
	if s := all.Split("rolls"); p.Workload.Retains() && s.Chance(1, 2) {
		p.Thresholds["node.RollTicks"] = s.Between(4, 20) // most plans end before the usual period does
	}
	if all.Split("summaries").Chance(1, 2) {
		p.Thresholds["node.SummaryBytes"] = 256 // real logs nearly always have a summary
	}
	if s := all.Split("choice"); c.DirectBytes > 1 && s.Chance(1, 2) {
		// A simulated load never uses up a disk's rate, and would always go through the journal.
		p.Thresholds["node.ChoicePeriod"] = logBetween(s, ms/10, 20*ms)
		p.Thresholds["node.ChoiceBytes"] = logBetween(s, 1, 2*kibi)
		p.Thresholds["node.SlowBatch"] = 1
		p.Thresholds["node.SlowBatchFactor"] = 1
	}
	if s := all.Split("few shards"); p.Workload.Grouped() && s.Chance(5, 6) {
		p.Thresholds[groupShards] = s.Between(1, 2) // idle shards only cost time
	}
	for i := range p.Faults {
		if t := &p.Faults[i].Target; t.Topic == api.GroupsTopic && !p.Pipeline.Used() {
			t.Partition = p.Coordinator().Partition
		}
	}
}

// fitLeaseToDisks leaves the lease its real length if disks are slow. A node needs two syncs to catch up with meta,
// and a shortened lease would be over by then.
func (g *generator) fitLeaseToDisks() {
	if g.plan.DiskDelay() > 0 {
		delete(g.plan.Thresholds, leaseTime)
	}
}

// drawEager gives the nodes of `reprise dev` to a sixteenth of the plans whose workload is drawn.
func (g *generator) drawEager(workload string) {
	p := g.plan
	admitted := workload == "" && p.Seed > quotedSeeds && !p.Config.Older
	p.Config.Eager = admitted && g.seed.Split("eager").Chance(1, 16)
}

// drawPaired gives a quarter of the same plans nodes that keep their journals apart from their data.
func (g *generator) drawPaired(workload string) {
	p := g.plan
	admitted := workload == "" && p.Seed > quotedSeeds && !p.Config.Older
	p.Config.Paired = p.Config.Paired || admitted && g.seed.Split("paired").Chance(1, 4)
}

// lowerThresholds sets about half of some thresholds close to their lowest values.
func (g *generator) lowerThresholds(s *prng.Stream, names ...string) {
	for _, t := range thresholds {
		if slices.Contains(names, t.name) && s.Chance(1, 2) {
			g.plan.Thresholds[t.name] = logBetween(s, t.low, min(t.high, 16*t.low))
		}
	}
}

// Coordinator is the function of that name for a plan whose thresholds may set the number of shards.
func (p *Plan) Coordinator() Target { return p.shardOf(GroupName) }

// TransactionCoordinator returns the partition of topic __groups that stores the first worker's transactions.
func (p *Plan) TransactionCoordinator() Target { return p.shardOf(TransactionalID(0, 0)) }

func (p *Plan) shardOf(group string) Target {
	shards := cmp.Or(int(p.Thresholds[groupShards]), GroupShards)
	return Target{Topic: api.GroupsTopic, Partition: int32(api.GroupShard(group, shards))}
}

func logBetween(s *prng.Stream, low, high int64) int64 {
	n := s.Between(int64(bits.Len64(uint64(low))), int64(bits.Len64(uint64(high))))
	return s.Between(max(low, 1<<(n-1)), min(high, 1<<n-1))
}

// enlargeRecords makes about one produce in a hundred a single record of up to 64 KiB, in a sixth of the
// seeds. Such records cross the sizes that stay constants.
func (g *generator) enlargeRecords() {
	s := g.seed.Split("large records")
	if !s.Chance(1, 6) {
		return
	}
	for i := range g.plan.Operations {
		if o := &g.plan.Operations[i]; o.Action == workloads.Produce && !o.Forged && s.Chance(1, 100) {
			o.Count, o.Size = 1, int(logBetween(s, 8*kibi, 64*kibi-1))
		}
	}
}
