package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// The journal of an earlier release moves to another folder and back, by the commands of the operations guide.
// That release refuses the data folder meanwhile, and runs on it afterwards.
func TestJournalMoves(t *testing.T) { withEachEarlier(t, journalMoves, fourth) }

func journalMoves(t *testing.T, old *release) {
	guide, err := os.ReadFile(root + "/docs/guides/operations.md")
	if err != nil {
		t.Fatal(err)
	}
	moves := regexp.MustCompile(`(?m)(^    cp .*\n)*^    cp .*/mnt/fast.*\n`).FindAllString(string(guide), -1)
	if len(moves) != 2 {
		t.Fatalf("the guide has the moves %q, want two", moves)
	}

	c := processtest.NewCluster(t, 1, processtest.Setup{Program: old.reprise})
	node := c.Nodes[0]
	journal := t.TempDir()
	move := func(commands string) {
		// A sync of all file systems would wait for the other tests.
		shell := exec.Command("sh", "-ec", strings.NewReplacer("/mnt/fast", journal, "sync", "true").Replace(commands))
		shell.Dir = node.Data
		processtest.Must(t, shell, "")
	}
	var records string
	addRecord := func(value string) {
		t.Helper()
		c.Command("produce", "--topic", "orders", value)
		records += value + "\n"
		if got := c.Command("consume", "--topic", "orders", "--from", "earliest", "--until-end"); got != records {
			t.Fatalf("the topic has %q, want %q", got, records)
		}
		node.Process.Kill()
	}
	serve := func(r *release, flags ...string) {
		node.Program = r.reprise
		c.Serve(node, flags...)
	}
	held := "--max-level=" + fmt.Sprint(old.level)

	c.Command("topic", "create", "orders", "--partitions", "1")
	addRecord("before")
	move(moves[0])
	serve(today, held, "--journal", journal)
	addRecord("moved")

	serve(old, "--init")
	if code := node.Process.Wait(); code == 0 || !strings.Contains(node.Process.LastLines(1), "journal is damaged") {
		t.Fatalf("without the journal, the old release ends with exit code %d and says\n%s", code, node.Process.LastLines(5))
	}

	move(moves[1])
	serve(today, held)
	addRecord("back")
	serve(old)
	addRecord("rolled back")
}
