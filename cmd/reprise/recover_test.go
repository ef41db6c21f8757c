package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/embed"
)

func TestRecoverWithSurveys(t *testing.T) {
	cluster := embed.Run(t, embed.Config{Nodes: 2, Topics: map[string]int32{"orders": 1}})
	folders, _ := filepath.Glob(filepath.Join(cluster.Data(), "*"))
	a, b := "--data="+folders[0], "--data="+folders[1]
	t.Chdir(t.TempDir())
	want := func(code int, text string, args ...string) string {
		t.Helper()
		got := call(t.Context(), strings.NewReader("yes\n"), append([]string{"recover"}, args...)...)
		if got.code != code || !strings.Contains(got.stdout+got.says, text) {
			t.Fatalf("recover %q: %+v, want %d and %q", args, got, code, text)
		}
		return got.stdout
	}
	// Once a record is acknowledged, both nodes have the partition's log on disk.
	if got := call(t.Context(), nil, "produce", "--bootstrap", cluster.Node(1).Address(), "--topic=orders", "x"); got.code != 0 {
		t.Fatalf("produce: %+v", got)
	}
	want(1, "stop its node", a, "--yes")
	cluster.Node(1).Kill()
	want(1, "node 2 answers", a, "--yes")
	want(0, "NOT LOST: node 2", a, "--dry-run")
	cluster.Node(2).Kill()
	want(2, "needs --data")
	want(2, "one folder", a, b, "--write-survey=a")
	want(1, "not the data folder", "--data=missing")
	if _, err := os.Stat("missing"); err == nil {
		t.Error("the missing folder was created")
	}
	want(1, "not a survey", a, "--surveys="+filepath.Join(folders[0], bootstrap.IdentityFile))
	want(0, "No recovery is needed", a, b, "--yes")
	want(0, "No recovery is needed", a, b, "--journal=none", "--journal=none")
	want(2, "do not pair up", a, b, "--journal=none")
	want(1, "--yes", a)
	want(0, "Only the end of each log", a, "--dry-run", "--verify=false")
	want(0, "reading every segment", a, "--dry-run")
	want(0, `"survives":true,"kept":{"start":0,"end":1},"may_lack_end":true`, a, "--dry-run", "--json")
	want(0, "Dry run", a, "--dry-run", "--yes", "--verify")
	want(0, "reading every segment", a, b, "--force", "--dry-run")
	want(0, "reading every segment", a, "--write-survey=verified")
	want(2, "no effect", a, "--surveys=verified", "--verify")
	if err := os.RemoveAll(filepath.Join(folders[0], "journal")); err != nil {
		t.Fatal(err)
	}
	want(1, "what is intact with --force", a, "--yes")
	want(1, "has changed", a, "--surveys=verified", "--yes", "--force")
	want(0, "Wrote", a, "--write-survey=a")
	want(1, "exists", b, "--write-survey=a")
	if err := os.Remove(filepath.Join(folders[1], bootstrap.IdentityFile)); err != nil {
		t.Fatal(err)
	}
	want(1, "identity is damaged or missing", b, "--yes")
	saveText(t, "b", want(0, "{", b, "--write-survey=-"))
	want(0, "Wrote", b, "--write-survey=b-again")
	want(1, "its own survey", a, "--surveys=b", "--yes")
	first := want(0, "Recovered as", a, "--surveys=a,b", "--force", "--yes")
	want(0, first, b, "--surveys=b,a", "--force", "--yes")
	want(0, "Already recovered", a, b)
}
