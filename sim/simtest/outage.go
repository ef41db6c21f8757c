package simtest

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
)

// allNodes is the target of these faults in a story.
const allNodes = "all nodes"

// setsOffOutage reports whether an Outage has waited for a produce. It begins after the node's current event.
func (j *injector) setsOffOutage(in *instance) bool {
	f, found := j.takeAim(in, func(a aim) bool { return a.Kind == Outage })
	if found {
		j.lastFor(f.For)
		j.run.BeforeHeal(0, func() { j.stopNodes(f) })
	}
	return found
}

// awaitsProduce reports whether the fault is for the node that gets the next produce.
func (f Fault) awaitsProduce() bool {
	return f.Target == nextProduce && f.Kind&NodeFaults&^(Outage|RollingRestart) != 0
}

// strikeLeader lets a fault hit the leader of a partition, if it has waited for a produce. The node takes the
// produce up first.
func (j *injector) strikeLeader(in *instance, of partition) {
	at := slices.IndexFunc(j.waiting, aim.awaitsProduce)
	if at < 0 || !j.canHit(Fault{}, in) {
		return
	}
	f := j.waiting[at].Fault
	f.Target = fmt.Sprintf("%s/%d", of.Topic, of.Number)
	if j.run.Partition(nodeTarget(f.Target)) == nil {
		return
	}
	j.waiting = slices.Delete(j.waiting, at, at+1)
	j.lastFor(f.For)
	j.run.BeforeHeal(0, func() { j.begin(f) })
}

// stopNodes carries out an Outage.
func (j *injector) stopNodes(f Fault) {
	r, p := j.run, j.planned(f)
	j.note(f.Kind, p)
	r.LogFault(p, allNodes, histories.Begin)
	for _, n := range r.Cluster.Nodes {
		if n.Host.Up() {
			n.Kill()
		}
	}
	j.last(f, p, allNodes, effect{undo: func() {
		for _, n := range r.Cluster.Nodes {
			n.Boot()
		}
	}})
}

// roll carries out a RollingRestart, with records on their way as each node hands its partitions over.
func (j *injector) roll(f Fault) {
	r, length := j.run, env.Time(f.For)
	j.loadUntil = max(j.loadUntil, r.worldTime()+length)
	for i, nodes := env.Time(1), env.Time(r.config.Nodes); i < nodes; i++ {
		r.BeforeHeal(max(length*i/nodes-feedTick, 0), j.burst)
	}
	j.strikeNode(f)
	j.last(f, j.planned(f), allNodes, effect{undo: func() {}}) // the nemesis restarts the nodes
}
