package nodetest

import (
	"maps"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

// The survivor has written four uncommitted batches ahead. The partition will refuse the second, so the forecasts
// are wrong from there on.
func TestRecoveryCorrectsWrongForecasts(t *testing.T) {
	value := func(letter string) string { return strings.Repeat(letter, 200<<10) }
	for _, kind := range []struct {
		name                      string
		lostJournal, damagedState bool
	}{{"intact", false, false}, {"no journal", true, false}, {"rebuilt", false, true}, {"rebuilt without a journal", true, true}} {
		t.Run(kind.name, func(t *testing.T) {
			c := newCluster(t, 1, three...)
			c.prepareTopic(three...)
			c.fill(20, three...)
			c.setConfig("segment.bytes", "16777216")
			// After a checkpoint, the next entry would get no forecast.
			c.Hosts[survivor].Kill()
			c.Start(survivor, func(cfg *broker.Config) { cfg.CheckpointBytes = 8 << 20 })
			c.Run(2 * env.Second)
			c.elect(c.nodeAt(survivor, three...), three...)
			for range 2 {
				c.ok(func() *api.Request { return produce("t", 0, records(t, batch.NoProducer, value("x"))) }, three...)
				c.Run(5 * env.Second) // the first batch converts the journal
			}
			c.Hosts[three[0]].Kill()
			c.Hosts[three[2]].Kill()
			c.post(survivor, produce("t", 0, records(t, batch.NoProducer, value("a"))))
			c.post(survivor, produce("t", 0, records(t, batch.Producer{ID: 1, Sequence: 7}, value("r"))))
			c.post(survivor, produce("t", 0, records(t, batch.NoProducer, value("b"))))
			c.post(survivor, produce("t", 0, records(t, batch.NoProducer, value("c"))))
			c.Run(env.Second)
			c.killThree()

			if kind.lostJournal {
				c.damageJournalOf(survivor, fileDamages[0])
			}
			if kind.damagedState {
				c.Hosts[survivor].Disk.Flip(c.syncedSegments(survivor, "1")[0], 10, 0)
			}
			if log := c.recoverFrom(survivor).Partitions[0].Log; log.End != 25 || log.Committed > 22 || len(log.Destroyed) > 0 {
				t.Errorf("the log is %+v", log)
			}
			c.expectRegrown(0, 25)
			want := map[api.Offset]string{22: value("a"), 23: value("b"), 24: value("c")}
			if got := c.valuesByOffset(22); !maps.Equal(got, want) {
				t.Errorf("the log ends with %.3v", got)
			}
		})
	}
}
