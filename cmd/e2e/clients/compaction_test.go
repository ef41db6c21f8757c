package clients

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

var updateCount = flag.Int("updates", 120_000, "how many records TestCompaction writes, 100 for each key")

// Keys are updated and deleted while the nodes are killed in turn. The files shrink to three times
// the live keys and values, plus two segments. Each client folds the topic to the producer's table.
func TestCompaction(t *testing.T) {
	t.Parallel()
	c, keys := newCluster(t, processtest.Setup{}), max(*updateCount/100, 1)
	segmentBytes := max(20*keys, 64<<10)
	c.Command("topic", "create", topic, "--config", "cleanup.policy=compact", "--segment-bytes", fmt.Sprint(segmentBytes))
	want := updateAndKill(c, keys)

	limit, group := 3*want.bytes()+2*segmentBytes, c.Metadata(topic).Topics[0].Partitions[0].Group
	for _, n := range c.Nodes {
		c.AwaitCaughtUp(n)
		c.Await(fmt.Sprintf("files of less than %d bytes", limit), func() error {
			if err := cleanerRests(c, n, segmentBytes); err != nil {
				return err
			}
			size := logBytes(n, group)
			if size == 0 || size >= limit {
				return fmt.Errorf("%v has %d", n, size)
			}
			t.Logf("%v has %d bytes for %d live ones; the limit is %d", n, size, want.bytes(), limit)
			return nil
		})
	}
	t.Log(c.Command("topic", "describe", topic))
	for name, fold := range map[string]func(*testing.T, *processtest.Cluster, table){"ours": foldOurs, "franz-go": foldFranzGo, "kcat": foldKcat} {
		t.Run(name, func(t *testing.T) {
			got := table{}
			if fold(t, c, got); !maps.Equal(got, want) {
				t.Errorf("its table of %d keys differs from the producer's of %d", len(got), len(want))
			}
		})
	}
}

// table has the last value of each key.
type table map[string]string

func (t table) apply(key, value []byte) {
	if value == nil {
		delete(t, string(key))
	} else {
		t[string(key)] = string(value)
	}
}

func (t table) bytes() (n int) {
	for key, value := range t {
		n += len(key) + len(value)
	}
	return n
}

// updateAndKill writes the updates, and returns their table. Meanwhile it kills each node twice, the
// second time as the leader. A node stays down for a thirteenth of the updates.
func updateAndKill(c *processtest.Cluster, keys int) table {
	const phases, window = 13, 1000
	ctx, random, written := c.T.Context(), rand.New(rand.NewPCG(1, 2)), table{}
	var pending []*client.Produced
	awaitAllBut := func(n int) {
		for ; len(pending) > n; pending = pending[1:] {
			if _, err := pending[0].Wait(ctx); err != nil {
				c.T.Fatal(err)
			}
		}
	}
	for phase := range phases {
		n := c.Nodes[phase/2%len(c.Nodes)]
		if phase%2 == 1 {
			n.Process.Kill()
		} else if phase >= phases/2 {
			c.Command("cluster", "elect", "--topic", topic, "--partition", "0", "--node", fmt.Sprint(n.ID))
		}
		for i := *updateCount * phase / phases; i < *updateCount*(phase+1)/phases; i++ {
			// Half of the keys retire one by one, so that their last values go through many passes.
			r := update(random, random.IntN(keys - keys*i / *updateCount / 2), i)
			written.apply(r.Key, r.Value)
			pending = append(pending, c.Client.ProduceAsync(ctx, client.Idempotent, topic, 0, r))
			awaitAllBut(max(window, keys/10))
		}
		if phase%2 == 1 {
			c.Serve(n)
			c.AwaitCaughtUp(n)
		}
	}
	awaitAllBut(0)
	return written
}

// update returns a record for a key. One in ten is a tombstone, and one in a hundred has an empty value.
func update(random *rand.Rand, key, serial int) client.Record {
	r := client.Record{Key: fmt.Append(nil, "key", key)}
	switch percent := random.IntN(100); {
	case percent == 0:
		r.Value = []byte{}
	case percent > 10:
		r.Value = fmt.Appendf(nil, "%0100d", serial)
	}
	return r
}

// cleanerRests returns an error while a replica on a node is in a pass, or dirty enough for one.
func cleanerRests(c *processtest.Cluster, n *processtest.Node, segmentBytes int) error {
	d, err := c.Describe(n)
	for _, g := range d.GetGroups() {
		if s := g.Compaction; s.GetPassEnd() > 0 || s.GetDirtyBytes() > max(s.GetCleanBytes(), int64(segmentBytes)) {
			return fmt.Errorf("%v reports %v", n, s)
		}
	}
	return err
}

// logBytes returns the size of the files that a node has for a raft group.
func logBytes(n *processtest.Node, group uint64) (size int) {
	paths, _ := filepath.Glob(filepath.Join(n.Data, "groups", fmt.Sprint(group), "*", "*"))
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil { // the node may have removed the file meanwhile
			size += int(info.Size())
		}
	}
	return size
}

func foldOurs(t *testing.T, c *processtest.Cluster, into table) {
	ctx, cancel := context.WithTimeout(t.Context(), processtest.Patience)
	defer cancel()
	for r, err := range c.Client.Read(ctx, topic, client.ReadOptions{UntilEnd: true}) {
		check(t, err)
		into.apply(r.Key, r.Value)
	}
}

func foldFranzGo(t *testing.T, c *processtest.Cluster, into table) {
	ctx, cancel := context.WithTimeout(t.Context(), processtest.Patience)
	defer cancel()
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Addresses()...), kgo.ConsumeTopics(topic))
	check(t, err)
	defer cl.Close()
	for next := 0; next < *updateCount; {
		fetches := cl.PollFetches(ctx)
		check(t, fetches.Err())
		for _, r := range fetches.Records() {
			into.apply(r.Key, r.Value)
			next = int(r.Offset) + 1
		}
	}
}

func foldKcat(t *testing.T, c *processtest.Cluster, into table) {
	command := exec.Command(kcatProgram(t), "-b", c.Bootstrap(), "-t", topic, "-C", "-e", "-X", "check.crcs=true", "-f", `%k,%S,%s\n`)
	for line := range strings.FieldsSeq(processtest.Must(t, command, "")) {
		fields := strings.Split(line, ",")
		key, size, value := []byte(fields[0]), fields[1], []byte(fields[2])
		if size == "-1" {
			value = nil
		}
		into.apply(key, value)
	}
}
