package simtest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/internal/appjudge"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
)

// circumstances is what a run collects in order to tell whether its program could have worked.
type circumstances struct {
	obstacles []appjudge.Obstacle
	glimpses  []appjudge.Glimpse
	// glimpseAt is when the next glimpses are due.
	glimpseAt env.Time
	// heardAt has when each member of a group last sent a join or a heartbeat.
	heardAt map[memberName]env.Time
}

const glimpseEvery = 10 * env.Second

// noteCircumstances is called at each patrol.
func (c *circumstances) noteCircumstances(r *run) {
	now := r.worldTime()
	if r.faults.workAt == 0 || !r.canServe() || c.awaitsMember(r) {
		n := len(c.obstacles)
		if n > 0 && now-c.obstacles[n-1].To <= env.Second {
			c.obstacles[n-1].To = now
		} else {
			c.obstacles = append(c.obstacles, appjudge.Obstacle{From: now, To: now})
		}
	}
	if now < c.glimpseAt {
		return
	}
	c.glimpseAt = now + glimpseEvery
	for _, in := range r.running() {
		c.glimpses = append(c.glimpses, appjudge.Glimpse{
			At: now, Of: in.account, Requests: slices.Clone(in.lastSent), Lines: slices.Clone(in.account.LastLines),
		})
	}
}

// canServe reports whether most nodes are up, and each partition has a leader and a majority among them.
func (r *run) canServe() bool {
	var up []string
	for i, n := range r.Cluster.Nodes {
		if n.Host.Up() {
			up = append(up, recording.Name(cluster.NodeName(i+1)))
		}
	}
	if len(up) == len(r.Cluster.Nodes) {
		return true
	}
	isUp := func(host env.Endpoint) bool { return slices.Contains(up, recording.Name(host)) }
	lacksMajority := func(voters []env.Endpoint) bool {
		missing := slices.DeleteFunc(slices.Clone(voters), isUp)
		return 2*len(missing) >= len(voters)
	}
	for _, t := range r.Oracle.Meta().Topics() {
		for _, p := range t.Partitions {
			leader, _, _ := r.Oracle.Leader(p.Group)
			if !isUp(leader) || slices.ContainsFunc(r.Oracle.Quorums(p.Group, isUp), lacksMajority) {
				return false
			}
		}
	}
	return 2*len(up) > len(r.Cluster.Nodes)
}

// awaitsMember reports whether the program has to wait for a process to start, or for a timeout at the coordinator.
func (c *circumstances) awaitsMember(r *run) bool {
	// abandonedAfter is twice the longest heartbeat interval in the defaults of clients and brokers.
	const abandonedAfter = 10 * env.Second
	j := &r.faults
	isStarting := func(p *process) bool {
		if p.helper || p.stopping || p.name == bodyName {
			return false
		}
		in := p.current
		if in == nil || j.isReturning(p) {
			return true
		}
		// On a busy machine, a process may need longer to start than isReturning allows.
		isNew := in.connectedAt == 0 || r.since(in.connectedAt) < recoveryTime
		return p.hasWorked && isNew && !in.working && !j.isMember(in)
	}
	// A client that has lost its member id joins under a new one, and the group waits for the old one's session.
	isAbandoned := func(m member) bool {
		hasReplaced := func(other member) bool { return other.in == m.in && other.group == m.group && other.name != m.name }
		heardAt, known := c.heardAt[m.name]
		return known && r.since(heardAt) >= abandonedAfter && slices.ContainsFunc(j.members, hasReplaced)
	}
	return j.awaitsTimeout() || slices.ContainsFunc(r.processes, isStarting) ||
		slices.ContainsFunc(j.members, isAbandoned)
}

// noteBeat is called with each request that a node takes up.
func (c *circumstances) noteBeat(r *run, q *api.Request) {
	kafka := cmp.Or(q.GetClassicJoin().GetMember(), q.GetClassicBeat().GetMember(), q.GetConsumerBeat().GetMember())
	name := memberName{kafka: kafka.GetId(), native: q.GetBeat().GetMember()}
	if name == (memberName{}) {
		return
	}
	if c.heardAt == nil {
		c.heardAt = map[memberName]env.Time{}
	}
	c.heardAt[name] = r.worldTime()
}

// noteNative is noteSent for a request in our own protocol, or nil.
func (in *instance) noteNative(q *api.Request) {
	if q.GetBody() != nil {
		in.noteSent(strings.TrimPrefix(fmt.Sprintf("%T", q.Body), "*api.Request_"))
	}
}

func (in *instance) noteSent(name string) {
	i := slices.IndexFunc(in.lastSent, func(q appjudge.Request) bool { return q.Name == name })
	if i < 0 {
		i = len(in.lastSent)
		in.lastSent = append(in.lastSent, appjudge.Request{Name: name})
	}
	in.lastSent[i].At = in.run.worldTime()
}

// standstillsAndExits returns the warnings and notes about what the program went through, whatever its results.
func (r *run) standstillsAndExits() []appjudge.Finding {
	c := appjudge.Circumstances{
		Ready: r.ReadyAt(), QuietTime: env.Time(r.config.QuietTime), Faults: r.struckFaults(),
		Obstacles: r.watch.obstacles, Glimpses: r.watch.glimpses,
	}
	return append(appjudge.Standstill(r.judge.account, r.judge.rules, c), appjudge.Exits(r.watch.exits, c)...)
}

// struckFaults reads the faults from the history, because only that has the ends of the faults of nodes.
func (r *run) struckFaults() (faults []appjudge.Fault) {
	var open []int
	for _, e := range r.Recorded.Notes() {
		n, at := e.Note, r.ReadyAt()+env.Time(e.Time)
		// A heavy load hinders nobody.
		if n.Op != histories.Fault || n.Name == string(kinds[HeavyLoad].fault.Kind) {
			continue
		}
		target := recording.Name(env.Endpoint(n.Target))
		if n.Phase == histories.End {
			// The end of a fault of several nodes names no target.
			ends := func(k int) bool { return faults[k].Name == n.Name && (target == "" || faults[k].Target == target) }
			i := slices.IndexFunc(open, ends)
			if i >= 0 {
				faults[open[i]].To = at
				open = slices.Delete(open, i, i+1)
			}
			continue
		}
		mild := n.Name == string(plan.Crash) || n.Name == string(plan.Shutdown)
		f := appjudge.Fault{Name: n.Name, Target: cmp.Or(target, allNodes), From: at, To: at, Mild: mild}
		if n.Phase == histories.Begin {
			f.To = max(at, cmp.Or(r.faults.healedAt, r.worldTime()))
			open = append(open, len(faults))
		}
		faults = append(faults, f)
	}
	return faults
}
