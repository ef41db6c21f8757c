package nodetest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/recovery"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/world"
)

var (
	recoveryOptions = recovery.Options{Node: broker.Config{JournalFileBytes: 64 << 10, JournalFiles: 4, Codecs: batch.NewCodecs()}}
	survivor        = three[1]
)

func (c *cluster) killThree() {
	for _, name := range three {
		if c.Hosts[name].Up() {
			c.Hosts[name].Kill()
		}
	}
}

// runOffline runs a step of a recovery, for at most so many events. It leaves the process running.
func (c *cluster) runOffline(name env.Endpoint, events int, start func(broker.World, func(error)) env.Process) (ended bool) {
	c.t.Helper()
	h := c.Hosts[name]
	h.Start(func(p world.Place) env.Process {
		h.After = func() { events-- }
		return start(broker.World{Clock: p.Clock, Disk: p.Disk, Random: p.Random}, func(err error) {
			if ended = true; err != nil {
				c.t.Errorf("recover %s: %v", name, err)
			}
		})
	})
	c.World.Run(c.World.Agenda.Now()+60*env.Second, func() bool { return ended || events == 0 })
	return ended
}

func (c *cluster) planRecovery(names ...env.Endpoint) (plan *recovery.Plan, first recovery.Stage) {
	c.t.Helper()
	var folders []*recovery.Folder
	for _, name := range names {
		if c.Hosts[name].Disk.HadDamage() {
			c.StopOracle("the majority is lost, and a survivor's disk is damaged too")
		}
		c.called = func(op disk.Operation) {
			if op.Kind != disk.Sync {
				c.t.Errorf("the survey changes %s", op.Name)
			}
		}
		c.runOffline(name, -1, func(w broker.World, done func(error)) env.Process {
			return recovery.Inspect(recoveryOptions, w, func(f *recovery.Folder, err error) {
				folders = append(folders, f)
				done(err)
			})
		})
		c.called = nil
		c.Hosts[name].Kill()
	}
	plan, err := recovery.NewPlan(folders, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	return plan, folders[0].Stage
}

// applyRecovery cuts the power after so many events, or at the end.
func (c *cluster) applyRecovery(name env.Endpoint, plan *recovery.Plan, events int) (ended bool) {
	defer c.Hosts[name].Crash(disk.Crash{Lose: 30, Mix: 60, Tear: 70, Scatter: true})
	return c.runOffline(name, events, func(w broker.World, done func(error)) env.Process {
		return recovery.Apply(recoveryOptions, w, plan, done)
	})
}

// recoverFrom recovers some of the three nodes, and replaces the others by new ones at their addresses.
func (c *cluster) recoverFrom(names ...env.Endpoint) *recovery.Plan {
	c.t.Helper()
	c.killThree()
	plan, _ := c.planRecovery(names...)
	resume := c.suspendOracle(names...)
	for _, name := range names {
		c.applyRecovery(name, plan, -1)
	}
	for _, name := range three {
		if !slices.Contains(names, name) {
			c.Hosts[name].Disk.Wipe()
		}
		c.Start(name, func(cfg *broker.Config) { cfg.Join = names })
	}
	resume(plan)
	return plan
}

// suspendOracle hides a recovery from the oracle. After resume, it judges the recovered cluster by what
// the survivors had.
func (c *cluster) suspendOracle(survivors ...env.Endpoint) (resume func(*recovery.Plan)) {
	o := c.Oracle
	if o == nil {
		return func(*recovery.Plan) {}
	}
	remains := o.Remains(survivors)
	c.Oracle = nil
	return func(plan *recovery.Plan) {
		for _, t := range plan.Transactions {
			o.Decide(oracle.TransactionOf(t.Producer, api.TransactionNumber(t.Number)), t.Name, t.Commit)
		}
		o.Rewind(remains, plan.Term)
		c.Oracle = o
	}
}

// expectRegrown waits for three complete replicas of t/0, and reads all its records.
func (c *cluster) expectRegrown(start, end api.Offset) {
	c.t.Helper()
	c.waitFor("three replicas", func() bool {
		p := c.partition(three...)
		return len(p.GetReplicas()) == 3 && p.GetLostReplicas() == 0 && !slices.ContainsFunc(p.GetReplicas(), (*api.ReplicaInfo).GetAdding)
	})
	for at := start; at < end; {
		r := c.ok(func() *api.Request { return fetching(fetch("t", int64(at))) }, three...).GetFetch()
		values, _ := committedValues(c.t, r, api.Isolation_COMMITTED_RECORDS)
		if len(values) == 0 || r.GetHighWatermark() != int64(end) {
			c.t.Fatalf("%d records at %d, and the end at %d, want %d", len(values), at, r.GetHighWatermark(), end)
		}
		at += api.Offset(len(values))
	}
	c.expectFine()
}

func newFilledCluster(t *testing.T, records int) *cluster {
	c := newCluster(t, 1, three...)
	c.prepareTopic(three...)
	c.fill(records, three...)
	c.Run(env.Second)
	return c
}

// newDesertedLeader returns a cluster whose survivor has four committed records, and two more. The
// first of those is written directly to the segment.
func newDesertedLeader(t *testing.T) *cluster {
	c := newFilledCluster(t, 3)
	large := records(t, batch.NoProducer, strings.Repeat("x", 200<<10))
	c.ok(func() *api.Request { return produce("t", 0, large) }, three...) // converts the journal
	c.elect(c.nodeAt(survivor, three...), three...)
	c.Run(5 * env.Second)
	c.Hosts[three[0]].Kill()
	c.Hosts[three[2]].Kill()
	c.post(survivor, produce("t", 0, large))
	c.post(survivor, produce("t", 0, records(t, batch.NoProducer, "small")))
	c.Run(env.Second)
	c.killThree()
	return c
}

func TestRecoveryKeepsUncommittedRecords(t *testing.T) {
	c := newDesertedLeader(t)
	if log := c.recoverFrom(survivor).Partitions[0].Log; log.Committed != 4 || log.End != 6 {
		t.Errorf("the log is %+v", log)
	}
	c.expectRegrown(0, 6)
}

func TestRecoveryStopsAtADamagedExtent(t *testing.T) {
	c := newDesertedLeader(t)
	c.Hosts[survivor].Disk.Flip(newest(c.syncedSegments(survivor, "1")), 100<<10, 0)
	if log := c.recoverFrom(survivor).Partitions[0].Log; !log.LostTail {
		t.Errorf("the log is %+v", log)
	}
	c.expectRegrown(0, 4)
}

func TestRecoveryTakesTheBestLog(t *testing.T) {
	c := newFilledCluster(t, 3)
	c.Hosts[three[0]].Kill()
	c.fill(40, three[1:]...)
	c.recoverFrom(three[:2]...)
	c.expectRegrown(0, 43)
}

// Kafka's clients go on after a recovery, and name topics by id.
func TestRecoveryGivesNoTopicTheIDOfAnother(t *testing.T) {
	c := newFilledCluster(t, 1)
	majority := []env.Endpoint{three[0], three[2]}
	topicIDs := func(nodes ...env.Endpoint) map[string]uint64 {
		ids := make(map[string]uint64)
		for _, topic := range c.metadata(nodes...).GetTopics() {
			ids[topic.GetName()] = topic.GetId()
		}
		return ids
	}
	c.createTopicOn("elsewhere", majority[0])
	c.electInMeta(survivor)
	c.Run(env.Second)
	c.cut(survivor, majority...)
	c.post(survivor, createTopic("unconfirmed", 1))
	c.Run(5 * env.Second)
	c.ok(func() *api.Request { return createTopic("lost", 1) }, majority...)
	was := topicIDs(majority...)
	c.recoverFrom(survivor)
	if now := topicIDs(survivor); now["t"] != was["t"] || now["elsewhere"] != was["elsewhere"] || now["unconfirmed"] <= was["lost"] {
		t.Errorf("the ids were %v, and are %v", was, now)
	}
}

func TestRecoveryGoesOnAfterPowerFailures(t *testing.T) {
	c := newFilledCluster(t, 40)
	c.killThree()
	resume := c.suspendOracle(survivor)
	var begun *recovery.Plan
	for events, ended := 1, false; !ended; events++ {
		plan, stage := c.planRecovery(survivor)
		if stage == recovery.Untouched {
			begun = plan
		} else if plan.Cluster != begun.Cluster {
			t.Fatalf("after %d events the plan is another", events)
		}
		if stage == recovery.Interrupted {
			c.Start(survivor, func(cfg *broker.Config) { cfg.Init = true })
			if c.Run(env.Second); !errors.Is(c.Failed[survivor], bootstrap.ErrRecovering) {
				t.Fatalf("a start after %d events: %v", events, c.Failed[survivor])
			}
			delete(c.Failed, survivor)
		}
		ended = c.applyRecovery(survivor, plan, events)
	}
	if c.recoverFrom(survivor).Cluster != begun.Cluster {
		t.Error("a repeat has made another cluster")
	}
	resume(begun)
	c.expectRegrown(0, 40)
}

// A drain must not end the return of the replicas that a recovery has removed.
func TestDrainAfterARecoveryKeepsTheReplicas(t *testing.T) {
	c := newFilledCluster(t, 40)
	if c.metadata(survivor).GetRecovered() {
		t.Error("a new cluster says that it was recovered")
	}
	c.recoverFrom(survivor)
	var m *api.MetadataResponse
	var newcomer uint64
	c.waitFor("a third replica on its way", func() bool {
		m = c.metadata(survivor)
		if replicas := m.GetTopics()[0].GetPartitions()[0].GetReplicas(); len(replicas) == 3 && replicas[2].GetAdding() {
			newcomer = replicas[2].GetNode()
		}
		return newcomer != 0
	})
	moves, err := core.PlanDrain(m, newcomer, nil)
	if want := (core.Move{Topic: "t", From: newcomer}); err != nil || !slices.Contains(moves, want) {
		t.Fatalf("with no other node, the drain plans %v, and fails with %v", moves, err)
	}
	ask := func(body api.RequestBody) { c.ok(func() *api.Request { return api.NewRequest(body) }, three...) }
	ask(&api.DrainNodeRequest{Node: newcomer})
	if p := c.partition(three...); !p.GetReplicas()[2].GetAdding() {
		t.Fatalf("the copy has ended before the drain: %v", p)
	}
	ask(&api.MoveReplicaRequest{Topic: topic("t"), From: newcomer})
	c.Run(10 * env.Second)
	if p := c.partition(three...); len(p.GetReplicas()) != 2 || p.GetLostReplicas() != 1 {
		t.Errorf("after the drain, the partition is %v, want two replicas and a lost one", p)
	}
	ask(&api.DrainNodeRequest{Node: newcomer, Undo: true})
	c.expectRegrown(0, 40)
}

// The nodes that the recovery has given up return together. They must exit, and the recovered node must go on.
func TestOldMajorityExitsAfterARecovery(t *testing.T) {
	c := newFilledCluster(t, 0)
	c.killThree()
	plan, _ := c.planRecovery(three[0])
	c.StopOracle(twoClusters)
	c.applyRecovery(three[0], plan, -1)
	for _, name := range three {
		c.Start(name, func(cfg *broker.Config) { cfg.Init, cfg.Join = true, three })
	}
	c.Run(40 * env.Second)
	for _, name := range three[1:] {
		if !errors.Is(c.Failed[name], broker.ErrLeftBehind) {
			t.Errorf("%s ends with %v", name, c.Failed[name])
		}
	}
	c.fill(1, three[0])
	if m := c.metadata(three[0]); m.GetClusterId() != plan.Cluster || len(m.GetNodes()) != 1 || c.partition(three[0]).GetLostReplicas() != 2 {
		t.Errorf("the metadata is %v", m)
	}
	c.ok(func() *api.Request {
		return api.NewRequest(&api.AlterTopicRequest{Topic: topic("t"), Set: []*api.TopicConfig{{Name: "replication.factor", Value: "1"}}})
	}, three[0])
	if p := c.partition(three[0]); p.GetLostReplicas() != 0 {
		t.Errorf("with one replica by choice: %v", p)
	}
}

// An operator recovers one folder of a cluster that works, and starts it at its old address.
func TestRunningClusterOutlastsARecoveredCopy(t *testing.T) {
	c := newFilledCluster(t, 0)
	c.Hosts[three[0]].Kill()
	c.Run(15 * env.Second)
	plan, _ := c.planRecovery(three[0])
	c.StopOracle(twoClusters)
	c.applyRecovery(three[0], plan, -1)
	c.Start(three[0], func(*broker.Config) {})
	c.Run(20 * env.Second)
	c.fill(1, three[1:]...)
	c.expectFine()
}

func TestRecoveryGivesOutNoProducerIDTwice(t *testing.T) {
	c, last := newFilledCluster(t, 1), int64(0)
	take := func(former int64, nodes ...env.Endpoint) {
		id := c.ok(func() *api.Request { return api.NewRequest(&api.InitProducerRequest{ProducerId: former}) }, nodes...).GetInitProducer().GetProducerId()
		if id <= last {
			t.Fatalf("producer id %d follows %d", id, last)
		}
		last = id
	}
	for range 2 {
		c.Run(5 * env.Second)
		c.Hosts[survivor].Kill()
		take(0, three[0], three[2])
		c.recoverFrom(survivor)
		c.expectRegrown(0, 1)
		take(last, three...)
	}
}

func TestRecoveryEndsTransactions(t *testing.T) {
	for _, commit := range []bool{false, true} {
		h := newIDHolder(t, 60_000)
		h.expect(api.Code_OK, h.writing("t"))
		h.expect(api.Code_OK, h.staging(7))
		h.Run(env.Second)
		from, offsets := survivor, []int64(nil)
		if commit {
			from, offsets = h.stopAtFirstMarker(), []int64{7}
		}
		plan := h.recoverFrom(from)
		if len(plan.Transactions) != 1 || plan.Transactions[0].Commit != commit || plan.Transactions[0].Name != "x" {
			t.Errorf("commit %t: the plan has %+v", commit, plan.Transactions)
		}
		read := h.expect(api.Code_OK, fetching(fetch("t", 0))).GetFetch()
		if read.GetHighWatermark() != 2 || (len(read.GetBatches()) > 0) != commit || !slices.Equal(h.committed(), offsets) {
			t.Errorf("commit %t: offsets %v, and %v", commit, h.committed(), read)
		}
		h.expect(api.Code_UNKNOWN_TRANSACTIONAL_ID, h.writing("t"))
		h.expect(api.Code_UNKNOWN_TRANSACTIONAL_ID, h.ending(true))
		h.expect(api.Code_OK, takingID("x", 1000))
		h.expect(api.Code_PRODUCER_FENCED, h.ending(true))
	}
}

func (h *idHolder) stopAtFirstMarker() (coordinator env.Endpoint) {
	h.sent = func(from, _ env.Endpoint, m *api.Message) {
		if m.GetRequest().GetWriteMarker() != nil {
			coordinator = from
		}
	}
	for _, name := range three {
		h.post(name, h.ending(true))
	}
	h.World.Run(h.World.Agenda.Now()+env.Second, func() bool { return coordinator != "" })
	return coordinator
}

func TestRecoveryInTheMiddleOfAPass(t *testing.T) {
	c := newCleaningCluster(t)
	leader, want := c.reachMidPass()
	c.recoverFrom(leader)
	c.expectLog(30, want)
}

// Each kind of damage hits each segment in turn. What the plan promises must be readable and replicated.
func TestRecoverySalvagesDamagedLogs(t *testing.T) {
	for kind, damage := range []func(d *disk.Disk, file string){
		func(d *disk.Disk, file string) { d.LoseFile(file) },
		func(d *disk.Disk, file string) { d.Flip(file, 10, 0) },
		func(d *disk.Disk, file string) { d.Flip(file, 50, 0) },
		func(d *disk.Disk, file string) { d.Flip(file, 2000, 0) },
		func(d *disk.Disk, file string) { d.Cut(file, 2000) },
	} {
		for n := range 3 {
			t.Run(fmt.Sprint(kind, "-", n), func(t *testing.T) {
				c := newFilledCluster(t, 50)
				before := c.valuesByOffset(0)
				c.killThree()
				damage(c.Hosts[survivor].Disk, c.syncedSegments(survivor, "1")[n])
				part := c.recoverFrom(survivor).Partitions[0]
				if lost := len(c.expectAllButLost(part, before)) + 50 - int(part.End); lost > []int{20, 0, 0, 1, 20}[kind] {
					t.Errorf("%d records are lost of %+v", lost, part.Log)
				}
			})
		}
	}
}

func TestRecoveryReplacesALostIdentity(t *testing.T) {
	for _, missing := range []bool{false, true} {
		c := newFilledCluster(t, 10)
		c.killThree()
		d := c.Hosts[survivor].Disk
		if !d.Flip(bootstrap.IdentityFile, 25, 0) || missing && !d.LoseFile(bootstrap.IdentityFile) {
			t.Fatal("the survivor has no identity to lose")
		}
		for events, ended := 1, false; !ended; events++ {
			plan, _ := c.planRecovery(survivor)
			ended = c.applyRecovery(survivor, plan, events)
		}
		c.recoverFrom(survivor)
		c.expectRegrown(0, 10)
	}
}

// repeating returns the answer to the retry of a batch of producer 1.
func (c *cluster) repeating(sequence api.Sequence, nodes ...env.Endpoint) *api.Error {
	q := produce("t", 0, records(c.t, batch.Producer{ID: 1, Sequence: sequence}, "v"))
	q.GetProduce().Precedence = api.Precedence_REPEATED
	return c.askUntilFinal(func() *api.Request { return q }, nodes...).GetError()
}

// A known producer may leave a gap only where a recovery can have lost its batches.
func TestProducerGoesOnAfterARecovery(t *testing.T) {
	for _, online := range []bool{false, true} {
		c, _ := growing(t, 1, 2, 3)
		if first, gap := c.repeating(0, three...), c.repeating(5, three...); first != nil || gap.GetCode() != api.Code_OUT_OF_ORDER_SEQUENCE {
			t.Fatalf("before the recovery: %v, %v", first, gap)
		}
		if c.Run(env.Second); online {
			c.Hosts[three[0]].Kill()
			c.ok(recovering(c.planOfRecovery(three[1:]...)), three[1:]...)
		} else {
			c.recoverFrom(three[1])
		}
		if e := c.repeating(5, three[1:]...); e != nil {
			t.Errorf("online %t: %v", online, e)
		}
	}
}
