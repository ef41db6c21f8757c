package broker_test

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/sim/disk"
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
	c.startAgain(node)
	c.Run(3 * env.Second)
	if err := c.Failed[node]; !errors.Is(err, journal.ErrDamaged) {
		t.Errorf("the node ends with %v", err)
	}
}

// A follower restarts without its last three journal batches, as if from an old backup, so it lacks
// entries that it has acknowledged. It must fail with ErrDamaged when the leader's commit index
// reveals that.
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
	c.Run(5 * env.Second)
	if err := c.Failed[node]; !errors.Is(err, journal.ErrDamaged) || !strings.Contains(err.Error(), "older copy") {
		t.Errorf("the node ends with %v", err)
	}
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
