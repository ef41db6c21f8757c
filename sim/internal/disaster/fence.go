package disaster

import (
	"slices"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
)

// Producers is the range of the producer ids that a cluster has given out. The zero value has none.
type Producers struct{ end int64 }

// Sent is called with each message of the cluster.
func (p *Producers) Sent(m *api.Message) {
	if id, ok := producerIn(m.GetResponse()); ok {
		p.end = max(p.end, id+1)
	}
}

func producerIn(r *api.Response) (id int64, ok bool) {
	plain, transactional := r.GetInitProducer(), r.GetInitTransactor()
	return max(plain.GetProducerId(), transactional.GetProducerId()), plain != nil || transactional != nil
}

// fence checks that the recovered cluster stays apart from the former one.
type fence struct {
	run *testbed.Run
	// former is the former cluster's id, and given are its producer ids.
	former string
	given  Producers
	// returned are the machines on which destroyed nodes run again.
	returned []env.Endpoint
	// asked has the requests of those nodes that name the former cluster.
	asked map[testbed.RequestKey]bool
	// leased has those of them that have had a lease, as a majority of them may get one.
	leased map[env.Endpoint]bool
	// callingSince has, for the others, the time of the first batch to a survivor after the faults.
	callingSince map[env.Endpoint]env.Time
}

// exitTime is how long a destroyed node may keep calling a survivor.
const exitTime = env.Second

// Revive starts one more destroyed node on its old disk, and reports whether one was left. It has its
// old address, unless new nodes take those. d may be nil.
func (d *Disaster) Revive(f *plan.Fault) bool {
	if d == nil || len(d.fence.returned) == len(d.wrecks) {
		return false
	}
	w := d.wrecks[len(d.fence.returned)]
	h := d.run.World.Host("old-"+w.Name, world.Config{Disk: disk.Normal})
	if !d.Fault.Inward {
		h.MoveTo(w.Config.Address)
	}
	w.Config.Address = h.Address
	h.Disk.Restore(w.Disk)
	d.fence.returned = append(d.fence.returned, h.Name)
	d.run.LogFault(f, string(h.Name), histories.Point)
	var node *broker.Node
	h.After = func() {
		if node.HasLease() {
			d.fence.leased[h.Name] = true
		}
		if node.Failed() != nil {
			h.Kill()
		}
	}
	h.Start(func(p world.Place) env.Process {
		node = broker.New(w.Config, broker.World{
			Clock: p.Clock, Disk: p.Disk, Network: p.Network, Random: p.Random, Limits: d.run.NodeLimits(),
			Trace: func(e trace.Event) { d.run.LogTrace(h.Name, e) },
		})
		return node
	})
	return true
}

// Sent judges a message after the disaster. It reports whether a destroyed node sends or gets it. No
// other judge may see such a message, because they know only one cluster.
func (d *Disaster) Sent(from, to env.Endpoint, m *api.Message) (foreign bool) {
	f, answer := &d.fence, m.GetResponse()
	about := oracle.About(oracle.Clusters).On(from, to)
	switch {
	case slices.Contains(f.returned, from):
		if q := m.GetRequest(); q != nil {
			f.asked[testbed.RequestKey{Client: from, ID: q.GetId()}] = q.GetClusterId() == f.former
		}
		if m.GetPeer() != nil {
			d.checkExit(from, to)
		}
		return true
	case slices.Contains(f.returned, to):
		served := answer != nil && answer.GetError() == nil && f.asked[testbed.RequestKey{Client: to, ID: answer.GetId()}]
		if served || len(m.GetPeer().GetRaft()) > 0 {
			f.run.FailAbout(NotFenced, about, "%s takes %s for a peer, but that is a node of the former cluster", from, to)
		}
		return true
	}
	if id, ok := producerIn(answer); ok && id < f.given.end {
		f.run.FailAbout(NotFenced, about, "%s gives out producer id %d, but the former cluster has given out ids up to %d", from, id, f.given.end-1)
	}
	return false
}

// checkExit judges a batch of a destroyed node. Such a node must exit when it reaches a survivor, or it would wait to
// form the former cluster again.
func (d *Disaster) checkExit(from, to env.Endpoint) {
	f, now := &d.fence, d.run.World.Agenda.Now()
	serves := func(n *cluster.Node) bool { return n.Host.Name == to && n.Broker() != nil && n.Broker().Serves() }
	if !d.run.Healed() || f.leased[from] || !slices.ContainsFunc(d.survivors, serves) {
		return
	}
	since, hasCalled := f.callingSince[from]
	if !hasCalled {
		f.callingSince[from] = now
	} else if now-since > exitTime {
		f.run.FailAbout(NotFenced, oracle.About(oracle.Clusters).On(from, to),
			"%s is a node of the former cluster, and still runs %d ms after it has reached the survivor %s", from, (now-since)/env.Millisecond, to)
	}
}
