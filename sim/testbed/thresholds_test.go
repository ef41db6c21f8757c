package testbed

import (
	"bytes"
	"reflect"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/sim/plan"
)

// noThresholds lists the fields that a run sets in another way.
var noThresholds = []string{
	// These connect a process with its world.
	"node.Address", "node.ExtraAddresses", "node.Rack", "node.BrokerID", "node.Init", "node.Join", "node.Codecs", "node.Version",
	"node.SeparateListeners",
	"client.Bootstrap", "client.ClientID", "client.Trouble", "client.Trace", "client.Observer", "client.Limits", "consumer.Group",
	// plan.Config has these.
	"node.SegmentBytes", "node.JournalFileBytes", "node.CheckpointBytes", "node.DirectBytes", "node.MemoryBytes",
	"node.CopyBytes", "node.CopyRate", "node.HoldCommits", "node.Eager", "node.ClusterSize", "node.Tick", "node.Level",
	// The fault lost-volume draws these.
	"node.EmptyFolder", "node.Former", "node.ListenFirst",
	// The scrub's speed follows the number of partitions. Faults draw the free space around the reserve.
	"node.ScrubBytes", "node.ReserveBytes",
	// Each member of the consumer group draws these.
	"consumer.Topics", "consumer.Pattern", "consumer.Instance", "consumer.Session", "consumer.Rebalance", "consumer.PollInterval",
	"consumer.Assignor", "consumer.AutoCommit", "consumer.Reset", "consumer.FetchBytes", "consumer.FetchWait", "consumer.BufferedBytes",
}

func fieldsOf[Settings any](owner string) (names []string) {
	for field := range reflect.TypeFor[Settings]().Fields() {
		if field.IsExported() {
			names = append(names, owner+"."+field.Name)
		}
	}
	return names
}

func TestEverySettingIsDrawn(t *testing.T) {
	fields := slices.Concat(
		fieldsOf[broker.Config]("node"), fieldsOf[limits.Node]("node"),
		fieldsOf[core.Config]("client"), fieldsOf[limits.Client]("client"), fieldsOf[core.ConsumerOptions]("consumer"),
	)
	drawn := make(map[string]bool)
	for seed := range uint64(50) {
		for name := range plan.Generate(seed).Thresholds {
			drawn[name] = true
		}
	}
	for _, name := range fields {
		if drawn[name] == slices.Contains(noThresholds, name) {
			t.Errorf("%s must either have a range in sim/plan/thresholds.go, or stand in noThresholds", name)
		}
		delete(drawn, name)
	}
	for name := range drawn {
		t.Errorf("the threshold %s names no field", name)
	}
}

func TestTune(t *testing.T) {
	config := broker.DefaultConfig()
	Tune(plan.Thresholds{"node.StallTicks": 9, "node.GroupSegmentBytes": 5000, "client.BalanceTicks": 1, plan.WithFirstUser: 1}, "node", &config)
	if config.StallTicks != 9 || config.GroupSegmentBytes != 5000 || config.BalanceTicks != broker.DefaultConfig().BalanceTicks {
		t.Errorf("the config is %+v", config)
	}
}

func TestStoredFormatsAreRead(t *testing.T) {
	for _, size := range []int{0, 1, 65_535, 65_536, 200_000} {
		data := bytes.Repeat([]byte("abc"), size)[:size]
		for _, c := range []batch.Compression{batch.Gzip, batch.Snappy, batch.LZ4} {
			if got, err := Codec(c).Decompress(Codec(c).Compress(nil, data), size); err != nil || !bytes.Equal(got, data) {
				t.Errorf("%s: %d bytes come back as %d: %v", c, size, len(got), err)
			}
		}
	}
}
