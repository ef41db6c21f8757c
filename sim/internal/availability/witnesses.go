package availability

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// After its start, a node takes no part in its partitions until most of meta's voters have told it what they remember
// of its disk. This file finds the nodes that cannot have heard them.

// witnessTime is how long a node may need for that, once it reaches these voters.
const witnessTime = env.Second

// witnesses follows the processes of the nodes.
type witnesses struct {
	contacts map[env.Endpoint]contact
	// lacking has the nodes that reach too few of meta's voters now, and have never reached enough for witnessTime.
	lacking nodeSet
}

// contact is the time for which one process of a node has reached most of meta's voters.
type contact struct {
	life uint64
	span env.Time
}

// lookForWitnesses is called at each look.
func (j *Judge) lookForWitnesses() {
	w := &j.witnesses
	w.lacking = 0
	for i, n := range j.health.nodes {
		c := w.contacts[n.name]
		if c.life != n.life {
			c = contact{life: n.life}
		}
		switch {
		case c.span >= witnessTime:
		case j.reachesMeta(i):
			c.span += lookEvery
		default:
			w.lacking |= 1 << i
		}
		w.contacts[n.name] = c
	}
}

// reachesMeta reports whether a node is healthy, and has good links to a healthy majority of meta's voters.
func (j *Judge) reachesMeta(node int) bool {
	meta := standing{quorums: j.quorumsOf(api.MetaGroup)}
	return slices.ContainsFunc(j.health.cliques, func(clique nodeSet) bool { return clique.has(node) && meta.hasMajority(clique) })
}
