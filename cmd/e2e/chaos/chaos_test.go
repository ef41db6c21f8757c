package chaos

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
	"github.com/reprise-mq/reprise/histories"
)

// A cluster under load survives the worst faults: leaders are killed with operations in flight, and
// every node is replaced. In the end every acknowledged record is on every node, once and in order.
// REPRISE_TEST_SECONDS=60 spreads the faults over a minute.
func TestCluster(t *testing.T) {
	const (
		topic      = "chaos"
		producers  = 16
		partitions = 4
		shortest   = 15 * time.Second
		// producePeriod is the shortest time between two records of a producer. Without this limit there
		// would be too many records: the test reads each one again from every node.
		producePeriod = 10 * time.Millisecond
	)
	c := newCluster(t, 3)
	c.Command("topic", "create", topic, "--partitions", strconv.Itoa(partitions), "--replicas", "3")
	r := newRecording()
	ch := &chaos{cluster: c, recording: r, topic: topic, begun: time.Now()}
	ch.load = startLoad(c, r, loadPlan{topic: topic, producers: producers, partitions: partitions, period: producePeriod, read: true})
	ch.load.awaitPulse(ch.begun)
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
	ch.load.stop()
	t.Logf("%d faults in %v of load", len(acts), time.Since(ch.begun).Round(time.Millisecond))
	ch.finalRead(partitions)
	r.judge(t)
}

// chaos injects faults into a cluster under load.
type chaos struct {
	*cluster
	recording *recording
	load      *load
	topic     string
	begun     time.Time
	// The field what describes the current fault.
	what string
	// led lists the partitions whose leader the current fault hit.
	led []int
}

// measure injects a fault and waits for the recovery. Then it logs how long partitions were without
// an acknowledgement.
func (c *chaos) measure(act func()) {
	c.T.Helper()
	c.load.mark()
	begun := time.Now()
	act()
	c.load.awaitPulse(time.Now())
	c.T.Logf("%4.1f s: %-43s led partitions %v; longest gaps by partition: %v; all well after %d ms",
		begun.Sub(c.begun).Seconds(), c.what, c.led, c.load.gaps(), time.Since(begun).Milliseconds())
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
	c.recording.fault("crash", victim)
	victim.Process.Kill()
	killed := time.Now()
	c.load.awaitPulse(killed)
	c.recording.fault("restart", victim)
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
	c.recording.fault("stop", n)
	if code := n.Process.Terminate(); code != 0 {
		c.T.Errorf("node %d ended with exit code %d after SIGTERM", n.ID, code)
	}
	c.load.awaitPulse(time.Now())
	c.recording.fault("restart", n)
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
	c.recording.fault("replace", old)
	for i := range c.Metadata(c.topic).Topics[0].Partitions {
		c.Command("cluster", "move", "--topic", c.topic, "--partition", strconv.Itoa(i),
			"--from", strconv.FormatUint(old.ID, 10), "--to", strconv.FormatUint(fresh.ID, 10))
	}
	c.Command("cluster", "remove", "--node", strconv.FormatUint(old.ID, 10))
	old.Process.Kill()
	c.Nodes = c.Nodes[1:]
	c.AwaitMetaVoters(3)
}

// finalRead makes each node in turn the leader of every partition, and reads the whole partition
// there.
func (c *chaos) finalRead(partitions int) {
	c.T.Helper()
	c.recording.final.Store(true)
	cl := c.NewClient(client.Config{History: c.recording.history})
	logs := make([][]histories.Record, partitions)
	for _, n := range c.Nodes {
		for i := range partitions {
			log := c.readFrom(cl, n, i)
			if err := c.load.holds(i, log); err != nil {
				c.T.Errorf("partition %d as node %d leads it: %v", i, n.ID, err)
			}
			if logs[i] != nil && !slices.Equal(logs[i], log) {
				c.T.Errorf("partition %d is another as node %d leads it", i, n.ID)
			}
			logs[i] = log
		}
	}
	records := 0
	for _, log := range logs {
		records += len(log)
	}
	acked := 0
	for _, list := range c.load.acked {
		acked += len(list)
	}
	c.T.Logf("%d records acknowledged, %d unknown, %d read back from each of %d nodes", acked, c.load.unknown.Load(), records, len(c.Nodes))
	if err := cl.Close(context.Background()); err != nil {
		c.T.Error(err)
	}
}

// readFrom reads a whole partition while a given node leads it.
func (c *chaos) readFrom(cl *client.Client, n *processtest.Node, partition int) (log []histories.Record) {
	c.T.Helper()
	processtest.Await(c.T, fmt.Sprintf("partition %d read while node %d led it", partition, n.ID), func() error {
		c.Command("cluster", "elect", "--topic", c.topic, "--partition", strconv.Itoa(partition), "--node", strconv.FormatUint(n.ID, 10))
		before := c.Metadata(c.topic).Topics[0].Partitions[partition]
		log = processtest.ReadAll(c.T, cl, c.topic, partition)
		after := c.Metadata(c.topic).Topics[0].Partitions[partition]
		if before.Leader != n.ID || after.Leader != n.ID || before.LeaderTerm != after.LeaderTerm {
			return fmt.Errorf("node %d led in term %d before, node %d in term %d after", before.Leader, before.LeaderTerm, after.Leader, after.LeaderTerm)
		}
		return nil
	})
	return log
}
