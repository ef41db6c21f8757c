package restore

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// Logs with gaps are restored while nodes crash, answers are lost, the command is killed, and retention
// and compaction are at work. The simulator's oracles judge each replica's files, and each pass.
func TestUnderFaults(t *testing.T) {
	const small = "4096"
	topics := []backupdir.Topic{
		{Name: "compacted", Replicas: 3, Configs: map[string]string{"cleanup.policy": "compact", "max.compaction.lag.ms": "300", "segment.bytes": small}},
		{Name: "expiring", Replicas: 3, Configs: map[string]string{"retention.ms": "1000", "retention.bytes": "20000", "segment.bytes": small}},
		{Name: "plain", Replicas: 5, Configs: map[string]string{"max.message.bytes": "100", "message.timestamp.after.max.ms": "0", "segment.bytes": small}},
	}
	config := simtest.Config{Faults: simtest.NodeFaults | simtest.Kill | simtest.CutOff | simtest.Slow, FaultTime: 8 * time.Second, Seeds: 6}
	simtest.Run(t, config, func(c *simtest.Cluster) {
		s := prng.New(c.Seed())
		logs := []sourceLog{drawLog(c, s, 250), drawLog(c, s, int(s.Below(3)))}
		group := backupdir.Group{Name: "g", Offsets: []backupdir.Offset{{Topic: "plain", Offset: logs[0].end, Metadata: "m"}}}
		queue := backupdir.Group{Name: "q", Share: true, Offsets: []backupdir.Offset{slowRecords("plain", logs[0].end, logs[0].start, logs[0].end-2)}}
		b := save(t, t.TempDir(), backupdir.Manifest{Topics: topics, Groups: []backupdir.Group{group, queue}}, logs...)
		// Slow disks keep ranges in flight, so that other faults lose their answers.
		for _, node := range []string{"n1", "n2", "n3"}[:s.Below(4)] {
			c.Inject(simtest.Fault{Kind: simtest.SlowDisk, Target: node, For: config.FaultTime})
		}
		c.Go("restore", func(ctx context.Context, cl *client.Client) error {
			o := quiet()
			o.Progress = func(Summary) { time.Sleep(100 * time.Millisecond) } // so that it lasts as long as the faults
			_, err := Run(ctx, cl, b, o)
			if err != nil && strings.Contains(err.Error(), "RESTORE_CONFLICT") { // after a lost answer, a conflict has that error's code
				c.Fatalf("nobody else writes, but: %v", err)
			}
			return err // the process is started again
		})
		c.Wait()
		c.Settle()
		ctx, cl := c.Context(), c.Client()
		for n, l := range logs {
			check(c, l.compare(ctx, cl, "plain", int32(n)))
			check(c, l.compacted().compare(ctx, cl, "compacted", int32(n)))
			check(c, sourceLog{start: l.end, end: l.end}.compare(ctx, cl, "expiring", int32(n)))
		}
		if got, err := cl.FetchOffsets(ctx, "g"); len(got) != 1 || got[0].Offset != int64(logs[0].end) || got[0].Metadata != "m" {
			c.Fatalf("the group has %v: %v", got, err)
		}
		wantShare(ctx, c, cl, "q", queue.Offsets[0])
		use(c, logs[0], 1+s.Below(int64(len(logs[0].records)-1)))
	})
}

// use searches plain/0 for the i-th record, deletes those before it, and produces.
func use(c *simtest.Cluster, l sourceLog, i int64) {
	ctx, cl, before := c.Context(), c.Client(), l.records[i-1]
	if got, _, _, err := cl.OffsetAtTime(ctx, "plain", 0, int64(before.Timestamp)+1); api.Offset(got) != l.records[i].Offset {
		c.Fatalf("the search by time finds offset %d, want %d: %v", got, l.records[i].Offset, err)
	}
	l.start, l.records = before.Offset+1, l.records[i:]
	_, err := cl.DeleteRecords(ctx, "plain", 0, int64(l.start))
	check(c, err)
	next := client.Message{Offset: l.end, Timestamp: 1}
	_, err = cl.Produce(ctx, "plain", 0, next.Record) // with producer id 1, like the restored batches
	check(c, err)
	l.end, l.records = l.end+1, append(l.records, next)
	check(c, l.compare(ctx, cl, "plain", 0))
}
