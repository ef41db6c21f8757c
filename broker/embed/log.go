package embed

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
)

// expectedMessages are warnings that mean nothing while all nodes start or end together. A node then looks for its
// peers at the last run's addresses, calls an election before it has applied its log, or outlives a peer by a moment.
var expectedMessages = []string{"a node cannot be reached", "raft warns"}

// calmLog is a log handler that drops the expectedMessages unless the cluster is running.
type calmLog struct {
	slog.Handler
	running *atomic.Bool
}

// Handle implements slog.Handler.
func (h calmLog) Handle(ctx context.Context, r slog.Record) error {
	if !h.running.Load() && slices.Contains(expectedMessages, r.Message) {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h calmLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	return calmLog{h.Handler.WithAttrs(attrs), h.running}
}

// WithGroup implements slog.Handler.
func (h calmLog) WithGroup(name string) slog.Handler {
	return calmLog{h.Handler.WithGroup(name), h.running}
}
