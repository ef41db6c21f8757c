package server

import (
	"fmt"
	"net/http"
	"sync/atomic"
)

// Monitor answers the monitoring endpoints of a process that can restart its node. While the node
// waits for its restart, /healthz still answers 200, because restarting the process would not help.
// The zero Monitor is ready for use.
type Monitor struct{ now atomic.Pointer[answers] }

// answers is the state from which a Monitor answers HTTP requests.
type answers struct {
	// life is the handler of the server that started last, or nil before the first start. It serves
	// everything while the node runs, and only the metrics while the node waits for a restart.
	life http.Handler
	// waits says what the node waits for; empty while it runs.
	waits string
}

// Lives makes the monitor use the endpoints of a server that has started.
func (m *Monitor) Lives(s *Server) { m.now.Store(&answers{life: s.Handler()}) }

// Waits marks the node as down until the next call of Lives. The argument gives the reason, such as
// a full disk, and is shown by /healthz and /readyz.
func (m *Monitor) Waits(what string) {
	next := answers{waits: what}
	if last := m.now.Load(); last != nil {
		next.life = last.life
	}
	m.now.Store(&next)
}

// ServeHTTP serves the paths of Server.Handler.
func (m *Monitor) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	now := m.now.Load()
	switch {
	case now == nil:
		now = &answers{waits: "the node starts"}
	case now.waits == "":
		now.life.ServeHTTP(w, r)
		return
	}
	switch {
	case r.URL.Path == "/healthz":
		fmt.Fprintln(w, "ok:", now.waits)
	case r.URL.Path != "/readyz" && now.life != nil:
		now.life.ServeHTTP(w, r)
	default:
		http.Error(w, now.waits, http.StatusServiceUnavailable)
	}
}
