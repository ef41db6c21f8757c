//go:build linux

package main_test

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// The file of --audit-log has lines of JSON, in which a client's text controls nothing.
func TestRealAuditFile(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "audit.json")
	c := processtest.NewCluster(t, 1, processtest.Setup{Every: []string{"--audit-log", file}})
	const name = "a\u009b\u202e\x1b\nb"
	c.Command("group", "config", name, "--set", "share.auto.offset.reset=earliest")

	c.Await("the line", func() error {
		text, err := os.ReadFile(file)
		if strings.ContainsAny(string(text), "\u009b\u202e\x1b") {
			t.Fatalf("the file has %+q", text)
		}
		for line := range strings.Lines(string(text)) {
			var got struct{ Principal, Resource, Outcome string }
			if json.Unmarshal([]byte(line), &got) == nil && got.Principal == "User:ANONYMOUS" && got.Resource == "group:"+name && got.Outcome == "ok" {
				return nil
			}
		}
		return errors.Join(err, errors.New(string(text)))
	})
}
