package main

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/backup"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

func TestIncompleteBackupPrintsItsJSONAndFails(t *testing.T) {
	var out strings.Builder
	cmd, flags := newBackup(), backupFlags{asJSON: true}
	cmd.SetOut(&out)
	lacks := []backupdir.Shortfall{{Topic: "t", Reason: "it is down"}}
	if err := flags.report(cmd, backup.Result{Manifest: &backupdir.Manifest{Incomplete: lacks}}, ""); err == nil || !strings.Contains(err.Error(), "it is down") {
		t.Errorf("the error is %v", err)
	}
	var got backupView
	if err := json.Unmarshal([]byte(out.String()), &got); err != nil || got.Complete || !slices.Equal(got.Incomplete, lacks) {
		t.Errorf("the output is %s: %v", &out, err)
	}
}
