package broker_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/limits"
)

const (
	tableKeys  = 50
	tableBytes = tableKeys * 8 << 10
)

// newTableCluster has fast passes, small segments, and a key map for a tenth of the table.
func newTableCluster(t *testing.T) cleaningCluster {
	c := cleaningCluster{newCluster(t, 1)}
	c.Limits = limits.DefaultNode()
	c.Limits.CleanKeys, c.Limits.CleanPieceBytes = tableKeys/10, 8<<10
	for i, name := range three {
		c.Start(name, func(cfg *broker.Config) { cfg.Init, cfg.Join = i == 0, three[:i] })
	}
	c.prepareTopic(three...)
	c.setConfig("segment.bytes", "32768")
	c.writeTable()
	return c
}

func (c cleaningCluster) writeTable() {
	for i := range tableKeys {
		c.update(fmt.Sprintf("k%d=%s", i, strings.Repeat("x", tableBytes/tableKeys)))
	}
}

// expectCopies fails if a replica's files take more than so many tables and two segments.
func (c cleaningCluster) expectCopies(copies int) {
	c.t.Helper()
	for _, node := range three {
		files, size := c.segments(node, 1), 0
		for _, name := range slices.Sorted(maps.Keys(files)) {
			size += len(files[name])
		}
		if size > copies*tableBytes+2*32768 {
			c.t.Fatalf("%s has %d bytes for a table of %d", node, size, tableBytes)
		}
	}
}

func TestYoungRecordsKeepFewCopiesOnDisk(t *testing.T) {
	c := newTableCluster(t)
	c.setConfig("min.compaction.lag.ms", "8000")
	c.setConfig("max.compaction.lag.ms", "9000")
	c.setConfig("cleanup.policy", "compact")
	for i := range 80 {
		c.update("counter=1")
		c.Run(env.Second / 2)
		c.expectCopies(3)
		if waiting := int64(tableKeys+i) - c.status(three[0]).GetCleanOffset(); i > 36 && waiting > 36 {
			t.Fatalf("the records of %d s are uncleaned", waiting/2)
		}
	}
}

func TestOpenTransactionsKeepFewCopiesOnDisk(t *testing.T) {
	c := newTableCluster(t)
	c.setConfig("max.compaction.lag.ms", "1")
	c.setConfig("cleanup.policy", "compact")
	var commits []func()
	for i := range 20 {
		w := c.newTxWriter(fmt.Sprint("w", i), three...)
		q := c.updating(w.Producer, "counter=1")
		q.GetProduce().Transactor = w.transactor()
		w.ok(q)
		if commits = append(commits, func() { w.end(true) }); i >= 6 {
			commits[i-6]()
		}
		c.Run(env.Second)
		c.expectCopies(3)
	}
}

func TestBacklogOfManyKeysDoesNotGrow(t *testing.T) {
	c := newTableCluster(t)
	c.writeTable()
	c.setConfig("cleanup.policy", "compact")
	for range 100 {
		c.Run(env.Second / 10)
		c.expectCopies(2)
	}
	c.expectCopies(1)
}

func TestPassFreesNearlyFullDisks(t *testing.T) {
	c := newTableCluster(t)
	c.writeTable()
	for _, node := range three {
		c.fillDisk(node, broker.DefaultConfig().ReserveBytes*3/4)
	}
	c.setConfig("cleanup.policy", "compact")
	c.Run(10 * env.Second)
	c.expectCopies(1)
}

func TestSparseBatchesGoOnlyToTheirReaders(t *testing.T) {
	c := newCleaningCluster(t)
	c.update("a=1 b=1 c=1 d=1 b=2 e=1 b=3")
	c.setConfig("cleanup.policy", "compact")
	c.expectLog(5, "0:a=1 2:c=1 3:d=1 5:e=1 6:b=3")
	for _, want := range []struct {
		sparse   bool
		from     int64
		maxBytes int32
		ranges   string
	}{{true, 1, 0, "0-7 "}, {false, 0, 0, "0-1 2-4 5-7 "}, {false, 1, 1, "2-4 "}, {false, 3, 0, "3-4 5-7 "}} {
		answer, got := c.ok(func() *api.Request {
			q := fetch("t", want.from)
			q.ReadsSparse, q.MaxBytes = want.sparse, want.maxBytes
			return fetching(q)
		}, three...).GetFetch(), ""
		for data, rest, err := batch.Next(answer.GetBatches()); err == nil; data, rest, err = batch.Next(rest) {
			base, _ := batch.Position(data)
			got += fmt.Sprintf("%d-%d ", base, batch.End(data))
		}
		if got != want.ranges || answer.GetNextOffset() != 0 {
			t.Errorf("%+v: got %s, and next offset %d", want, got, answer.GetNextOffset())
		}
	}
}

// A cluster that may still be rolled back gets no sparse batch, from a pass or from a restore.
func TestSparseBatchesWaitForTheirLevel(t *testing.T) {
	stored := func(c cleaningCluster) []byte {
		q := fetch("t", 0)
		q.ReadsSparse = true
		return c.ok(func() *api.Request { return fetching(q) }, three...).GetFetch().GetBatches()
	}
	source := newCleaningCluster(t)
	source.update("a=1 b=1 b=2 c=1 d=1")
	source.setConfig("cleanup.policy", "compact")
	source.Run(5 * env.Second)
	c := cleaningCluster{newCluster(t, 1)}
	for i, name := range three {
		c.Start(name, func(cfg *broker.Config) { cfg.Init, cfg.Join, cfg.Level = i == 0, three[:i], api.OperationsLevel })
	}
	c.prepareTopic(three...)
	c.ok(func() *api.Request {
		return api.NewRequest(&api.RestoreRecordsRequest{Topic: topic("t"), To: 5, Batches: stored(source)})
	}, three...)
	c.update("c=2")
	c.setConfig("max.compaction.lag.ms", "1000")
	c.setConfig("cleanup.policy", "compact")
	c.expectLog(5, "0:a=1 2:b=2 4:d=1 5:c=2")
	for data, rest, err := batch.Next(stored(c)); err == nil; data, rest, err = batch.Next(rest) {
		if batch.IsSparse(data) {
			t.Errorf("the batch up to offset %d is sparse", batch.End(data))
		}
	}
}
