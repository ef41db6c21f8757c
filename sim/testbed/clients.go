package testbed

import (
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/world"
)

// AdminTimeout is the timeout of an administrator's request.
const AdminTimeout = 10 * env.Second

// RequestKey identifies a request by the client's connection and the request's id.
type RequestKey struct {
	Client env.Endpoint
	ID     uint64
}

// ClientHost makes a client's machine without a process. The clients of a recovered cluster get the
// machines of the former ones.
func (r *Run) ClientHost(name string) *world.Host {
	if h := r.World.Named(env.Endpoint(name)); h != nil && r.Former != nil {
		return h
	}
	return r.World.Host(env.Endpoint(name), world.Config{
		Client: true, Disk: disk.Normal,
		LateIn: r.Plan.Config.LateIn, LateMax: env.Time(r.Plan.Config.LateMicros) * env.Microsecond,
	})
}

// AdminHost is the host of the administrator's client.
const AdminHost = "admin"

// ExcusesWrongCluster reports whether the client on a host may get WRONG_CLUSTER. That is also the error of a
// call whose time runs out after an attempt at a foreign node.
func (r *Run) ExcusesWrongCluster(host env.Endpoint) bool {
	return r.Excuses().Use(excuse.OtherCluster, r.MetOtherCluster[host])
}
