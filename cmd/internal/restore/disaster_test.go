//go:build unix

package restore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/cmd/internal/backup"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// step is a consumer group that copies each input to two topics, exactly once.
type step struct {
	group, input string
	outputs      []string
}

var steps = []step{{"first", "in", []string{"mid", "audit"}}, {"second", "mid", []string{"out", "journal"}}}

// The table is compacted. It gets the records of the journal, in the same transactions.
var disasterConfig = simtest.Config{
	Topics: []simtest.Topic{
		{Name: "in", Partitions: 2}, {Name: "mid", Partitions: 2}, {Name: "audit"}, {Name: "out"}, {Name: "journal"},
		{Name: "table", Configs: map[string]string{"cleanup.policy": "compact", "max.compaction.lag.ms": "700"}},
	},
	Faults: simtest.NodeFaults | simtest.Kill | simtest.CutOff | simtest.Slow, FaultTime: 12 * time.Second, Seeds: 3,
	Client:      func(_ string, c *client.Config) { c.SparseBatches = true },
	FreezeLimit: 2 * time.Minute, NoShrink: true, // the folder is on a real disk
}

// A busy pipeline is backed up again and again under faults, and each complete backup must be one moment.
// Then all topics and offsets are deleted, the last one is restored, and the pipeline finishes its work.
func TestDisaster(t *testing.T) {
	simtest.Run(t, disasterConfig, disaster(t, noBug))
}

func TestPlantedBugsAreFound(t *testing.T) {
	for bug, want := range []string{noPause: "is torn", noTail: "is torn", offsetAhead: "has no committed output", oldCut: "was acknowledged"} {
		config := disasterConfig
		config.Seeds = 100
		failure := simtest.Find(t, config, disaster(t, plantedBug(bug)))
		if failure == nil || !strings.Contains(failure.Message, want) {
			t.Fatalf("bug %d: got %v, want a failure with %q", bug, failure, want)
		}
		t.Logf("bug %d, seed %d: %s", bug, failure.Seed, failure.Message)
	}
}

// drill is one run of the pipeline and its backups.
type drill struct {
	*simtest.Cluster
	random *prng.Stream
	folder string
	bug    plantedBug
	// sent numbers the records, and complete counts the complete backups.
	sent, complete int
	// acknowledged and aborted are the outcomes that clients have seen, in order.
	acknowledged, aborted []write
}

func disaster(t *testing.T, bug plantedBug) func(*simtest.Cluster) {
	return func(c *simtest.Cluster) {
		d := &drill{Cluster: c, random: prng.New(c.Seed()), folder: t.TempDir(), bug: bug}
		running := append(d.startWorkers("old"), d.start("source", d.feed), d.start("lingerer", d.linger))
		d.start("backup", d.backUp)
		c.Sleep(disasterConfig.FaultTime)
		c.Await("three complete backups", 3*time.Minute, func() bool { return d.complete >= 3 })
		c.Stop("backup")
		for _, name := range running {
			c.Stop(name)
		}
		c.Sleep(time.Minute) // the faults end, and the sessions and transactions of killed workers
		saved := d.destroyAndRestore()
		d.acknowledged = nil // the disaster has undone those after the cut
		d.startWorkers("new")
		c.Crash(fmt.Sprint("n", 1+d.random.Below(3)), time.Second)
		d.start("new-source", d.feed)
		c.Sleep(2 * time.Second)
		c.Stop("new-source")
		c.Settle()
		final := finalMoment(c)
		check(c, errors.Join(final.judge(), final.continues(saved), final.honors(d.acknowledged, d.aborted)))
	}
}

func (d *drill) destroyAndRestore() moment {
	for _, topic := range disasterConfig.Topics {
		check(d, d.Client().DeleteTopic(d.Context(), topic.Name)) // with its group offsets
	}
	b, err := backupdir.Open(d.folder)
	check(d, err)
	defer b.Close()
	o, m := quiet(), b.Manifest
	if b.Incomplete != nil {
		m = &b.Earlier[0].Manifest
	}
	o.Run = &m.Run
	if sum, err := Run(d.Context(), d.Client(), b, o); err != nil || sum.Incomplete != nil {
		d.Fatalf("the restore lacks %v: %v", sum.Incomplete, err)
	}
	return savedMoment(d, b, m)
}

// start runs a process that repeats some work until it is stopped.
func (d *drill) start(name string, work func(context.Context, *client.Client) error) string {
	d.Go(name, func(ctx context.Context, cl *client.Client) error {
		for ctx.Err() == nil {
			if err := work(ctx, cl); err != nil && ctx.Err() == nil {
				return err
			}
		}
		return nil
	})
	return name
}

func (d *drill) dawdle(maxMs int64) {
	time.Sleep(time.Duration(1+d.random.Below(maxMs)) * time.Millisecond)
}

func (d *drill) feed(ctx context.Context, cl *client.Client) error {
	d.dawdle(150)
	d.sent++
	value := fmt.Sprint(d.sent)
	// A key stays in one partition, so that its order is the same in the journal and the table.
	_, err := cl.Produce(ctx, "in", int32(d.sent%2), client.Record{Key: fmt.Append(nil, d.sent%6), Value: []byte(value)})
	if err == nil {
		d.acknowledged = append(d.acknowledged, write{"in", value})
	}
	return err
}

func (d *drill) startWorkers(era string) (names []string) {
	for n := range 2 * len(steps) {
		names = append(names, d.start(fmt.Sprint(era, "-worker-", n), func(ctx context.Context, cl *client.Client) error {
			return d.work(ctx, cl, fmt.Sprint("worker-", n), steps[n/2])
		}))
	}
	return names
}

func (d *drill) work(ctx context.Context, cl *client.Client, id string, s step) error {
	transactor, err := cl.Transactor(ctx, id)
	if err != nil {
		return err
	}
	inputs, err := cl.Subscribe(ctx, client.SubscribeOptions{Group: s.group, Topics: []string{s.input}})
	if err != nil {
		return err
	}
	defer inputs.Close(context.WithoutCancel(ctx))
	for ctx.Err() == nil && (err == nil || client.IsTransient(err)) {
		var written []write
		err = transactor.Transact(ctx, func(tx *client.Tx) error {
			written = nil
			list, err := tx.Poll(ctx, inputs)
			for _, in := range list {
				out := client.Record{Key: in.Key, Value: in.Value}
				for _, topic := range s.outputs {
					written = append(written, write{topic, string(in.Value)})
					if tx.Produce(topic, out); topic == "journal" {
						tx.Produce("table", out)
					}
				}
			}
			d.dawdle(80)
			return err
		})
		if err == nil {
			d.acknowledged = append(d.acknowledged, written...)
		}
	}
	return err
}

// linger keeps transactions open among the pipeline's outputs, in version 1 of Kafka's protocol. Their
// records have no key.
func (d *drill) linger(ctx context.Context, _ *client.Client) error {
	k, err := kgo.NewClient(kgo.SeedBrokers(d.Addresses()...), kgo.Dialer(simtest.Dialer(ctx)), kgo.TransactionalID("lingerer"), kgo.MaxVersions(kversion.V3_5_0()))
	if err != nil {
		return err
	}
	defer k.Close()
	for err == nil && ctx.Err() == nil {
		d.sent++
		value := fmt.Append(nil, d.sent)
		// One record at a time, because two would wait for one mutex of franz-go, which stops virtual time.
		err = k.BeginTransaction()
		for _, topic := range []string{"audit", "out"} {
			if err == nil {
				err = k.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: value}).FirstErr()
			}
		}
		if d.dawdle([]int64{50, 300, 4000}[d.random.Below(3)]); err == nil {
			commit := d.random.Chance(2, 3)
			if err = k.EndTransaction(ctx, kgo.TransactionEndTry(commit)); !commit {
				d.aborted = append(d.aborted, write{"out", string(value)})
			} else if err == nil {
				d.acknowledged = append(d.acknowledged, write{"out", string(value)})
			}
		}
	}
	return err
}

func (d *drill) backUp(ctx context.Context, cl *client.Client) error {
	d.dawdle(1500)
	due := d.acknowledged
	result, err := backup.Run(ctx, slowCluster{cl, d}, d.folder, backup.Options{TransactionWait: 5 * time.Second})
	if _, remote := errors.AsType[*client.Error](err); err != nil && !remote && ctx.Err() == nil && !errors.Is(err, backupdir.ErrInUse) {
		d.Fatalf("the cluster has answered, but: %v", err)
	}
	if err != nil || result.Incomplete != nil {
		return err
	}
	b, err := backupdir.Open(d.folder)
	check(d, err)
	defer b.Close()
	saved := savedMoment(d, b, b.Manifest)
	check(d, errors.Join(saved.judge(), saved.honors(due, d.aborted)))
	d.complete++
	return nil
}

type plantedBug int

const (
	noPause plantedBug = iota
	noTail
	offsetAhead
	oldCut
	noBug
)

// slowCluster spreads a backup's reads over time, so that commits, passes and faults come between them.
// It also plants the bugs.
type slowCluster struct {
	*client.Client
	drill *drill
}

func (c slowCluster) Bounds(ctx context.Context, p client.TopicPartition) (*api.LogBounds, error) {
	time.Sleep(time.Duration((c.drill.Seed()+uint64(p.Topic[0]))%7) * 25 * time.Millisecond)
	b, err := c.Client.Bounds(ctx, p)
	if err == nil && c.drill.bug == noTail {
		b.End = b.Stable
	}
	if err == nil && c.drill.bug == oldCut {
		b.End, b.Stable = 0, 0
	}
	return b, err
}

func (c slowCluster) FetchBatches(ctx context.Context, p client.TopicPartition, from api.Offset, _ int32) (client.Batches, error) {
	time.Sleep(50 * time.Millisecond)
	return c.Client.FetchBatches(ctx, p, from, 1000)
}

func (c slowCluster) PauseCommits(ctx context.Context, shard int32, limit time.Duration) (func(context.Context) error, error) {
	if c.drill.bug == noPause {
		return func(context.Context) error { return nil }, nil
	}
	return c.Client.PauseCommits(ctx, shard, limit)
}

func (c slowCluster) DescribeGroup(ctx context.Context, group string) (*api.DescribeGroupResponse, error) {
	g, err := c.Client.DescribeGroup(ctx, group)
	if len(g.GetOffsets()) > 0 && c.drill.bug == offsetAhead {
		g.Offsets[0].Offset++
	}
	return g, err
}
