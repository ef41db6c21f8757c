package clients

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

func TestJavaLargeRecord(t *testing.T) {
	t.Parallel()
	j, c := newJava(t), newCluster(t, processtest.Setup{})
	run := func(class, args, input string) string {
		t.Helper()
		return processtest.Must(t, j.tool(class, c.Bootstrap(), strings.Fields(args)...), input)
	}
	line := strings.Repeat("x", 50<<20-200) + "\n"
	run("TopicCommand", "--create --topic t --partitions 1 --config max.message.bytes=52428800 --config segment.bytes=2147483647", "")
	run("ConsoleProducer", "--topic t --sync --max-memory-bytes 60000000 --request-timeout-ms 60000 --command-property max.request.size=60000000", line)
	if got := run("consumer.ConsoleConsumer", "--topic t --partition 0 --offset earliest --max-messages 1", ""); !strings.Contains(got, line) {
		t.Errorf("the consumer prints %d other bytes", len(got))
	}
}
