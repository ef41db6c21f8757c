package sim

import (
	"strings"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/recording"
)

// Moment is an empty function for a debugger's breakpoint. A run calls it at the virtual time
// Options.Until, before the events of that microsecond. To debug these events, break here first,
// then set breakpoints in the broker and continue.
//
//go:noinline
func Moment() {}

// NodeState is what a node was doing when its run ended.
type NodeState struct {
	Host string
	// Up: the process is running. Paused: the process gets no processor time.
	Up, Paused bool
	// Timer is how long it takes until the node's timer is due. It is valid if HasTimer is set.
	Timer    env.Time
	HasTimer bool
	// Awaited are the hosts whose answers the node waits for.
	Awaited  []string
	Replicas []ReplicaState
	// Groups are the consumer groups that the node coordinates.
	Groups []broker.ConsumerGroupView
}

// ReplicaState is the state of a replica and of its files.
type ReplicaState struct {
	recording.State
	// Segments is the number of files with the replica's log, and Bytes their size.
	Segments int
	Bytes    int64
	// Proposals is how many commands wait here to be applied, and Fetches how many requests wait here
	// for new records.
	Proposals, Fetches int
	// Reads is how many requests wait here until a majority confirms the leader.
	Reads int
}

// nodeStates returns the state of every node, in the order in which the nodes were added.
func (r *run) nodeStates() (states []NodeState) {
	for _, n := range r.cluster.Nodes {
		s := NodeState{Host: recording.Name(n.Host.Name), Up: n.Host.Up(), Paused: n.Host.Paused()}
		if at, ok := n.Host.TimerAt(); ok {
			s.Timer, s.HasTimer = at-r.World.Agenda.Now(), true
		}
		if b := n.Broker(); s.Up && b != nil {
			for _, to := range b.Awaited() {
				s.Awaited = append(s.Awaited, r.hostAt(to))
			}
			s.Replicas, s.Groups = r.replicaStates(n), b.ConsumerGroups()
		}
		states = append(states, s)
	}
	return states
}

// hostAt returns the name of the host that has an address now, or the address if there is none.
func (r *run) hostAt(address env.Endpoint) string {
	for _, n := range r.cluster.Nodes {
		if n.Host.Address == address {
			return recording.Name(n.Host.Name)
		}
	}
	return string(address)
}

// replicaStates returns the state of every replica on a node that runs.
func (r *run) replicaStates(n *cluster.Node) (states []ReplicaState) {
	folders := make(map[api.GroupID]string)
	for _, v := range n.Broker().Inspect() {
		folders[v.Group] = v.Folder
	}
	for _, v := range n.Broker().Replicas() {
		s := ReplicaState{State: r.cluster.StateOf(n.Host.Name, v), Proposals: v.Proposals, Fetches: v.Fetches, Reads: v.Reads}
		folder := folders[v.Group]
		for _, name := range n.Host.Disk.Names() {
			if folder != "" && strings.HasPrefix(name, folder) && strings.HasSuffix(name, ".seg") {
				s.Segments++
				s.Bytes += int64(len(n.Host.Disk.Contents(name)))
			}
		}
		states = append(states, s)
	}
	return states
}
