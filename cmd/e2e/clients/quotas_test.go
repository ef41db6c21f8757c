package clients

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// kafka-configs.sh and our own command see each other's quotas.
func TestJavaQuotas(t *testing.T) {
	t.Parallel()
	j, c := newJava(t), newCluster(t, processtest.Setup{})
	configs := func(args string) string {
		cmd := j.tool("ConfigCommand", c.Bootstrap(), strings.Fields(args)...)
		cmd.Args[slices.Index(cmd.Args, "org.apache.kafka.tools.ConfigCommand")] = "kafka.admin.ConfigCommand"
		return processtest.Must(t, cmd, "")
	}
	own := func(args string) string {
		return processtest.Must(t, c.CommandOf(processtest.Reprise, strings.Fields(args)...), "")
	}
	configs("--alter --user alice --client-defaults --add-config producer_byte_rate=1000")
	own("quota set --for-user alice --default-client-id --consumer-byte-rate 2000")
	if out := own("quota list"); !strings.Contains(strings.Join(strings.Fields(out), " "), `"alice" default 1000 2000`) {
		t.Errorf("quota list printed\n%s", out)
	}
	if out := configs("--describe --entity-type users --entity-type clients"); !strings.Contains(out, "consumer_byte_rate=2000") {
		t.Errorf("kafka-configs printed\n%s", out)
	}
}
