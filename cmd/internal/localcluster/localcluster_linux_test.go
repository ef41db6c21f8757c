package localcluster

import (
	"os"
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
