package main

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/server"
)

// Neither folder takes a file. The journal's own failed write may hold its disk's space, so waiting would not help there.
func TestNodeWaitsForRoomOnlyOnTheDataDisk(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	cfg := server.Config{Data: missing, Journal: missing, Log: slog.New(slog.DiscardHandler)}
	for file, want := range map[string]bool{"journal/04": true, "groups/1/1-1/1.seg": false} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
			defer cancel()
			full := fmt.Errorf("write %s: %w", file, env.ErrNoSpace)
			if restarts := awaitRoom(ctx, cfg, full, &pauses{}); restarts != want {
				t.Errorf("after %q, the node starts again: %t, want %t", full, restarts, want)
			}
		})
	}
}
