package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/cmd/cli"
)

// kept is a small plan that passes.
var kept = filepath.Join("..", "..", "histories", "kept", "only-replica-moves.plan.json")

func TestTraceInWords(t *testing.T) {
	code, all, stderr := call("trace", kept, "--states")
	if code != 0 || !strings.Contains(all, "n1 starts") || !strings.Contains(all, "The replicas then:") {
		t.Fatalf("exit %d, %s\n%.2000s", code, stderr, all)
	}
	_, some, _ := call("trace", kept, "--partition", "meta", "--host", "n1", "--until", "0")
	if n := strings.Count(some, "\n"); n == 0 || n >= strings.Count(all, "\n") {
		t.Errorf("%d lines about meta on n1 until the cluster is ready", n)
	}
	for line := range strings.Lines(some) {
		if !strings.Contains(line, "n1") || !strings.Contains(line, "meta") {
			t.Errorf("not asked for: %s", line)
		}
	}
	if _, _, stderr := call("trace", kept, "--partition", "log/99"); !strings.Contains(stderr, "no event of this run matches") {
		t.Errorf("a partition that the run does not have: %q", stderr)
	}
	if code, _, stderr := call("trace", kept, "--from", "2", "--until", "1"); code != cli.Usage || !strings.Contains(stderr, "--until") {
		t.Errorf("exit %d, %s", code, stderr)
	}
}

// With --partition, trace also shows when a member of a consumer group begins to read this
// partition.
func TestTraceOfMembers(t *testing.T) {
	members := filepath.Join(t.TempDir(), "plan.yaml")
	if err := os.WriteFile(members, []byte("{workload: {kind: group, partitions: 2}, length: 5s}"), 0o600); err != nil {
		t.Fatal(err)
	}
	code, stdout, stderr := call("trace", members, "--partition", "log/1")
	if code != 0 || !strings.Contains(stdout, "begins to read log/1 at offset") {
		t.Errorf("exit %d, %s\n%.2000s", code, stderr, stdout)
	}
}

// If two builds behave alike, 'diff --build' says so. Otherwise it shows the first event that
// differs.
func TestDiffOfBuilds(t *testing.T) {
	if code, stdout, stderr := call("diff", kept, "--build", self(t)); code != 0 || !strings.Contains(stdout, "the same: ") {
		t.Errorf("exit %d, %s%s", code, stdout, stderr)
	}
	// A script stands in for a build that behaves differently: it runs the plan with a higher
	// latency.
	other := filepath.Join(t.TempDir(), "other")
	plan := strings.Replace(read(t, kept), `"latency": 333000`, `"latency": 444000`, 1)
	if err := os.WriteFile(other+".json", []byte(plan), 0o600); err != nil {
		t.Fatal(err)
	}
	script := "#!/bin/sh\n[ \"$1\" = run ] || exit 2\nexec " + self(t) + " run --plan " + other + ".json \"$4\" \"$5\" \"$6\"\n"
	if err := os.WriteFile(other, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	code, stdout, stderr := call("diff", kept, "--build", other)
	for _, want := range []string{"is the first that differs", "this build\n", other + "\n"} {
		if code != cli.Failed || !strings.Contains(stdout, want) {
			t.Errorf("exit %d, want %q: %s%s", code, want, stdout, stderr)
		}
	}
	if code, _, stderr := call("diff", kept, "--build", "no-such-commit"); code != cli.Failed || !strings.Contains(stderr, "no commit of the repository") {
		t.Errorf("exit %d, %s", code, stderr)
	}
}

// An interrupted build leaves no worktree in the user's repository.
func TestInterruptedBuild(t *testing.T) {
	t.Chdir(t.TempDir())
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	b := builds{ctx: ctx, folder: t.TempDir()}
	git := func(args ...string) string {
		text, err := (&builds{ctx: t.Context()}).run("", "git", args...)
		if err != nil {
			t.Fatalf("git %v: %v\n%s", args, err, text)
		}
		return text
	}
	git("init")
	git("-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "--allow-empty", "-m", "empty")
	tools := t.TempDir()
	if err := os.WriteFile(filepath.Join(tools, "go"), []byte("#!/bin/sh\n: > ../building\nexec sleep 60\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", tools+string(filepath.ListSeparator)+os.Getenv("PATH"))
	go func() {
		defer cancel()
		for ctx.Err() == nil {
			if _, err := os.Stat(filepath.Join(b.folder, "building")); err == nil {
				return
			}
			time.Sleep(time.Millisecond)
		}
	}()
	if _, err := b.find("HEAD"); err == nil || !strings.Contains(err.Error(), "build HEAD") {
		t.Errorf("the interrupted build ends with %v", err)
	}
	if list := git("worktree", "list"); strings.Count(list, "\n") != 1 {
		t.Errorf("worktrees are left:\n%s", list)
	}
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
