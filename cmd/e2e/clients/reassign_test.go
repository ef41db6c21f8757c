package clients

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// expectTool runs one of Kafka's tools, and returns the part of its output that a pattern must match.
// Each run of white space counts as one space.
func (j java) expectTool(c *processtest.Cluster, class, pattern string, args ...string) string {
	c.T.Helper()
	out := processtest.Must(c.T, j.command("tools."+class, append([]string{"--bootstrap-server", c.Bootstrap()}, args...)...), "")
	match := regexp.MustCompile(pattern).FindString(strings.Join(strings.Fields(out), " "))
	if match == "" {
		c.T.Fatalf("%s %q printed\n%swant %q", class, args, out, pattern)
	}
	return match
}

// A topic of two replicas and a spare is moved under a throttle, which is cancelled, repeated and rolled back.
func TestJavaReassignsPartitions(t *testing.T) {
	t.Parallel()
	j, c := newJava(t), newCluster(t, processtest.Setup{})
	j.expectTool(c, "TopicCommand", "Created", "--create", "--topic", "t", "--replica-assignment", "1:2")
	processtest.Must(t, c.CommandOf(processtest.Reprise, "produce", "--topic", "t"), strings.Repeat(strings.Repeat("x", 999)+"\n", 3000))
	c.Join()
	file := filepath.Join(t.TempDir(), "plan.json")
	reassign := func(plan, flags, pattern string) string {
		t.Helper()
		check(t, os.WriteFile(file, []byte(plan), 0o600))
		return j.expectTool(c, "reassign.ReassignPartitionsCommand", pattern, append(strings.Fields(flags), "--reassignment-json-file", file)...)
	}
	const cleared = "Clearing broker-level throttles .* Clearing topic-level throttles on topic t"
	verify := func(plan string) {
		t.Helper()
		processtest.Await(t, "the end of the move", func() error {
			if out := reassign(plan, "--verify", ".+"); !regexp.MustCompile("t-0 is completed.*" + cleared).MatchString(out) {
				return errors.New(out)
			}
			return nil
		})
	}
	const plan = `{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[1,4]}]}`
	rollback := reassign(plan, "--execute --throttle 1", `\{\S*"replicas":\[1,2\],"log_dirs":\S*`)
	reassign(plan, "--verify", "still in progress")
	reassign(plan, "--cancel", "Successfully cancelled .*"+cleared)
	verify(rollback)
	reassign(plan, "--execute --throttle 1", "Successfully started")
	reassign(plan, "--execute --additional --throttle 50000000", "50000000 B/s")
	verify(plan)
	reassign(rollback, "--execute --throttle 50000000 --replica-alter-log-dirs-throttle 1000", "Successfully started moving log directory")
	verify(rollback)
	if out := c.Command("topic", "describe", "t"); !strings.Contains(out, "1*,2,3") || strings.Contains(out, "throttled") {
		t.Errorf("after the rollback, the topic is\n%s", out)
	}
}

func TestJavaDescribesTheQuorum(t *testing.T) {
	t.Parallel()
	j, c := newJava(t), newCluster(t, processtest.Setup{})
	j.expectTool(c, "MetadataQuorumCommand", `LeaderId: [123] LeaderEpoch: [1-9]\d* HighWatermark: [1-9].* CurrentVoters: .*CONTROLLER://`, "describe", "--status")
	j.expectTool(c, "MetadataQuorumCommand", `[1-9]\d* 0 \d{13} \d{13} Leader .* Follower .* Follower`, "describe", "--replication")
}
