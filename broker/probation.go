package broker

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
)

// probation keeps this node from handing leadership to a node that fails again and again. One outage, such
// as a restart, costs no wait. After a second one the node must work for twice BalanceTicks, and each
// further one doubles that, up to ProbationTicks. Twice ProbationTicks without an outage clear its record.
//
// A broken link is no evidence, because a node that is cut off would blame all others. An outage counts
// if the meta group's leader reports it, or if a partition has replaced its preferred leader.
type probation struct {
	*self
	directory *directory
	meta      *metaGroup
	roster    *roster
	outages   map[api.NodeID]outage
}

// outage is the latest outage of a node. Its times are ticks.
type outage struct {
	// seen is when it last showed. The node gets no leadership until wait ticks later.
	seen, wait uint64
	// overAfter is the time after which a message of the node proves that the outage has ended.
	overAfter uint64
}

// holds reports whether a node must still wait.
func (p *probation) holds(node api.NodeID) bool {
	o := p.outages[node]
	return p.clock.ticks < o.seen+o.wait
}

// watch is called once a tick.
func (p *probation) watch() {
	for _, node := range p.meta.state.Nodes() {
		if p.roster.isDown(node.ID) {
			p.note(node.ID, p.clock.ticks)
		}
	}
}

// watchLeader notes an outage of the preferred leader's node, if another replica has replaced it.
func (p *probation) watchLeader(g *group, preferred api.NodeID) {
	leader := g.replica.Role().Leader
	if leader == 0 {
		return
	}
	if g.preferredLed && leader != g.preferred && preferred != p.identity.Node {
		p.note(preferred, p.clock.ticks+p.cfg.stretch(silentTicks)) // a node that shuts down is heard a little longer
	}
	g.preferredLed = leader == g.preferred
}

func (p *probation) note(node api.NodeID, overAfter uint64) {
	o, known := p.outages[node]
	switch longest := uint64(p.cfg.ProbationTicks); {
	case !known || p.clock.ticks-o.seen > 2*longest:
		o.wait = 0
	case p.directory.sightings[node].tick > o.overAfter:
		o.wait = min(2*max(o.wait, uint64(p.cfg.BalanceTicks)), longest)
		p.trace(trace.Event{Level: trace.Info, Name: "node keeps failing, and waits before it leads again",
			Detail: fmt.Sprintf("node %d must work for %d s first", node, env.Time(o.wait)*p.cfg.Tick/env.Second)})
	}
	p.outages[node] = outage{seen: p.clock.ticks, wait: o.wait, overAfter: overAfter}
}
