package nodetest

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/counters"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/world"
)

// A process writes its node's identity, and ends before the sync. The next process reads the
// identity from the operating system's cache. It must sync the identity before it uses it.
func TestIdentityIsDurableBeforeItIsUsed(t *testing.T) {
	c := newCluster(t, 29, "n1:1")
	c.prepareTopic("n1:1")
	joins := func(cfg *broker.Config) { cfg.Join = []env.Endpoint{"n1:1"} }
	c.Start("n2:1", joins)
	host := c.Hosts["n2:1"]
	host.Disk.Slow(100)
	for range 10_000 {
		if c.Run(env.Millisecond); host.Disk.Contents("identity") != nil {
			break
		}
	}
	host.Kill()
	durable := func() bool { return bytes.Equal(host.Disk.Contents("identity"), host.Disk.Platter("identity")) }
	if host.Disk.Contents("identity") == nil || durable() {
		t.Fatal("the process did not end between the writing and the sync")
	}
	host.Disk.Slow(1)
	c.Start("n2:1", joins)
	c.waitFor("the second node", c.Nodes["n2:1"].Serves)
	if !durable() {
		t.Error("the node serves under an identity that a power failure takes")
	}
	c.expectFine()
}

// The journal holds what a node has voted and acknowledged. If the journal or the identity is lost,
// the node does not start, and changes nothing.
func TestPartOfADiskIsNotEnough(t *testing.T) {
	for _, lost := range []struct {
		what    string
		folders []string
		init    bool
		want    error
	}{
		{"its journal", []string{"journal/"}, false, journal.ErrDamaged},
		{"its identity", []string{""}, true, broker.ErrIdentity},
		{"all but its groups", []string{"", "journal/"}, true, journal.ErrDamaged},
	} {
		const node = "n1:1"
		c := newCluster(t, 6, node)
		c.askUntilFinal(func() *api.Request { return createTopic("t", 1) }, node)
		c.Run(env.Second)
		c.Hosts[node].Kill()
		d := c.Hosts[node].Disk
		for _, folder := range lost.folders {
			d.Empty(folder)
		}
		groups := func() (n int) {
			for _, name := range d.Names() {
				if strings.HasPrefix(name, "groups/") {
					n++
				}
			}
			return n
		}
		before := groups()
		c.Start(node, func(cfg *broker.Config) { cfg.Init = lost.init })
		c.Run(3 * env.Second)
		if err := c.Failed[node]; !errors.Is(err, lost.want) {
			t.Errorf("without %s: %v, want %v", lost.what, err, lost.want)
		}
		if before == 0 || groups() != before {
			t.Errorf("without %s: of %d files of groups %d are left", lost.what, before, groups())
		}
	}
}

// Two nodes start with each other's journals. Each node notices that the journal is not its own,
// fails with ErrMixed, and changes nothing.
func TestMixedDisksAreRefused(t *testing.T) {
	c := newCluster(t, 7, three...)
	c.askUntilFinal(func() *api.Request { return createTopic("t", 1) }, three...)
	c.Run(5 * env.Second)
	names := func(n env.Endpoint) int { return len(c.Hosts[n].Disk.Names()) }
	before := map[env.Endpoint]int{}
	for _, n := range three[1:] {
		c.Hosts[n].Kill()
		before[n] = names(n)
		if slices.Contains(c.Hosts[n].Disk.Names(), "token") {
			t.Errorf("%s keeps the token that it joined with", n)
		}
	}
	c.Hosts[three[1]].Disk.Exchange(c.Hosts[three[2]].Disk, "journal/")
	for _, n := range three[1:] {
		c.Start(n, func(*broker.Config) {})
	}
	c.Run(5 * env.Second)
	for _, n := range three[1:] {
		if err := c.Failed[n]; !errors.Is(err, broker.ErrMixed) || names(n) != before[n] {
			t.Errorf("%s: %v, want ErrMixed; of %d files there are %d", n, err, before[n], names(n))
		}
		if _, ok := errors.AsType[*broker.DiscardError](c.Failed[n]); !ok {
			t.Errorf("%s advises to give its folder up without a warning: %v", n, c.Failed[n])
		}
	}
}

func TestEmptyDiskNeedsACluster(t *testing.T) {
	c := newCluster(t, 4)
	c.Start("n1:1", func(*broker.Config) {})
	c.Run(env.Second)
	if !errors.Is(c.Failed["n1:1"], broker.ErrNoCluster) {
		t.Errorf("failed with %v, want ErrNoCluster", c.Failed["n1:1"])
	}
}

func TestDiskOfAnotherCluster(t *testing.T) {
	c := newCluster(t, 5, "n1:1")
	c.StopOracle(twoClusters)
	c.Start("m1:1", func(cfg *broker.Config) { cfg.Init = true })
	c.Run(3 * env.Second)
	c.Hosts["m1:1"].Kill()
	c.Start("m1:1", func(cfg *broker.Config) { cfg.Join = []env.Endpoint{"n1:1"} })
	c.Run(3 * env.Second)
	if !errors.Is(c.Failed["m1:1"], broker.ErrWrongCluster) {
		t.Errorf("failed with %v, want ErrWrongCluster", c.Failed["m1:1"])
	}
	c.Start("m1:1", func(*broker.Config) {})
	c.Run(3 * env.Second)
	if r := c.ask("m1:1", createTopic("t", 1)); r.GetError() != nil {
		t.Errorf("without --join the node answers %v, want a topic", r)
	}
}

// A new node asks to join, but no cluster answers. It keeps asking, and serves nothing.
func TestJoinerWithoutCluster(t *testing.T) {
	c := newCluster(t, 3)
	c.Start("n2:1", func(cfg *broker.Config) { cfg.Join = []env.Endpoint{"n1:1"} })
	c.Run(10 * env.Second)
	if r := c.ask("n2:1", createTopic("t", 1)); r.GetError().GetCode() != api.Code_NOT_READY {
		t.Errorf("a node without a cluster answers %v, want NOT_READY", r)
	}
	c.Start("n1:1", func(cfg *broker.Config) { cfg.Init = true })
	c.askUntilFinal(func() *api.Request { return createTopic("t", 1) }, "n1:1", "n2:1")
}

// loseBatches corrupts the last batches of a journal by flipping a bit in each, so that recovery
// takes them for a torn write and drops them.
func loseBatches(d *disk.Disk, lost int) {
	type place struct {
		journal.Header
		file string
		at   int64
	}
	var batches []place
	for _, file := range d.Names() {
		if !strings.HasPrefix(file, "journal/") {
			continue
		}
		all := d.Contents(file)
		for rest := all; ; {
			b, next, err := journal.DecodeBatch(rest)
			if err != nil {
				break
			}
			batches = append(batches, place{b.Header, file, int64(len(all) - len(rest))})
			rest = next
		}
	}
	slices.SortFunc(batches, func(a, b place) int { return cmp.Compare(a.Number, b.Number) })
	for _, b := range batches[len(batches)-lost:] {
		d.Flip(b.file, b.at+20, 1)
	}
}

// The test destroys the end of the journal, so that the segments have entries that the journal
// lacks. The node must fail with ErrDamaged, because an entry is always in the journal before it is
// applied.
func TestJournalBehindWhatIsApplied(t *testing.T) {
	const node = "n1:1"
	c := newCluster(t, 8, node)
	c.askUntilFinal(func() *api.Request { return createTopic("t", 1) }, node)
	c.fill(20, node)
	c.Hosts[node].Kill()
	loseBatches(c.Hosts[node].Disk, 12)
	c.Hosts[node].Disk.Unlink(counters.File) // or that would show the loss first
	c.startAgain(node)
	c.Run(3 * env.Second)
	if err := c.Failed[node]; !errors.Is(err, journal.ErrDamaged) {
		t.Errorf("the node ends with %v", err)
	}
}

// A follower restarts without its last three journal batches, as if from an old backup, so it lacks
// entries that it has acknowledged. Its data folder remembers them. Without that, its peers do.
func TestJournalBehindWhatWasAcknowledged(t *testing.T) {
	c := newCluster(t, 8, three...)
	c.prepareTopic(three...)
	c.askUntilFinal(func() *api.Request { return createTopic("t", 1) }, three...)
	c.elect(1, three...)
	c.fill(5, three...)
	c.Run(env.Second)
	const node = "n3:1"
	c.Hosts[node].Crash(disk.Crash{Lose: 100})
	loseBatches(c.Hosts[node].Disk, 3)
	c.startAgain(node)
	c.expectFailure(node, bootstrap.ErrOldJournal)
	c.Hosts[node].Disk.Unlink(counters.File)
	c.startAgain(node)
	c.expectFailure(node, broker.ErrOutOfDate)
}

// A node joins with a token, deletes the token file, and loses power before the deletion is synced.
// After the restart it must delete the file again. Otherwise a node that later lost its data would
// rejoin with the same token, and get its old id back although it has forgotten its votes and
// entries.
func TestTokenGoesForGood(t *testing.T) {
	c := newCluster(t, 29, three...)
	c.prepareTopic(three...)
	c.Start("n4:1", func(cfg *broker.Config) { cfg.Join = three })
	host := c.Hosts["n4:1"]
	for range 10_000 {
		c.Run(100 * env.Microsecond)
		if !slices.Contains(host.Disk.Names(), "token") && slices.Contains(host.Disk.Names(), "identity") {
			break
		}
	}
	host.Crash(disk.Crash{Lose: 100})
	c.startAgain("n4:1")
	c.waitFor("start", c.Nodes["n4:1"].Serves)
	c.Run(5 * env.Second)
	_, before := c.Nodes["n4:1"].Identity()
	host.Kill()
	if slices.Contains(host.Disk.Names(), "token") {
		t.Error("the token is there still")
	}
	host.Disk.LoseFile("identity")
	host.Disk.Empty("journal/")
	for _, name := range slices.Clone(host.Disk.Names()) {
		if strings.HasPrefix(name, "groups/") {
			host.Disk.LoseFile(name)
		}
	}
	c.Start("n4:1", func(cfg *broker.Config) { cfg.Join = three })
	c.Run(5 * env.Second)
	_, after := c.Nodes["n4:1"].Identity()
	if before == after {
		t.Errorf("another life, which knows nothing, has the identity %d again", after)
	}
}

// A node has lost its identity, but not its journal. If it is started without --init and --join, it
// reports the loss.
func TestIdentityIsLost(t *testing.T) {
	for _, torn := range []bool{false, true} {
		const node = "n1:1"
		c := newCluster(t, 6, node)
		c.prepareTopic(node)
		c.Run(env.Second)
		c.Hosts[node].Kill()
		if torn {
			c.Hosts[node].Disk.Cut("identity", 20)
		} else {
			c.Hosts[node].Disk.LoseFile("identity")
		}
		c.startAgain(node)
		c.Run(3 * env.Second)
		if err := c.Failed[node]; !errors.Is(err, broker.ErrIdentity) {
			t.Errorf("torn %t: %v", torn, err)
		}
	}
}

// A node fails to found a cluster, because its settings are invalid. It can be started again with
// valid ones.
func TestFounderMayTryAgain(t *testing.T) {
	c := newCluster(t, 9)
	c.Start(lone, func(cfg *broker.Config) { cfg.Init, cfg.SegmentBytes = true, 2<<30 })
	c.Run(3 * env.Second)
	if c.Failed[lone] == nil {
		t.Error("segments of 2 GiB are taken")
	}
	delete(c.Failed, lone)
	c.Start(lone, func(cfg *broker.Config) { cfg.Init = true })
	c.Run(3 * env.Second)
	if !c.Nodes[lone].Serves() {
		t.Errorf("with segments of 16 KiB it fails, too: %v", c.Failed[lone])
	}
}

// hasWarned reports whether a node has logged a warning with the given text in its detail.
func (c *cluster) hasWarned(name env.Endpoint, text string) bool {
	return slices.ContainsFunc(c.Told[name], func(e trace.Event) bool { return e.Level == trace.Warn && strings.Contains(e.Detail, text) })
}

// startDeaf starts a node that advertises an address which does not lead to it. Its peers send
// their answers there.
func (c *cluster) startDeaf(name, advertised env.Endpoint, change func(*broker.Config)) {
	c.Host(name).Address = advertised
	c.Start(name, func(cfg *broker.Config) { cfg.Address = advertised; change(cfg) })
}

// A peer accepts connections and answers nothing, as after a failed handshake. The node founds a
// cluster only when that peer answers.
func TestNoClusterIsFoundedBesideAMutePeer(t *testing.T) {
	c := newCluster(t, 60)
	c.Listening["n2:1"] = true
	c.Start("n1:1", func(cfg *broker.Config) { cfg.Init, cfg.Join = true, three[:2] })
	c.Run(60 * env.Second)
	if c.Nodes["n1:1"].Serves() || !c.hasWarned("n1:1", "through n2:1") {
		t.Fatalf("the node has founded a cluster, or does not name the peer: %v", c.Told["n1:1"])
	}
	c.Start("n2:1", func(cfg *broker.Config) { cfg.Join = three[:1] })
	c.waitFor("cluster", c.Nodes["n1:1"].Serves)
}

// A new node whose advertised address does not lead to it neither joins nor founds a cluster.
func TestJoinerMustBeReachable(t *testing.T) {
	for what, advertised := range map[string]env.Endpoint{"a member": "n2:1", "another cluster": "x:1", "nobody": "typo:1"} {
		c := newCluster(t, 61, three...)
		c.prepareTopic(three...)
		c.StopOracle(twoClusters)
		c.Start("x:1", func(cfg *broker.Config) { cfg.Init = true })
		c.Listening["n1:1"] = true
		c.startDeaf("n4:1", advertised, func(cfg *broker.Config) { cfg.Init, cfg.Join = true, three[:1] })
		c.Run(30 * env.Second)
		if nodes := c.metadata(three...).GetNodes(); len(nodes) != 3 || c.Nodes["n4:1"].Serves() {
			t.Errorf("at the address of %s: the node has joined or founded a cluster: %v", what, nodes)
		}
		if !c.hasWarned("n4:1", "advertised address "+string(advertised)) {
			t.Errorf("at the address of %s: the node does not name its address: %v", what, c.Told["n4:1"])
		}
		c.expectFine()
	}
}

// reads is a disk that records the raft group of each segment read, in order.
type reads struct {
	env.Disk
	groups []string
}

func (r *reads) Load(ticket env.Ticket, name string, position int64, length int) {
	if group, ok := strings.CutPrefix(name, "groups/"); ok {
		r.groups = append(r.groups, group[:strings.IndexByte(group, '/')])
	}
	r.Disk.Load(ticket, name, position, length)
}

// most returns the largest number of raft groups that were being read at the same time. A group
// counts from its first read to its last.
func (r *reads) most() (most int) {
	open := map[string]bool{}
	for i, group := range r.groups {
		open[group] = true
		most = max(most, len(open))
		if !slices.Contains(r.groups[i+1:], group) {
			delete(open, group)
		}
	}
	return most
}

// watchReads restarts a node and records its segment reads. It disables background checksum
// verification, which would add reads of its own.
func (c *cluster) watchReads(name env.Endpoint) *reads {
	c.Hosts[name].Kill()
	seen := &reads{}
	c.Hosts[name].Start(func(p world.Place) env.Process {
		seen.Disk = p.Disk
		cfg := broker.DefaultConfig()
		cfg.Address, cfg.ScrubBytes = name, 0
		c.Nodes[name] = broker.New(cfg, broker.World{Clock: p.Clock, Disk: seen, Network: p.Network, Random: p.Random, Trace: trace.Discard})
		return c.Nodes[name]
	})
	return seen
}

// A node that starts reads the logs of only a few groups at the same time.
func TestFewGroupsAreOpenedAtATime(t *testing.T) {
	c := newCluster(t, 61, "n1:1")
	c.prepareTopic("n1:1")
	c.ok(func() *api.Request { return createTopic("u", 40) }, "n1:1")
	c.Run(env.Second)
	seen := c.watchReads("n1:1")
	c.waitFor("start", c.Nodes["n1:1"].Serves)
	if most := seen.most(); most < 2 || most > 8 {
		t.Errorf("%d of 42 groups are read at a time", most)
	}
	c.expectFine()
}

// The caches of a log are dropped when nobody has used it for a minute.
func TestIdleLogIsReadFromTheDisk(t *testing.T) {
	c := newCluster(t, 62, "n1:1")
	c.prepareTopic("n1:1")
	seen := c.watchReads("n1:1")
	c.fill(3, "n1:1")
	for _, idle := range []env.Time{env.Second, 70 * env.Second} {
		c.Run(idle)
		seen.groups = nil
		c.ok(func() *api.Request { return fetching(fetch("t", 0)) }, "n1:1")
		if fromDisk := len(seen.groups) > 0; fromDisk != (idle > env.Second) {
			t.Errorf("after %d s a fetch is read from the disk: %t", idle/env.Second, fromDisk)
		}
	}
}

var catchUpNodes = []env.Endpoint{"n1:1", "n2:1", "n3:1"}

// newCatchUpCluster starts three nodes with a topic t of one partition.
func newCatchUpCluster(t *testing.T, replicas int32) *cluster {
	c := newCluster(t, 1, catchUpNodes...)
	c.Run(5 * env.Second)
	c.mustSucceed(func() *api.Request {
		return api.NewRequest(&api.CreateTopicRequest{Name: "t", Partitions: 1, ReplicationFactor: replicas})
	})
	c.Run(5 * env.Second)
	return c
}

func (c *cluster) mustSucceed(q func() *api.Request) {
	c.t.Helper()
	if err := c.askUntilFinal(q, catchUpNodes[:2]...).GetError(); err != nil {
		c.t.Fatal(err)
	}
}

// awaitCatchUp probes a node at an interval, as /readyz does, and returns how long it took until
// the node was ready.
func (c *cluster) awaitCatchUp(name env.Endpoint, interval env.Time) env.Time {
	c.t.Helper()
	var catchUp broker.CatchUp
	n, ready, begun := c.Nodes[name], false, c.World.Agenda.Now()
	for ; !ready; c.Run(interval) {
		if c.World.Agenda.Now()-begun > 600*env.Second {
			c.t.Fatalf("%s does not get ready: %v", name, catchUp.Check(n))
		}
		if n.Serves() {
			n.AskMeta(func(err error) { ready = ready || err == nil && catchUp.Check(n) == nil })
		}
	}
	return c.World.Agenda.Now() - begun
}

// restartBehind restarts node 3 after it has missed records, of which half are deleted. So it has to
// copy the log, at the given bytes per second.
func (c *cluster) restartBehind(missed int, copyRate int64) {
	c.Hosts["n3:1"].Kill()
	data := records(c.t, batch.NoProducer, strings.Repeat("x", 4000))
	for range missed {
		c.mustSucceed(func() *api.Request { return produce("t", 0, slices.Clone(data)) })
	}
	c.mustSucceed(func() *api.Request {
		return api.NewRequest(&api.DeleteRecordsRequest{Topic: topic("t"), Before: int64(missed / 2)})
	})
	c.Run(120 * env.Second)
	c.Start("n3:1", func(cfg *broker.Config) { cfg.CopyRate = copyRate })
}

func TestNodeIsReadyOnceItHasCaughtUp(t *testing.T) {
	c := newCatchUpCluster(t, 3)
	c.restartBehind(300, 64<<10)
	c.awaitCatchUp("n3:1", env.Millisecond)
	if end := c.Nodes["n3:1"].Partitions()[0].LogEnd; end < 300 {
		t.Errorf("the node is ready with %d of 300 records", end)
	}
}

func TestWholeClusterGetsReady(t *testing.T) {
	c := newCatchUpCluster(t, 3)
	for _, name := range catchUpNodes {
		c.Hosts[name].Kill()
		c.Start(name, func(*broker.Config) {})
	}
	for _, name := range catchUpNodes {
		if took := c.awaitCatchUp(name, 100*env.Millisecond); took > 5*env.Second {
			t.Errorf("%s is ready after %d ms", name, took/env.Millisecond)
		}
	}
}

// A partition without a majority delays the node by maxLeaderless.
func TestNodeIsReadyWithoutALeader(t *testing.T) {
	c := newCatchUpCluster(t, 2)
	holders := slices.DeleteFunc(slices.Clone(catchUpNodes), func(name env.Endpoint) bool { return len(c.Nodes[name].Partitions()) == 0 })
	c.Hosts[holders[0]].Kill()
	c.Hosts[holders[1]].Kill()
	c.Start(holders[1], func(*broker.Config) {})
	if took := c.awaitCatchUp(holders[1], 100*env.Millisecond); took < 10*env.Second || took > 20*env.Second {
		t.Errorf("the node is ready after %d ms", took/env.Millisecond)
	}
}

func TestNodeWaitsForAReplicaThatAdvances(t *testing.T) {
	c := newCatchUpCluster(t, 3)
	c.restartBehind(200, 1<<10)
	took := c.awaitCatchUp("n3:1", env.Second)
	if end := c.Nodes["n3:1"].Partitions()[0].LogEnd; end < 200 || took < 310*env.Second {
		t.Errorf("the node is ready after %d ms, with %d of 200 records", took/env.Millisecond, end)
	}
}

// A replica that makes no progress delays the node by maxCatchUp, and the log says so.
func TestWaitForReplicasIsBounded(t *testing.T) {
	c := newCatchUpCluster(t, 3)
	c.restartBehind(300, 1)
	took := c.awaitCatchUp("n3:1", env.Second)
	if took < 300*env.Second || !slices.ContainsFunc(c.Told["n3:1"], func(e trace.Event) bool { return strings.Contains(e.Detail, "yet to catch up, among them t/0") }) {
		t.Errorf("the node is ready after %d ms, and has logged %v", took/env.Millisecond, c.Told["n3:1"])
	}
}

// Two followers need different old segments. Neither may wait for the other, or for a heartbeat.
func TestFollowersCatchUpTogether(t *testing.T) {
	c, nodes := growing(t, 1, 5, 5)
	data := records(t, batch.NoProducer, strings.Repeat("x", 50_000))
	for _, name := range nodes[3:] {
		c.Hosts[name].Kill()
		for range 100 {
			c.mustSucceed(func() *api.Request { return produce("t", 0, slices.Clone(data)) })
		}
	}
	c.Run(60 * env.Second)
	for _, name := range nodes[3:] {
		c.Start(name, unchanged)
	}
	c.Run(2 * env.Second)
	for _, name := range nodes[3:] {
		if end := c.Nodes[name].Partitions()[0].LogEnd; end != 201 {
			t.Errorf("%s has %d of 201 records", name, end)
		}
	}
}
