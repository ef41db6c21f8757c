package clients

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// The names that Kafka's WordCountDemo uses.
const (
	wordCountInput, wordCountOutput = "streams-plaintext-input", "streams-wordcount-output"
	wordCountGroup                  = "streams-wordcount"
)

// Kafka's own word count runs. A second instance with an empty state folder restores the counts from
// the compacted changelog, and outlives its coordinator. Processing is at least once, but the first
// instance commits when it stops, so the counts are exact until the node is killed.
func TestStreamsWordCount(t *testing.T) {
	t.Parallel()
	j, c := newJava(t), newCluster(t, processtest.Setup{})
	check(t,
		c.Client.CreateTopic(t.Context(), wordCountInput, client.TopicOptions{Partitions: partitions}),
		c.Client.CreateTopic(t.Context(), wordCountOutput, client.TopicOptions{Partitions: 1}))
	instance := func(name string) *processtest.Process {
		// A Streams instance never leaves its group. As a static member, the second need not wait for
		// the first one's session to end.
		file := properties(c, "state.dir="+t.TempDir(), "group.instance.id=counter")
		return start(t, name, j.command("streams.examples.wordcount.WordCountDemo", file))
	}
	want := map[string]uint64{}
	exactly := func(got, want uint64) bool { return got == want }

	first := instance("first-instance")
	countWords(c, want, exactly)
	first.Terminate()
	cleanChangelog(c, len(want))

	second := instance("second-instance")
	countWords(c, want, exactly)
	coordinator(c, wordCountGroup).Process.Kill()
	countWords(c, want, func(got, want uint64) bool { return got >= want })
	second.Terminate()
}

// cleanChangelog has the changelog compacted, and checks that each word has only one count left.
func cleanChangelog(c *processtest.Cluster, words int) {
	t, topics := c.T, c.Metadata().Topics
	t.Helper()
	i := slices.IndexFunc(topics, func(t *api.TopicInfo) bool { return strings.HasSuffix(t.Name, "-changelog") })
	if i < 0 {
		t.Fatalf("no changelog is among %v", topics)
	}
	changelog := topics[i].Name
	c.Command("topic", "config", changelog, "--set", "max.compaction.lag.ms=100")
	written, left := 0, 0
	for p := range partitions {
		end, err := c.Client.ListOffsets(t.Context(), changelog, int32(p), api.OffsetSpec_LATEST)
		check(t, err)
		c.AwaitCleaned(changelog, p, end)
		written += int(end)
		left += len(processtest.Messages(t, c.Client, changelog, p))
	}
	t.Logf("%d of the changelog's %d records are left", left, written)
	if left != words || written == left {
		t.Fatalf("want fewer records than were written, one for each of %d words", words)
	}
}

// countWords produces lines, adds their words to want, and waits until the output's counts match.
func countWords(c *processtest.Cluster, want map[string]uint64, match func(got, want uint64) bool) {
	c.T.Helper()
	var lines []client.Record
	for i := range 500 {
		a, b := fmt.Sprint("word", i%7), fmt.Sprint("word", i%19)
		want[a]++
		want[b]++
		lines = append(lines, client.Record{Key: fmt.Append(nil, i), Value: []byte(a + " " + b)})
	}
	_, err := c.Client.ProduceAll(c.T.Context(), wordCountInput, lines...)
	check(c.T, err)
	c.Await("the counts of the words", func() error {
		got := map[string]uint64{}
		for _, m := range processtest.Messages(c.T, c.Client, wordCountOutput, 0) {
			got[string(m.Key)] = binary.BigEndian.Uint64(m.Value)
		}
		if !maps.EqualFunc(got, want, match) {
			return fmt.Errorf("they are %v, want %v", got, want)
		}
		return nil
	})
}
