package overload

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/workloads"
)

const (
	// warmUp is the time in which windows grow. Goodput counts from then on.
	warmUp = env.Second
	// leastGoodput is in percent of the capacity. Headers do not shrink with the scale, and take about a fifth.
	// After an outage, fewer nodes lead, and catch-up takes its share.
	leastGoodput, leastGoodputWithOutage = 50, 30
	// floodWait is how long a flooding producer may go without any acknowledgement.
	floodWait = 3 * env.Second
	// quietWait is how long each produce of a quiet client may take, if disks are fast.
	quietWait = env.Second
)

// clients follows the produces in the history.
type clients struct {
	run     *testbed.Run
	batches map[string]*batches
	writers writers
	// read is the number of events that have been seen.
	read int
	// open has the invocations of the produces under way, oldest first.
	open []histories.Event
	// served has each client's latest acknowledgement. excused is the latest time of a failover.
	served  map[plan.Client]histories.Time
	excused histories.Time
	// gaveUp has each client's latest produce that ended without an answer, and identified its latest producer id.
	gaveUp, identified map[string]histories.Time
	// useful counts the bytes of the flood that were acknowledged between warmUp and the end of the load.
	useful int64
	// slowest is the longest wait of a quiet client.
	slowest env.Time
}

func newClients(run *testbed.Run) clients {
	return clients{
		run: run, batches: newBatches(run), writers: newWriters(), served: make(map[plan.Client]histories.Time),
		gaveUp: make(map[string]histories.Time), identified: make(map[string]histories.Time),
	}
}

func (c *clients) sent(from, to env.Endpoint, m *api.Message) {
	if b := c.batches[recording.Name(from)]; b != nil {
		b.asked(from, m.GetRequest())
	} else {
		c.writers.asked(c.run.Now(), from, m.GetRequest())
	}
	if b := c.batches[recording.Name(to)]; b != nil {
		b.answered(from, to, m.GetResponse())
	} else {
		c.writers.answered(c.run.Now(), to, m.GetResponse())
	}
	if m.GetResponse().GetInitProducer() != nil {
		c.identified[recording.Name(to)] = c.run.Now()
	}
}

// judgeProgress checks that no client has waited too long.
func (c *clients) judgeProgress() {
	c.readHistory()
	if isFailingOver(c.run) {
		c.excused = c.run.Now()
	}
	for _, e := range c.open {
		who, since, bound := c.senderOf(e), e.Time, c.quietBound()
		if who.Kind == plan.Flooder {
			since, bound = max(since, c.served[who]), floodWait
		}
		waited := env.Time(c.run.Now() - max(since, c.excused))
		if who.Kind != plan.Flooder {
			c.slowest = max(c.slowest, waited)
		}
		if env.Time(c.run.Now()-since) > bound && !c.run.Excuses().Use(excuse.Failover, waited <= bound) && !c.excuses(e, since, waited) {
			c.run.FailAbout(Starved, c.about(e), "%s has waited %d ms for an acknowledgement in topic %s; the bound is %d ms",
				who.Name(), waited/env.Millisecond, e.Call.Topic, bound/env.Millisecond)
		}
	}
}

// excuses reports whether a client may wait beyond its bound, although no node has stopped.
func (c *clients) excuses(invoke histories.Event, since histories.Time, waited env.Time) bool {
	who := c.senderOf(invoke)
	name := who.Name()
	if who.Kind != plan.Flooder {
		freed, held := c.writers.heldUntil(name, invoke)
		return c.run.Excuses().Use(excuse.NewProducer, c.identified[name] > since && waited <= c.quietBound()+checkpointTime(c.run.Plan)) ||
			c.run.Excuses().Use(excuse.EarlierBatch, held && env.Time(c.run.Now()-freed) <= c.quietBound())
	}
	// A Kafka client's timeout is at most floodWait. Each retry may pair a stored batch with a new one.
	timedOut := who.FloodsWithKafka() || c.gaveUp[name] > since
	advances := env.Time(c.run.Now()-c.batches[name].advanced) <= floodWait
	return c.run.Excuses().Use(excuse.ImpatientClient, timedOut && advances && waited <= 2*floodWait)
}

// quietBound allows for a produce's own sync, and after an outage for the handover to the returned node.
func (c *clients) quietBound() env.Time {
	return quietWait + env.Time(1+electionSyncs*len(c.run.Plan.Faults))*checkpointTime(c.run.Plan)
}

// checkpointTime is how long a disk takes for the records in a node's memory. Any sync may come behind them.
func checkpointTime(p *plan.Plan) env.Time {
	return env.Time(p.Config.MemoryBytes) * env.Second / env.Time(p.Overload.DiskRate)
}

func (c *clients) judgeGoodput() {
	c.readHistory()
	least := int64(leastGoodput)
	if len(c.run.Plan.Faults) > 0 {
		least = leastGoodputWithOutage
	}
	if got := c.goodputPercent(); got < least {
		c.run.FailAbout(LowGoodput, oracle.About(oracle.Clients), "links and disks allow %d KiB of records a second, and %d %% of that were acknowledged; %d %% are due",
			c.run.Plan.Capacity()>>10, got, least)
	}
}

func (c *clients) goodputPercent() int64 {
	millis := int64((c.loadTime() - warmUp) / env.Millisecond)
	return 100 * c.useful / (c.run.Plan.Capacity() * millis / 1_000)
}

// unanswered describes the oldest produce of the flood that is under way, if there is one.
func (c *clients) unanswered() testbed.Unmet {
	for _, e := range c.open {
		if e.Call.Topic == plan.FloodTopic {
			return testbed.NotYet(c.about(e), "%s waits for an acknowledgement in %s/%d", c.senderOf(e).Name(), e.Call.Topic, e.Call.Partition)
		}
	}
	return testbed.Unmet{}
}

func (c *clients) readHistory() {
	for _, e := range c.run.Recorded.Events[c.read:] {
		switch {
		case e.Op != histories.Produce:
		case e.Kind == histories.Invoke:
			c.open = append(c.open, e)
		default:
			c.end(e)
		}
	}
	c.read = len(c.run.Recorded.Events)
}

func (c *clients) end(e histories.Event) {
	i := slices.IndexFunc(c.open, func(begun histories.Event) bool { return begun.Process == e.Process })
	who := c.senderOf(c.open[i])
	if e.Kind == histories.Info {
		c.gaveUp[who.Name()] = e.Time
	}
	if e.Kind == histories.Ok && who.Kind == plan.Flooder {
		c.served[who] = e.Time
		if at := env.Time(e.Time); warmUp <= at && at <= c.loadTime() {
			c.useful += int64(c.run.Plan.Overload.RecordBytes)
		}
	}
	c.open = slices.Delete(c.open, i, i+1)
}

func (c *clients) loadTime() env.Time { return env.Time(c.run.Plan.Overload.Length) * env.Millisecond }

func (c *clients) senderOf(e histories.Event) plan.Client {
	number, _, _ := workloads.SentBy(e.Call.Values[0])
	if e.Call.Topic == plan.FloodTopic {
		return plan.Client{Kind: plan.Flooder, Index: number - c.run.Plan.Workload.Clients}
	}
	return plan.Client{Kind: plan.WorkloadClient, Index: number}
}

func (c *clients) about(e histories.Event) oracle.Subject {
	return c.run.AboutPartition(e.Call.Topic, e.Call.Partition, oracle.Clients).On(env.Endpoint(c.senderOf(e).Name())).ShownBy(e.Index)
}
