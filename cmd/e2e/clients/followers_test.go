package clients

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// rackReader starts a consumer in the rack "near". read reports whether it has got a value.
type rackReader func(t *testing.T, bootstrap string) (read func(value string) bool)

func TestConsumersReadInTheirRack(t *testing.T) {
	t.Parallel()
	printing := func(t *testing.T, command *exec.Cmd) func(string) bool {
		p := start(t, "consumer", command)
		return func(value string) bool { return strings.Contains(p.Printed(), value) }
	}
	for name, reader := range map[string]rackReader{
		"Java": func(t *testing.T, bootstrap string) func(string) bool {
			return printing(t, newJava(t).tool("consumer.ConsoleConsumer", bootstrap, "--topic", topic, "--partition", "0", "--offset", "earliest",
				"--command-property", "client.rack=near"))
		},
		"kcat": func(t *testing.T, bootstrap string) func(string) bool {
			return printing(t, exec.Command(kcatProgram(t), "-b", bootstrap, "-t", topic, "-C", "-E", "-u", "-X", "client.rack=near"))
		},
		"franz-go": readNearWithFranz,
	} {
		t.Run(name, func(t *testing.T) { runInRack(t, reader) })
	}
}

func readNearWithFranz(t *testing.T, bootstrap string) func(string) bool {
	c, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.ConsumeTopics(topic), kgo.Rack("near"))
	check(t, err)
	t.Cleanup(c.Close)
	return func(value string) (found bool) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		c.PollFetches(ctx).EachRecord(func(r *kgo.Record) { found = found || string(r.Value) == value })
		return found
	}
}

// runInRack checks that the follower in the consumer's rack serves it, and the leader once that follower is cut off.
func runInRack(t *testing.T, reader rackReader) {
	far, near := processtest.FreeAddress(t), processtest.FreeAddress(t)
	c, links := newLinkedCluster(t, []string{"--rack=far", "--monitor", far}, []string{"--rack=near", "--monitor", near}, []string{"--rack=third"})
	c.Command("topic", "create", topic, "--partitions", "1")
	c.Command("cluster", "elect", "--topic", topic, "--partition", "0", "--node", "1")
	read, sent := reader(t, c.Nodes[0].Address), 0
	deliver := func() {
		sent++
		value := fmt.Sprintf("record-%d.", sent)
		c.Command("produce", "--topic", topic, value)
		c.Await("the consumer reads", func() error {
			if !read(value) {
				return fmt.Errorf("it lacks %s", value)
			}
			return nil
		})
	}
	// On a busy machine the follower may be out of sync at first.
	c.Await("only the follower serves", func() error {
		const all, followed = "reprise_topic_fetched_bytes_total", "reprise_topic_follower_fetched_bytes_total"
		leader, follower := topicMetric(t, far, all), topicMetric(t, near, followed)
		deliver()
		if topicMetric(t, far, all) != leader || topicMetric(t, near, followed) == follower {
			return fmt.Errorf("the leader has served record %d", sent)
		}
		t.Logf("the leader has served %s bytes, and the follower %s", leader, topicMetric(t, near, followed))
		return nil
	})
	links[c.Nodes[1]].cut.Store(true)
	deliver()
}

// topicMetric returns the value of a node's metric for the topic.
func topicMetric(t *testing.T, monitor, name string) string {
	response, err := http.Get("http://" + monitor + "/metrics")
	check(t, err)
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	check(t, err)
	_, rest, _ := strings.Cut(string(page), fmt.Sprintf("%s{topic=%q} ", name, topic))
	value, _, _ := strings.Cut(rest, "\n")
	return value
}
