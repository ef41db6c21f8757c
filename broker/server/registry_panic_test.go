package server

import (
	"log/slog"
	"strings"
	"testing"
)

func TestRegistrySurvivesAPanicOfAParser(t *testing.T) {
	var log strings.Builder
	r := &schemaRegistry{log: slog.New(slog.NewTextHandler(&log, nil))}
	err := r.contain(func() { panic("a bug") })
	if err == nil || !strings.Contains(log.String(), "a bug") {
		t.Errorf("got %v, and the log %q", err, log.String())
	}
}
