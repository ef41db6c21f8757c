package server

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
)

// While the node's loop is stuck, every monitoring endpoint answers with 503 instead of waiting.
func TestMonitorOfAHungNode(t *testing.T) {
	t.Parallel()
	node := NodeConfig("v1")
	node.Init = true
	s, err := Start(Config{Node: node, Data: t.TempDir(), Listen: "127.0.0.1:0", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Kill()
	release := make(chan struct{})
	defer close(release)
	s.driver.Post(func() { <-release })

	var requests sync.WaitGroup
	for _, path := range []string{"/metrics", "/healthz", "/readyz"} {
		requests.Go(func() {
			r := httptest.NewRecorder()
			s.Handler().ServeHTTP(r, httptest.NewRequest(http.MethodGet, path, nil))
			if r.Code != http.StatusServiceUnavailable {
				t.Errorf("%s answers %d, want 503", path, r.Code)
			}
		})
	}
	requests.Wait()
}
