package convergence

import "github.com/reprise-mq/reprise/sim/testbed"

// Measure adds the backlogs of the nodes to p. A replica on a further node is a new backlog, so a drain makes
// progress with each move.
func (c *Check) Measure(p testbed.Positions) {
	o := c.run.Oracle
	for _, n := range c.cluster.Members() {
		host := string(n.Host.Name)
		for _, v := range n.Broker().Inspect() {
			p[testbed.Backlog{What: "entries", Whose: host, Group: v.Group}] = int64(v.Applied) - int64(o.LastCommitted(v.Group))
			p[testbed.Backlog{What: "copy", Whose: host, Group: v.Group}] = v.Copied
		}
	}
	for _, id := range c.wantedGroups() {
		rounds, cursor := o.CompactionProgress(id)
		p[testbed.Backlog{What: "rounds", Group: id}], p[testbed.Backlog{What: "pass", Group: id}] = int64(rounds), int64(cursor)
	}
}
