package clients

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

func TestFranzGoChangesItsGroupProtocol(t *testing.T) {
	t.Parallel()
	rollThereAndBack(t, libraryDriver("franz-go"), libraryDriver("franz-go-kip-848"), func(string) {})
}

func TestJavaChangesItsGroupProtocol(t *testing.T) {
	t.Parallel()
	j := newJava(t)
	rollThereAndBack(t, j.driver("classic", "lz4"), j.driver("consumer", "lz4"), func(bootstrap string) {
		tool := j.tool("consumer.group.ConsumerGroupCommand", bootstrap, "--describe", "--group", group, "--members", "--verbose")
		out := processtest.Must(t, tool, "")
		if words := strings.Fields(out); !slices.Contains(words, "UPGRADED") || !slices.Contains(words, "true") || !slices.Contains(words, "false") {
			t.Errorf("want one member that is upgraded, and one that is not:\n%s", out)
		}
	})
}

// rollThereAndBack replaces a classic member by one of KIP-848, and that by a classic one, while records
// flow. The coordinator is killed while the group is mixed.
func rollThereAndBack(t *testing.T, classic, consumer driver, whileMixed func(bootstrap string)) {
	s := &scenario{Cluster: newCluster(t, processtest.Setup{}), driver: classic}
	check(t, s.Client.CreateTopic(t.Context(), topic, client.TopicOptions{Partitions: partitions}))
	s.startProducer()
	first := startPrinter(t, "classic", classic.consume(s.Bootstrap()))
	s.awaitReading("the classic member reads", first)

	second := startPrinter(t, "consumer", consumer.consume(s.Bootstrap()))
	s.await("both protocols share the partitions", func() error { return sharing(first, second) })
	s.checkClassic(false)
	whileMixed(s.Bootstrap())
	s.killLeader()
	s.awaitReading("both read under the next coordinator", first, second)
	first.Terminate()
	s.awaitReading("the new member reads alone", second)

	third := startPrinter(t, "classic-again", classic.consume(s.Bootstrap()))
	s.await("both protocols share the partitions again", func() error { return sharing(second, third) })
	second.Terminate()
	s.awaitReading("the classic member reads alone", third)
	s.checkClassic(true)

	s.stopProducer()
	stored := s.readTopic()
	s.await("the group has read every record", func() error {
		return stored.within(slices.Concat(first.records(), second.records(), third.records()))
	})
	if slices.ContainsFunc(third.records(), func(r record) bool { return r.offset == 0 }) {
		t.Error("the last member began at offset 0, and not at the group's commit")
	}
}

func (s *scenario) checkClassic(want bool) {
	s.T.Helper()
	d, err := s.Client.DescribeGroup(s.T.Context(), group)
	if check(s.T, err); d.Mode.Classic != want {
		s.T.Errorf("the group is described as %v", d.Mode)
	}
}
