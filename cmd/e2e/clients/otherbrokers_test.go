package clients

import (
	"bufio"
	"encoding/json"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// verdictOnOther is what these tests read of the JSON of reprise-sim verify.
type verdictOnOther struct {
	Verdict  string
	Promises []struct{ Name, State string }
	LeftOut  []string `json:"left_out"`
}

func verifyOther(t *testing.T, bootstrap string, flags ...string) (v verdictOnOther) {
	t.Helper()
	common := []string{"verify", "--bootstrap", bootstrap, "--rate", "100", "--out", t.TempDir(), "--json"}
	got := processtest.Simulator.Run(t, "", append(common, flags...)...)
	t.Log(got.Output, got.Errors)
	check(t, json.NewDecoder(strings.NewReader(got.Output)).Decode(&v))
	return v
}

func (v verdictOnOther) expect(t *testing.T, state string, promises ...string) {
	t.Helper()
	for _, name := range promises {
		if !slices.Contains(v.Promises, struct{ Name, State string }{name, state}) {
			t.Errorf("the promise %s is not %s", name, state)
		}
	}
}

func (v verdictOnOther) expectLeftOut(t *testing.T, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(strings.Join(v.LeftOut, "\n"), text) {
			t.Errorf("nothing that is left out says %q", text)
		}
	}
}

func TestVerifyJudgesKfake(t *testing.T) {
	t.Parallel()
	cluster, err := kfake.NewCluster(kfake.NumBrokers(3))
	check(t, err)
	defer cluster.Close()
	v := verifyOther(t, strings.Join(cluster.ListenAddrs(), ","), "--for", "8s")
	v.expect(t, "kept", "intact", "durable", "unique", "ordered")
}

// The mock cluster checks no sequences outside transactions, so it stores a repeated batch twice.
func TestVerifyJudgesMockClusterOfKcat(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("kcat"); err != nil {
		t.Skip(err)
	}
	bootstrap := startMock(t, exec.Command("kcat", "-P", "-b", "127.0.0.1:1", "-t", "idle", "-X", "test.mock.num.brokers=3"))
	v := verifyOther(t, bootstrap, "--for", "3s", "--workloads", "log")
	v.expect(t, "kept", "intact", "durable")
	v.expect(t, "broken", "unique")
	v.expectLeftOut(t, "ApiVersions", "CreateTopics", "DescribeConfigs")
}

// The mock cluster also shows aborted records to committed readers.
func TestVerifyJudgesCurrentMockCluster(t *testing.T) {
	t.Parallel()
	const program = `import sys, confluent_kafka
p = confluent_kafka.Producer({"test.mock.num.brokers": 3})
sys.stdin.read()`
	python := exec.Command("python3", "-c", program)
	python.Env = append(os.Environ(), "PYTHONPATH="+installed(t, "python"))
	v := verifyOther(t, startMock(t, python), "--for", "20s", "--recovery-time", "30s")
	v.expect(t, "broken", "unique", "atomic")
	v.expectLeftOut(t, "ApiVersions", "CreateTopics", "JoinGroup")
}

// startMock starts a client of librdkafka that hosts a mock cluster until its input ends, and returns the addresses.
func startMock(t *testing.T, client *exec.Cmd) string {
	t.Helper()
	_, err := client.StdinPipe()
	check(t, err)
	log, err := client.StderrPipe()
	check(t, err, client.Start())
	t.Cleanup(func() {
		_ = client.Process.Kill() // it may have crashed
		_ = client.Wait()
	})
	addresses := regexp.MustCompile(`replaced with (\S+)`)
	for lines := bufio.NewScanner(log); lines.Scan(); {
		if found := addresses.FindStringSubmatch(lines.Text()); found != nil {
			return found[1]
		}
	}
	t.Fatal("the client has named no mock cluster")
	return ""
}
