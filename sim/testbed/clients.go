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

// OtherClusterLingers is how long a look-up may keep the refusal of another cluster as its last error. That
// covers the backoff and one more attempt. The calls that wait for the look-up then get this error.
const OtherClusterLingers = 5 * env.Second

// ExcusesWrongCluster reports whether a call that a client began at some time may end with WRONG_CLUSTER.
// A paused client reads its messages when it resumes.
func (r *Run) ExcusesWrongCluster(host env.Endpoint, began env.Time) bool {
	at, met := r.MetOtherCluster[host]
	since := began - OtherClusterLingers
	return r.Excuses().Use(excuse.OtherCluster, met && (at >= since || r.World.Named(host).ResumedWithin(r.World.Agenda.Now()-since)))
}
