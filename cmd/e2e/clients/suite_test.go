package clients

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// kgoTests are the tests of franz-go's package kgo that talk to a broker, and can share a cluster.
// Left out are TestOAuthAuth, whose token is unsigned, and TestIssueProduceBrokerTooOldFailsRecords,
// which skips itself on a broker that advertises Produce v0, as Kafka does.
var kgoTests = strings.Fields(`
	TestAddRemovePartitions TestClient_Produce TestClient_ProduceLargeMessages
	TestConsumeMaxDecompressBatchBytes TestConsumeRegex TestConsumeTopicRetrieval TestConsumeTopicRetrieval_Many
	TestDirectPartitionPurge TestGroupETL TestGroupSimple TestHookPollStart TestIssue325 TestIssue337 TestIssue434
	TestIssue523 TestIssue648 TestIssue769 TestIssue810 TestIssue831 TestIssue865 TestIssue1034
	TestIssueFetchLargerThanBrokerMaxReadBytes TestIssueProduceSyncManualPartitionNegativeDoesNotPanic
	TestPauseIssue489 TestPauseIssueOct2023 TestPing TestPooling TestSCRAMAuth TestSCRAMAuthBadCredentials
	TestUnknownGroupOffsetFetchPinned`)

// kgoSkip matches a skipped test, and an ETL test's note that it has left out its checks.
var kgoSkip = regexp.MustCompile(`--- SKIP.*|.*skipping validation`)

// franz-go's own tests pass, and none of them skips. KGO_TEST_RECORDS makes them shorter.
func TestFranzGoSuite(t *testing.T) { runKgoTests(t, kgoTests...) }

// So does its test of patterns. It stops reading once any two topics have delivered, and also subscribes to
// __consumer_offsets. So it needs a cluster in which no other test commits.
func TestFranzGoSuiteOfPatterns(t *testing.T) { runKgoTests(t, "Test848RegexBrokerResolves") }

// So does its chain of transactional steps, in six kinds of groups.
func TestFranzGoSuiteOfTransactions(t *testing.T) { runKgoTests(t, "TestTxnEtl") }

// So do its tests of share groups. They run apart, because their chain of steps has a deadline.
func TestFranzGoSuiteOfShares(t *testing.T) {
	runKgoTests(t, "TestConsumeRegexShareSkipsInternal", "TestShareGroup", "TestShareGroupAckOnClose", "TestShareGroupETL", "TestShareGroupOffsetsAdmin")
}

func runKgoTests(t *testing.T, names ...string) {
	onlyByMakeClients(t)
	binary := filepath.Join(t.TempDir(), "kgo.test")
	processtest.Must(t, exec.Command("go", "test", "-c", "-vet=off", "-o", binary, "github.com/twmb/franz-go/pkg/kgo"), "")
	open, guarded := newCluster(t, processtest.Setup{}), newCluster(t, processtest.PasswordSetup(t))

	suite := exec.Command(binary, "-test.v", "-test.timeout=20m", "-test.run=^("+strings.Join(names, "|")+")$")
	suite.Env = append(os.Environ(), "KGO_LOG_LEVEL=none", "KGO_SEEDS="+open.Bootstrap(),
		"KGO_TEST_SCRAM_SEEDS="+guarded.Bootstrap(), "KGO_TEST_SCRAM="+guarded.Setup.User+":"+guarded.Setup.Password)
	out, err := suite.CombinedOutput()
	t.Logf("%s", out)
	check(t, err)
	for _, name := range names {
		if !strings.Contains(string(out), "--- PASS: "+name+" (") {
			t.Errorf("%s did not run", name)
		}
	}
	for _, line := range kgoSkip.FindAllString(string(out), -1) {
		t.Error(line)
	}
}
