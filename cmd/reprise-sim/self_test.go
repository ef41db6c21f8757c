package main

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/cli"
)

// TestMain makes the test binary act as reprise-sim if its first argument is a subcommand. So tests
// can start the command without building it.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-") {
		os.Exit(cli.Run(context.Background(), newRoot(), os.Args[1:]))
	}
	os.Exit(m.Run())
}

// self is the path of the command.
func self(t *testing.T) string {
	t.Helper()
	name, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return name
}
