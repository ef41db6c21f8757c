package clients

import (
	"os"
	"strings"
	"testing"
)

// The same late requests tear transactions on Kafka 3.8.0, and do no harm to a Kafka with transaction.version 2.
func TestVerifyFindsKafka17754(t *testing.T) {
	verify := func(t *testing.T, brokers []string, flags ...string) (code int, report string) {
		args := []string{"verify", "--bootstrap", strings.Join(brokers, ","), "--for", "30s", "--rate", "200", "--timeout", "2m"}
		args = append(args, "--workloads", "groups,transactions", "--promise", "unique,fenced,atomic", "--out", t.ArtifactDir())
		out := simulate(t, append(args, flags...))
		return out.Code, out.Output + out.Errors
	}
	t.Run("3.8.0", func(t *testing.T) {
		classpath, err := os.ReadFile(installed(t, "kafka-3.8-classpath"))
		check(t, err)
		brokers := java{string(classpath)}.startKafka(t)
		if code, report := verify(t, brokers); code != 0 {
			t.Errorf("without late requests, exit code %d:\n%s", code, report)
		}
		if code, report := verify(t, brokers, "--risk-hanging"); code != 1 || !strings.Contains(report, "KAFKA-17754") {
			t.Errorf("with late requests, exit code %d:\n%s", code, report)
		}
	})
	t.Run("current", func(t *testing.T) {
		if code, report := verify(t, newJava(t).startKafka(t), "--risk-hanging"); code != 0 {
			t.Errorf("exit code %d:\n%s", code, report)
		}
	})
}
