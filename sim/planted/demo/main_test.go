package main

import (
	"strings"
	"testing"
)

// The kill sheet shows that seeds find each bug that loses data by the clients' history alone.
func TestDefaultBugIsOnTheKillSheetAndNotInTheHelp(t *testing.T) {
	b, err := choose("", "")
	if err != nil || !b.Loses {
		t.Fatalf("the default bug is %v: %v", b, err)
	}
	if help := newCommand().UsageString(); strings.Contains(help, b.Name) {
		t.Errorf("the help names the bug:\n%s", help)
	}
}

func TestUnknownNames(t *testing.T) {
	for _, c := range []struct{ bug, scenario string }{{bug: "nope"}, {scenario: "nope"}} {
		if _, err := choose(c.bug, c.scenario); err == nil || !strings.Contains(err.Error(), "nope") {
			t.Errorf("%+v: got %v, want an error with the name", c, err)
		}
	}
}
