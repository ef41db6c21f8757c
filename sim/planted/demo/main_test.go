package main

import (
	"strings"
	"testing"
)

// The kill sheet shows that seeds find each bug that loses data by the clients' history alone.
func TestDefaultBugIsOnTheKillSheetAndNotInTheHelp(t *testing.T) {
	b, err := choose("")
	if err != nil || !b.Loses {
		t.Fatalf("the default bug is %v: %v", b, err)
	}
	if help := newCommand().UsageString(); strings.Contains(help, b.Name) {
		t.Errorf("the help names the bug:\n%s", help)
	}
}

func TestUnknownBug(t *testing.T) {
	if _, err := choose("nope"); err == nil || !strings.Contains(err.Error(), `"nope"`) {
		t.Errorf("got %v, want an error that names the bug", err)
	}
}
