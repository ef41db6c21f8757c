package chaos

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
	"github.com/reprise-mq/reprise/cmd/internal/verify"
	"github.com/reprise-mq/reprise/histories"
)

// A cluster under load survives the worst faults: leaders are killed with operations in flight, and
// every node is replaced. In the end every acknowledged record is on every node, once and in order.
// REPRISE_TEST_SECONDS=60 spreads the faults over a minute.
func TestCluster(t *testing.T) {
	const shortest = 15 * time.Second
	ch := newChaos(t, 16, 4)
	acts := []func(){
		ch.killLeader, ch.killLeader, ch.killLeader,
		ch.killMetaLeader, ch.killMetaLeader, ch.killMetaLeader,
		ch.replaceFirst, ch.replaceFirst, ch.replaceFirst,
		ch.stopLeader,
	}
	loadTime := testTime(t, shortest)
	for i, act := range acts {
		// Spread the faults evenly over loadTime, as far as the machine can keep up.
		time.Sleep(time.Until(ch.begun.Add(loadTime * time.Duration(i+1) / time.Duration(len(acts)+1))))
		ch.measure(act)
	}
	time.Sleep(time.Until(ch.begun.Add(loadTime)))
	t.Logf("%d faults in %v of load", len(acts), time.Since(ch.begun).Round(time.Millisecond))
	ch.finish()
}

// chaos injects faults into a cluster under load.
type chaos struct {
	*cluster
	load *load
	// kafka is the load over Kafka's protocol, or nil.
	kafka *verify.Run
	topic string
	begun time.Time
	// The field what describes the current fault.
	what string
	// led lists the partitions whose leader the current fault hit.
	led []int
}

// newChaos starts three nodes, and a load over each protocol.
func newChaos(t *testing.T, producers, partitions int) *chaos {
	c, config := newCluster(t, 3), verify.Defaults()
	c.Command("topic", "create", api.GroupsTopic, "--partitions", "2") // few, so that a drain is quick
	config.Bootstrap, config.Partitions, config.Rate, config.Demands = c.Addresses(), 1, 100, []string{verify.Linearizable}
	kafka, err := verify.Start(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = kafka.Close(false) })          // only a removal can fail
	for _, group := range []string{"group", "pipeline"} { // or a short run may be too weak to pass
		c.Await("a commit of the "+group, func() error {
			if offsets, err := c.Client.FetchOffsets(t.Context(), kafka.Prefix()+"-"+group); len(offsets) == 0 {
				return fmt.Errorf("no offsets (%v)", err)
			}
			return nil
		})
	}
	l := startLoad(c, loadPlan{topic: "chaos", producers: producers, partitions: partitions, period: 10 * time.Millisecond, read: true})
	l.awaitPulse()
	return &chaos{cluster: c, load: l, kafka: kafka, topic: l.topic, begun: time.Now()}
}

// measure injects a fault and waits for the recovery. It returns the longest time for which a partition
// was without an acknowledgement.
func (c *chaos) measure(act func()) time.Duration {
	c.T.Helper()
	c.load.takeGaps()
	begun := time.Now()
	act()
	c.load.awaitPulse()
	gaps := c.load.takeGaps()
	c.T.Logf("%4.1f s: %-43s led partitions %v; longest gaps by partition: %v; all well after %d ms",
		begun.Sub(c.begun).Seconds(), c.what, c.led, gaps, time.Since(begun).Milliseconds())
	return slices.Max(gaps)
}

func (c *chaos) note(fault string, n *processtest.Node) {
	note := histories.Note{Op: histories.Fault, Name: fault, Target: fmt.Sprintf("node %d", n.ID)}
	if c.load.history.Note(note); c.kafka != nil {
		c.kafka.Note(note)
	}
}

// killLeader kills the leader of a partition and restarts it.
func (c *chaos) killLeader() {
	c.T.Helper()
	const partition = 0
	victim := c.leader(c.topic, partition)
	c.what = fmt.Sprintf("kill -9 of leader %d, %d under way", victim.ID, c.load.inFlight(partition))
	c.crash(victim)
}

func (c *chaos) killMetaLeader() {
	c.T.Helper()
	victim := c.node(c.Metadata().MetaLeader)
	c.what = fmt.Sprintf("kill -9 of meta leader %d, %d under way", victim.ID, c.load.inFlight(0))
	c.crash(victim)
}

// crash kills a node, waits until the other nodes continue without it, and restarts it.
func (c *chaos) crash(victim *processtest.Node) {
	c.T.Helper()
	c.led = c.ledBy(victim, c.topic)
	c.note("crash", victim)
	victim.Process.Kill()
	c.load.awaitPulse()
	c.note("restart", victim)
	c.Serve(victim)
	c.AwaitCaughtUp(victim)
}

// stopLeader shuts the leader of a partition down and restarts it.
func (c *chaos) stopLeader() {
	c.T.Helper()
	const partition = 0
	leader := c.leader(c.topic, partition)
	c.what = fmt.Sprintf("clean stop of leader %d", leader.ID)
	c.restart(leader)
	c.AwaitCaughtUp(leader)
}

// restart shuts a node down, waits until the other nodes continue without it, and starts it again.
func (c *chaos) restart(n *processtest.Node, flags ...string) {
	c.T.Helper()
	c.led = c.ledBy(n, c.topic)
	c.note("stop", n)
	if code := n.Process.Terminate(); code != 0 {
		c.T.Errorf("node %d ended with exit code %d after SIGTERM", n.ID, code)
	}
	c.load.awaitPulse()
	c.note("restart", n)
	c.Serve(n, flags...)
}

// replaceFirst replaces the oldest node by a new one: the new node joins, every replica moves to
// it, and the old node is removed and killed.
func (c *chaos) replaceFirst() {
	c.T.Helper()
	old := c.Nodes[0]
	c.led = c.ledBy(old, c.topic)
	fresh := c.Join()
	c.what = fmt.Sprintf("node %d replaced by %d", old.ID, fresh.ID)
	c.note("replace", old)
	for i := range c.Metadata(c.topic).Topics[0].Partitions {
		c.Command("cluster", "move", "--topic", c.topic, "--partition", strconv.Itoa(i),
			"--from", strconv.FormatUint(old.ID, 10), "--to", strconv.FormatUint(fresh.ID, 10))
	}
	c.Command("cluster", "drain", "--node", strconv.FormatUint(old.ID, 10))
	c.Command("cluster", "remove", "--node", strconv.FormatUint(old.ID, 10))
	old.Process.Kill()
	c.Nodes = c.Nodes[1:]
	c.AwaitMetaVoters(3)
}

// finish judges both loads. Then each node in turn leads every partition, and must serve the judged log.
func (c *chaos) finish() {
	c.load.stop()
	result := c.kafka.Finish(c.T.Context())
	if result.Report.Verdict != checker.Pass || result.LeftOut != nil {
		c.T.Errorf("over Kafka's protocol: verdict %s %q, left out %q", result.Report.Verdict, result.Report.Reasons, result.LeftOut)
		processtest.Judge(c.T, checker.Thresholds{}, result.History) // saves the history, and lists its anomalies
		c.T.FailNow()
	}
	for i, log := range c.load.judge(enoughOperations) {
		for _, n := range c.Nodes {
			if got := c.readFrom(n, i); !slices.Equal(got, log) {
				c.T.Errorf("partition %d differs when node %d leads it: %d records, want %d", i, n.ID, len(got), len(log))
			}
		}
	}
}

// readFrom reads a whole partition while a given node leads it.
func (c *chaos) readFrom(n *processtest.Node, partition int) (log []histories.Record) {
	c.T.Helper()
	processtest.Await(c.T, fmt.Sprintf("partition %d read while node %d led it", partition, n.ID), func() error {
		c.Command("cluster", "elect", "--topic", c.topic, "--partition", strconv.Itoa(partition), "--node", strconv.FormatUint(n.ID, 10))
		before := c.Metadata(c.topic).Topics[0].Partitions[partition]
		log = processtest.ReadAll(c.T, c.Client, c.topic, partition)
		after := c.Metadata(c.topic).Topics[0].Partitions[partition]
		if before.Leader != n.ID || after.Leader != n.ID || before.LeaderTerm != after.LeaderTerm {
			return fmt.Errorf("node %d led in term %d before, node %d in term %d after", before.Leader, before.LeaderTerm, after.Leader, after.LeaderTerm)
		}
		return nil
	})
	return log
}
