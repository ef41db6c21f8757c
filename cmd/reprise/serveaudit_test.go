package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/cli"
)

func TestAuditFileFollowsRotation(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "log")
	name := filepath.Join(folder, "audit.json")
	file := &rotatedFile{name: name}
	defer file.close()
	for _, step := range []struct {
		line   string
		rotate func() error
		want   string
	}{
		{"first\n", func() error { return os.Mkdir(folder, 0o700) }, "first\n"},
		{"second\n", func() error { return nil }, "first\nsecond\n"},
		{"renamed\n", func() error { return os.Rename(name, name+".1") }, "renamed\n"},
		{"truncated\n", func() error { return os.Truncate(name, 0) }, "truncated\n"},
		{"deleted\n", func() error { return os.Remove(name) }, "deleted\n"},
	} {
		if err := step.rotate(); err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(file, step.line); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(name); string(got) != step.want {
			t.Errorf("the file has %q, want %q: %v", got, step.want, err)
		}
	}

	if err := os.RemoveAll(folder); err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(file, "lost\n"); err == nil {
		t.Error("a line for a deleted folder counts as written")
	}
}

func TestBadAuditLogs(t *testing.T) {
	folder := t.TempDir()
	for _, test := range []struct {
		value string
		code  int
		says  string
	}{
		{"none", cli.Usage, "write log, off, or the path of a file"},
		{folder, cli.Usage, "is a folder"},
		{filepath.Join(folder, "missing", "audit.json"), cli.Failed, "create the folder first"},
	} {
		c := call(t.Context(), nil, "serve", "--data", filepath.Join(folder, "data"), "--listen", "127.0.0.1:0", "--init", "--audit-log", test.value)
		if c.code != test.code || !strings.Contains(c.says, test.says) {
			t.Errorf("--audit-log %s: exit code %d with %s", test.value, c.code, c.says)
		}
	}
}
