//go:build linux

package main_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// A node with the only replica of a partition cannot start. Its advice names the partition, and the
// steps of 'reprise recover --help' bring the records back into the running cluster.
func TestRealRescueOfASoleReplica(t *testing.T) {
	t.Parallel()
	c := processtest.NewCluster(t, 3, processtest.Setup{})
	c.Command("topic", "create", "logs", "--partitions", "3", "--replicas", "1")
	c.Command("topic", "create", "orders", "--partitions", "1", "--replicas", "3")
	victim := c.Nodes[2]
	var status clusterView
	readStatus(c, &status)
	var sole string
	for _, p := range status.Partitions {
		number := fmt.Sprint(p.Partition)
		if p.Topic == "logs" && p.Replicas[0].Node == victim.ID {
			sole = number
		}
		c.Command("produce", "--topic", p.Topic, "--partition", number, "first")
	}
	c.Command("consume", "--topic", "logs", "--group", "readers", "--from", "earliest", "--max", "3")
	for _, value := range []string{"needle", "last"} {
		c.Command("produce", "--topic", "logs", "--partition", sole, value)
	}
	processtest.Await(t, "replicas that have caught up", func() error {
		if out := c.Attempt("cluster", "status", "--exit-code"); out.Code != 0 {
			return fmt.Errorf("%+v", out)
		}
		return nil
	})
	victim.Process.Terminate()

	wantAdvice := func(folder, cause, advice string) {
		t.Helper()
		out := reprise.Run(t, "", "serve", "--data", folder, "--listen", victim.Address)
		lines := strings.Split(strings.TrimSpace(out.Errors), "\n")
		last := lines[len(lines)-1]
		if out.Code != 1 || !strings.Contains(last, cause) || !strings.Contains(last, advice) || !strings.Contains(last, "reprise recover --help") {
			t.Fatalf("exit code %d, want %q and %q in the last line of:\n%s", out.Code, cause, advice, out.Errors)
		}
	}
	named := "the only replica of logs/" + sole + ";"
	wantAdvice(copyWithout(t, victim.Data, "identity"), "identity is missing", named)
	wantAdvice(copyWithout(t, victim.Data, "journal", "groups/0"), "journal is damaged", "reprise cluster recover --dry-run")
	damageJournal(t, victim.Data, "needle")
	wantAdvice(victim.Data, "journal is damaged", named)

	// The machine is reused first, as the runbook has it.
	rescue := filepath.Join(c.Folder, "rescue")
	if err := os.Rename(victim.Data, rescue); err != nil {
		t.Fatal(err)
	}
	c.Serve(victim, "--join", c.Nodes[0].Address, "--empty-folder", "replace")
	processtest.Await(t, "a plan that names the partition", func() error {
		plan := c.Attempt("cluster", "recover", "--dry-run")
		if !strings.Contains(plan.Output, "logs/"+sole) || !strings.Contains(plan.Output, "reprise recover --help") {
			return fmt.Errorf("%+v", plan)
		}
		return nil
	})

	address := processtest.FreeAddress(t)
	saved := filepath.Join(c.Folder, "saved")
	processtest.Must(t, reprise.Command(t, "recover", "--data", rescue, "--force", "--yes"), "")
	reprise.Start(t, rescue+".log", "serve", "--data", rescue, "--listen", address)
	processtest.Must(t, reprise.Command(t, "backup", saved, "--topic", "logs", "--bootstrap", address), "")
	c.Command("cluster", "recover", "--topic", "logs", "--allow-empty", "--yes")
	c.Command("restore", saved, "--topic", "logs")

	if got := c.Command("consume", "--topic", "logs", "--partition", sole, "--from", "earliest", "--until-end"); got != "first\nneedle\nlast\n" {
		t.Errorf("the partition has %q", got)
	}
	if got := c.Command("consume", "--topic", "logs", "--group", "readers", "--from", "earliest", "--max", "2"); got != "needle\nlast\n" {
		t.Errorf("the group goes on with %q", got)
	}
	if got := c.Command("consume", "--topic", "logs", "--from", "earliest", "--until-end"); strings.Count(got, "first") != 3 {
		t.Errorf("the topic has %q", got)
	}
	c.Command("produce", "--topic", "logs", "--partition", sole, "later")
}

// copyWithout returns a copy of a data folder that lacks some files or folders.
func copyWithout(t *testing.T, folder string, names ...string) string {
	t.Helper()
	copied := filepath.Join(t.TempDir(), "data")
	if err := os.CopyFS(copied, os.DirFS(folder)); err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if err := os.RemoveAll(filepath.Join(copied, name)); err != nil {
			t.Fatal(err)
		}
	}
	return copied
}

// damageJournal flips a bit of a record's value in the journal of a stopped node.
func damageJournal(t *testing.T, folder, value string) {
	t.Helper()
	names, _ := filepath.Glob(filepath.Join(folder, "journal", "*"))
	for _, name := range names {
		data, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		at := bytes.Index(data, []byte(value))
		if at < 0 {
			continue
		}
		data[at] ^= 1
		if err := os.WriteFile(name, data, 0o600); err != nil {
			t.Fatal(err)
		}
		return
	}
	t.Fatalf("the journal does not have %q", value)
}
