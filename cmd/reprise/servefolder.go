package main

import (
	"os"
	"path/filepath"

	"github.com/reprise-mq/reprise/broker/bootstrap"
)

// hasIdentity reports whether a data folder belongs to a cluster.
func hasIdentity(data string) bool {
	_, err := os.Stat(filepath.Join(data, bootstrap.IdentityFile))
	return err == nil
}

// notesFolder returns server.Config.Notes: a folder for state, as the XDG Base Directory Specification has it.
func notesFolder() string {
	state := os.Getenv("XDG_STATE_HOME")
	if state == os.DevNull {
		return ""
	}
	if !filepath.IsAbs(state) {
		home, _ := os.UserHomeDir()
		// Without a home the path leads to the root, where only a privileged node can keep its note.
		state = filepath.Join(string(filepath.Separator), home, ".local", "state")
	}
	return filepath.Join(state, "reprise")
}
