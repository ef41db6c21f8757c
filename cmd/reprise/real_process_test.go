//go:build linux

package main_test

import (
	"os"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// The tests named TestReal run the command as users do, as processes of its binary. Those that take
// long are in cmd/e2e.

var reprise = processtest.Reprise

func TestMain(m *testing.M) { os.Exit(processtest.Main(m)) }
