package clients

import (
	"context"
	"fmt"
	"log"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

func TestShareConsumers(t *testing.T) {
	t.Parallel()
	t.Run("franz-go", func(t *testing.T) { runWorkers(t, libraryDriver("franz-go")) })
	t.Run("confluent-kafka", func(t *testing.T) {
		runWorkers(t, programDriver("PYTHONPATH="+installed(t, "python"), "python3", "-u", "testdata/driver.py", "consumer"))
	})
	t.Run("Java", func(t *testing.T) { runWorkers(t, newJava(t).driver("consumer", "lz4")) })
}

// Kafka's scripts take a share group from its first offsets to its deletion.
func TestJavaShareTools(t *testing.T) {
	t.Parallel()
	j, c := newJava(t), newCluster(t, processtest.Setup{})
	c.Command("topic", "create", "t", "--partitions", "1")
	processtest.Must(t, c.CommandOf(processtest.Reprise, "produce", "--topic", "t"), "one\ntwo\nthree\n")
	const groups = "consumer.group.ShareGroupCommand"
	for _, step := range []struct{ class, args, want string }{
		{groups, "--group g --reset-offsets --topic t --to-earliest --execute", "g t 0 0"},
		{"consumer.ConsoleShareConsumer", "--group g --topic t --max-messages 3", "one two three"},
		{groups, "--group g --describe", "LAG g t 0 3 0"},
		{groups, "--list --state", "g Empty"},
		{"GroupsCommand", "--list", "g Share share"},
		{groups, "--group g --delete-offsets --topic t", "t Successful"},
		{groups, "--group g --delete", "was successful"},
	} {
		j.expectTool(c, step.class, step.want, strings.Fields(step.args)...)
	}
}

// runWorkers lets two members of a share group read one partition, and kills its leader. Then the first member
// leaves. Each record from the group's start on must be delivered and settled.
func runWorkers(t *testing.T, d driver) {
	t.Parallel()
	s := &scenario{Cluster: newCluster(t, processtest.Setup{}), driver: libraryDriver("franz-go")}
	check(t, s.Client.CreateTopic(t.Context(), topic, client.TopicOptions{Partitions: 1}))
	s.startProducer()
	first, second := startPrinter(t, "first-member", d.work(s.Bootstrap())), startPrinter(t, "second-member", d.work(s.Bootstrap()))
	s.awaitWork("both members get records", first, second)
	if offsets := offsetsOf(first, second); len(slices.Compact(offsets)) < len(offsets) {
		t.Error("a record was delivered twice without a fault")
	}
	s.killLeader()
	s.awaitWork("they go on without the killed node", first, second)
	first.Terminate()
	s.awaitWork("the second member goes on alone", second)
	s.stopProducer()
	s.awaitNoLag()
	second.Terminate()
	if offsets := slices.Compact(offsetsOf(first, second)); offsets[0]+len(offsets) != len(s.sent) {
		t.Errorf("%d records from offset %d on were delivered, and the log has %d", len(offsets), offsets[0], len(s.sent))
	}
}

// awaitWork waits until each member has had a record that is not sent yet.
func (s *scenario) awaitWork(what string, members ...*printer) {
	s.T.Helper()
	next := len(s.sent) + 1
	s.await(what, func() error {
		for _, m := range members {
			if number := newest(m)[0]; number < next {
				return fmt.Errorf("the newest record of %s is %d, want at least %d", m.name, number, next)
			}
		}
		return nil
	})
}

func (s *scenario) awaitNoLag() {
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(s.Bootstrap(), ",")...))
	check(s.T, err)
	defer cl.Close()
	s.await("all records are settled", func() error {
		groups, err := kadm.NewClient(cl).DescribeShareGroupOffsets(s.T.Context(), group)
		if share := groups[group].Offsets[topic][0]; err == nil && (share.StartOffset != int64(len(s.sent)) || share.Lag != 0) {
			return fmt.Errorf("the share is %+v, and the log has %d records", share, len(s.sent))
		}
		return err
	})
}

// offsetsOf returns the offsets that the members have printed, in ascending order.
func offsetsOf(members ...*printer) (offsets []int) {
	for _, m := range members {
		for _, r := range m.records() {
			offsets = append(offsets, int(r.offset))
		}
	}
	slices.Sort(offsets)
	return offsets
}

func (f franzGo) work(ctx context.Context, brokers []string) error {
	cl, err := f.connect(brokers, kgo.ShareGroup(group), kgo.ConsumeTopics(topic))
	if err != nil {
		return err
	}
	defer cl.Close()
	for ctx.Err() == nil {
		fetches := cl.PollFetches(ctx)
		fetches.EachError(func(_ string, _ int32, err error) { log.Print(err) })
		fetches.EachRecord(f.print)
	}
	return nil
}
