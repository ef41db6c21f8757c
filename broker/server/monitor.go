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
	// server is nil unless the node runs.
	server *Server
	// waits says what the node waits for; empty while it runs.
	waits string
}

// Lives makes the monitor use the endpoints of a server that has started.
func (m *Monitor) Lives(s *Server) { m.now.Store(&answers{life: s.Handler(), server: s}) }

// Waits marks the node as down until the next call of Lives. The argument gives the reason, such as
// a full disk, and is shown by /healthz and /readyz.
func (m *Monitor) Waits(what string) {
	next := answers{waits: what}
	if last := m.now.Load(); last != nil {
		next.life = last.life
	}
	m.now.Store(&next)
}

// Phase is how far a node has come with its start.
type Phase uint8

const (
	// Waiting: the node needs something from outside, such as other nodes or disk space.
	Waiting Phase = iota
	// Recovering: the node reads its own disk, which takes a finite time.
	Recovering
	// Serving: the node takes requests. Its cluster may still lack a majority.
	Serving
)

// Phase returns the node's phase, and a sentence about it for the operator.
func (m *Monitor) Phase() (phase Phase, status string) {
	now := m.now.Load()
	switch {
	case now == nil:
		return Waiting, "the node starts"
	case now.server == nil:
		return Waiting, now.waits
	}
	phase, status = Waiting, "the node has stopped"
	node := now.server.node.Node
	now.server.driver.Do(func() {
		switch {
		case node.Serves():
			phase, status = Serving, "the node serves"
		case node.AwaitsPeers() != "":
			status = "the node waits for other nodes, " + node.AwaitsPeers()
		default:
			phase, status = Recovering, "the node recovers its data"
		}
	})
	return phase, status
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
