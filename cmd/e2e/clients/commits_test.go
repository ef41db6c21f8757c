package clients

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// Kafka's own formatter reads a commit and a tombstone, after their coordinator was killed.
func TestJavaReadsCommits(t *testing.T) {
	t.Parallel()
	j, c := newJava(t), newCluster(t, processtest.Setup{})
	c.Command("topic", "create", "t")
	admin := newAdmin(c)
	offsets := kadm.OffsetsList{{Topic: "t", At: 42, LeaderEpoch: -1, Metadata: "note"}}.Offsets()
	check(t, admin.CommitAllOffsets(t.Context(), "kept", offsets), admin.CommitAllOffsets(t.Context(), "gone", offsets))
	c.Command("group", "delete", "gone")
	coordinator(c, "kept").Process.Kill()

	out := processtest.Must(t, j.tool("consumer.ConsoleConsumer", c.Bootstrap(), "--topic", "__consumer_offsets", "--from-beginning",
		"--max-messages", "2", "--formatter", "org.apache.kafka.tools.consumer.OffsetsMessageFormatter"), "")
	for _, want := range []string{
		`{"group":"kept","topic":"t","partition":0}},"value":{"version":3,"data":{"offset":42,"leaderEpoch":-1,"metadata":"note",`,
		`{"group":"gone","topic":"t","partition":0}},"value":null`,
	} {
		if !strings.Contains(out, want) {
			t.Errorf("the consumer printed\n%s\nwant %s", out, want)
		}
	}
}
