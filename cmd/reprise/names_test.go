package main

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/server"
)

// A new node with both --init and --join retries the DNS lookup of its peers until all names
// resolve, so that nodes that start together form one cluster. A node that has data, or only one of
// the flags, looks up nothing.
func TestNamesAreAwaited(t *testing.T) {
	join := []env.Endpoint{"10.0.0.1:9001", "a.example.org:9001", "b.example.org:9001"}
	for _, c := range []struct {
		what    string
		init    bool
		join    []env.Endpoint
		belongs bool
		asked   []string
	}{
		{"a new node", true, join, false, []string{"a.example.org", "b.example.org", "a.example.org", "b.example.org"}},
		{"one that only joins", false, join, false, nil},
		{"one that founds", true, nil, false, nil},
		{"one that has data", true, join, true, nil},
	} {
		cfg := server.Config{Data: t.TempDir(), Log: slog.New(slog.DiscardHandler)}
		cfg.Node.Init, cfg.Node.Join = c.init, c.join
		if c.belongs {
			if err := os.WriteFile(filepath.Join(cfg.Data, identityFile), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		var asked []string
		awaitNames(t.Context(), cfg, &server.Monitor{}, func(_ context.Context, host string) ([]string, error) {
			if asked = append(asked, host); len(asked) == 2 {
				return nil, errors.New("no such host")
			}
			return []string{"10.0.0.2"}, nil
		})
		if !slices.Equal(asked, c.asked) {
			t.Errorf("%s looks up %v, want %v", c.what, asked, c.asked)
		}
	}
}
