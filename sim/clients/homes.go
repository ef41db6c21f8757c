package clients

import (
	"maps"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
)

// WentOver: a client sent requests to two clusters without a restart in between.
const WentOver oracle.Name = "went-over"

// Homes knows which cluster each client belongs to. A client belongs to no cluster until it gets a
// successful answer from one, or names one in a request. It then belongs to that cluster until the
// client restarts.
type Homes struct {
	// OnStart, if not nil, is called with the host of each client that starts or restarts.
	OnStart func(host string)

	run *testbed.Run
	// clusters maps a client's host to the cluster's id, "" if the client belongs to none yet.
	clusters map[string]string
}

func newHomes(run *testbed.Run) *Homes { return &Homes{run: run, clusters: make(map[string]string)} }

func (h *Homes) started(client *world.Host) {
	h.clusters[string(client.Name)] = ""
	if h.OnStart != nil {
		h.OnStart(string(client.Name))
	}
}

// Without returns the hosts of the clients that belong to no cluster yet.
func (h *Homes) Without() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(h.clusters)), func(host string) bool { return h.clusters[host] != "" })
}

// Served is called when the run's cluster sends a frame to a client. If the frame is a successful
// answer, a client without a cluster now belongs to this one.
func (h *Homes) Served(client env.Endpoint, frame []byte) {
	if home, known := h.clusters[string(client)]; !known || home != "" {
		return
	}
	if m, err := api.DecodeFrame(frame); err == nil && m.GetResponse() != nil && m.GetResponse().GetError() == nil {
		h.clusters[string(client)] = h.run.Oracle.Meta().Cluster()
	}
}

// check checks that a client's requests name only one cluster, as long as it does not restart.
func (h *Homes) check(from, to env.Endpoint, q *api.Request) {
	host, _, client := strings.Cut(string(from), "#")
	if !client || q.GetClusterId() == "" {
		return
	}
	if h.clusters[host] == "" {
		h.clusters[host] = q.GetClusterId()
	}
	if home := h.clusters[host]; home != q.GetClusterId() {
		h.run.FailAbout(WentOver, oracle.About(oracle.Clusters).On(env.Endpoint(host), to),
			"%s belongs to cluster %s, and asks %s for cluster %s", host, home, to, q.GetClusterId())
	}
}
