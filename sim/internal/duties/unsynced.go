package duties

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// TooMuchUnsynced: a node holds more entries that wait for its disk than flow control allows.
const TooMuchUnsynced oracle.Name = "too-much-unsynced"

// The parts of the bound repeat docs/design/flow.md and not the broker's constants, so that a change of those is noticed.
const (
	// leastDiskWindow is in least windows of a link.
	leastDiskWindow = 16
	// overdraft is how many windows small appends may have under way on one link.
	overdraft = 4
	// fewestPeers is the least number of links that share the memory for peers.
	fewestPeers = 4
)

// unsynced is what the judge remembers of a process's entries that wait for the disk.
type unsynced struct {
	// forgiven is the least that it has held since a link last broke. A leader forgets what was under way on such
	// a link, and may then send another window.
	forgiven int
	// largest is the size of its largest entry. One entry may overdraw each window.
	largest int
}

// checkUnsynced holds however slow the disk is, because a slow disk must only slow the producers down.
func (p *process) checkUnsynced() {
	held, u := 0, &p.unsynced
	for _, id := range slices.Sorted(maps.Keys(p.replicas)) {
		_, synced := p.run.Oracle.LogEnds(p.node.Host.Name, id)
		for _, e := range p.broker.EntriesAfter(id, synced) {
			held += len(e.GetData())
			u.largest = max(u.largest, len(e.GetData()))
		}
	}
	p.judgeUnsynced(held, held > 0 && p.mayGetNewWindows())
}

func (p *process) judgeUnsynced(held int, newWindows bool) {
	u := &p.unsynced
	if newWindows || held < u.forgiven {
		u.forgiven = held
	}
	if bound := u.forgiven + p.unsyncedBound(); held > bound {
		p.fail(TooMuchUnsynced, oracle.About(oracle.Replicas), "holds %d KiB of entries that its disk has not synced. With %d KiB of memory for records, its windows allow %d KiB",
			held>>10, p.config.MemoryBytes>>10, bound>>10)
	}
}

// unsyncedBound adds up the largest windows of the disk and of the links from all peers.
func (p *process) unsyncedBound() int {
	share, least, peers := p.config.MemoryBytes/2, p.limits.WindowBytes, len(p.run.Oracle.Meta().Nodes())-1
	disk := max(share, leastDiskWindow*least) + share/4 // a quarter more for the writes of quiet partitions
	link := max(share/max(peers, fewestPeers), least)
	return disk + peers*overdraft*link + (peers+1)*p.unsynced.largest
}

// mayGetNewWindows reports whether a leader may have forgotten what it has sent to the process. Below
// api.FlowLevel, windows do not wait for disks at all.
func (p *process) mayGetNewWindows() bool {
	w := p.run.World
	if p.brokenAt >= p.lookBefore-env.Second || p.run.Oracle.Meta().Level() < api.FlowLevel {
		return true
	}
	return slices.ContainsFunc(slices.Sorted(maps.Keys(p.processes)), func(id api.NodeID) bool {
		peer := p.processes[id].node.Host
		return peer != p.node.Host && max(w.Link(peer, p.node.Host), w.Link(p.node.Host, peer)) == netsim.Dead
	})
}
