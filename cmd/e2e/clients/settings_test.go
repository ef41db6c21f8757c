package clients

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// kafka-configs.sh changes the defaults of an existing topic, and shows where each value comes from.
func TestJavaChangesSettings(t *testing.T) {
	t.Parallel()
	j, c := newJava(t), newCluster(t, processtest.Setup{})
	c.Command("topic", "create", "plain")
	const cluster = "--entity-type brokers --entity-default "
	for _, step := range [][2]string{
		{cluster + "--alter --add-config log.retention.hours=72,transaction.max.timeout.ms=7200000", "Completed updating default config"},
		{cluster + "--describe", "transaction.max.timeout.ms=7200000"},
		{"--topic plain --describe --all", "retention.ms=259200000 sensitive=false synonyms={DYNAMIC_DEFAULT_BROKER_CONFIG:log.retention.hours=72"},
		{cluster + "--alter --delete-config log.retention.hours", "Completed updating default config"},
		{"--broker 2 --describe --all", " log.retention.ms=-1 "},
	} {
		cmd := j.tool("ConfigCommand", c.Bootstrap(), strings.Fields(step[0])...)
		cmd.Args[slices.Index(cmd.Args, "org.apache.kafka.tools.ConfigCommand")] = "kafka.admin.ConfigCommand"
		if out := processtest.Must(t, cmd, ""); !strings.Contains(out, step[1]) {
			t.Errorf("%s printed\n%swant %q", step[0], out, step[1])
		}
	}
}
