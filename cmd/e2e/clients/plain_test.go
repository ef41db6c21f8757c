package clients

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

func TestJavaLogsInByPlainWithoutTLS(t *testing.T) {
	t.Parallel()
	j, s := newJava(t), processtest.PasswordSetup(t)
	s.Every = append(s.Every, "--sasl-plain-without-tls")
	c := newCluster(t, s)
	login := properties(c, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", fmt.Sprintf(
		"sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=%q password=%q;", s.User, s.Password))
	out := processtest.Must(t, j.tool("TopicCommand", c.Bootstrap(), "--command-config", login, "--create", "--topic", "t"), "")
	if !strings.Contains(out, "Created topic t") {
		t.Errorf("kafka-topics printed\n%s", out)
	}
}
