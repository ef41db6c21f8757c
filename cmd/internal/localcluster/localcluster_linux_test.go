package localcluster

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestNodeThatEndsIsReportedWithItsLog(t *testing.T) {
	folder := t.TempDir()
	binary := filepath.Join(folder, "reprise")
	must(t, os.WriteFile(binary, []byte("#!/bin/sh\necho \"joins ${REPRISE_JOIN-nobody}\"; exit 3"), 0o700))
	t.Setenv("REPRISE_JOIN", "production")
	t.Setenv("PATH", folder) // which has no ip
	_, err := Start(t.Context(), Config{Nodes: 3, Folder: folder})
	if err == nil || !strings.Contains(err.Error(), "node 1 ended by itself (exit status 3)") || !strings.HasSuffix(err.Error(), "joins nobody") {
		t.Fatal(err)
	}
}

// The test runs itself again. That process gets a frozen child, and is killed.
func TestGuardEndsFrozenProcessesAfterKill(t *testing.T) {
	if os.Getenv("GUARDED") != "" {
		c, child := &Cluster{}, exec.Command("sh", "-c", "trap '' HUP; echo frozen; (sleep 0.1; kill -9 $PPID) & kill -STOP $$; sleep 30; echo survived")
		child.Stdout = os.Stdout
		must(t, c.startGuard())
		must(t, startInGroup(child, c.guard.Process.Pid))
		t.Fatal(child.Wait(), c.Close())
	}
	t.Setenv("GUARDED", "1")
	if out, err := exec.Command(os.Args[0], "-test.run", t.Name()).Output(); string(out) != "frozen\n" {
		t.Fatalf("%v: %s", err, out)
	}
}
