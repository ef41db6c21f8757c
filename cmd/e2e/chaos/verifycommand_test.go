//go:build linux

package chaos

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// reprise-sim verify exits with 0 only if all has happened, and leaves neither topics nor faults behind.
func TestVerifyCommand(t *testing.T) {
	c := processtest.NewCluster(t, 1, processtest.PasswordSetup(t))
	path := func(name string) string { return filepath.Join(c.Folder, name) }
	anonymous := []string{"verify", "--bootstrap", c.Bootstrap(), "--for", "2s", "--workloads", "log", "--out", c.Folder, "--json", "--junit", path("junit")}
	with := func(flags ...string) []string { return slices.Concat(anonymous, c.Setup.Command, flags) }
	faults := func(name, pause, commands string) string {
		text := "{no-wait: true, pause: " + pause + ", faults: [{name: f, for: 1m, " + commands + "}]}"
		if err := os.WriteFile(path(name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return "--faults=" + path(name)
	}
	for says, args := range map[string][]string{
		`"verdict":"pass"`:      with("--sasl-mechanism", "scram-sha-512"),
		"logins (--user)":       anonymous,
		"Check --user":          with("--user", "nobody"),
		"uses TLS":              with("--tls"),
		"no fault struck":       with(faults("late", "1m", "do: exit 0, undo: exit 0")),
		"could not be injected": with(faults("do", "100ms", `do: 'printf "\033[2J"; exit 1', undo: exit 0`)),
		"is not undone":         with(faults("undo", "100ms", "do: exit 0, undo: exit 1")),
	} {
		got, passes := processtest.Simulator.Run(t, "", args...), strings.Contains(says, "pass")
		junit, _ := os.ReadFile(path("junit"))
		if text := got.Output + got.Errors; !strings.Contains(text, says) || strings.Contains(text, "\033") ||
			(got.Code == 0) != passes || strings.Contains(string(junit), `failures="0" errors="0"`) != passes {
			t.Errorf("want %s, got %+v\n%s", says, got, junit)
		}
	}

	slow := faults("slow", "100ms", "do: touch struck, undo: sleep 2; rm struck")
	p := processtest.Simulator.Start(t, path("log"), with(slow, "--for", "1h")...)
	struck := func() error { _, err := os.Stat(path("struck")); return err }
	c.Await("the fault", struck)
	p.Signal(syscall.SIGTERM)
	time.Sleep(500 * time.Millisecond) // signals in quick succession count as one
	if code := p.End(syscall.SIGINT); code != 1 || struck() == nil || !strings.Contains(p.Printed(), "the load was interrupted") {
		t.Errorf("after two signals: exit %d, fault undone: %v\n%s", code, struck() != nil, p.Printed())
	}
	if topics := c.Command("topic", "list"); strings.Contains(topics, "reprise-verify") {
		t.Errorf("topics are left:\n%s", topics)
	}
}

// If this run passed, the power failures of --local would test nothing.
func TestVerifyFindsLyingDisks(t *testing.T) {
	folder := t.TempDir()
	got := processtest.Simulator.Run(t, "", "verify", "--local", "3", "--reprise", processtest.Reprise.Path(t),
		"--lying-disks", "--for", "10s", "--workloads", "log", "--seeds", "1..3", "--out", folder)
	if strings.Contains(got.Output+got.Errors, "impossible here") {
		t.Skip(got.Output, got.Errors)
	}
	if got.Code != 1 || !strings.Contains(got.Output, "Records lost to power-all") {
		t.Errorf("exit %d, want 1 and lost records:\n%s%s", got.Code, got.Output, got.Errors)
	}
	if saved, _ := filepath.Glob(filepath.Join(folder, "seed-*", "nodes-*", "node-?", "identity")); len(saved) < 3 {
		t.Errorf("--out has the data of %d nodes, want 3", len(saved))
	}
}
