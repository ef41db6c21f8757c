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

// checkUnsynced holds however slow the disk is, because a slow disk must only slow the producers down.
func (p *process) checkUnsynced() {
	var sizes []int
	for _, id := range slices.Sorted(maps.Keys(p.replicas)) {
		_, synced := p.run.Oracle.LogEnds(p.node.Host.Name, id)
		for _, e := range p.broker.EntriesAfter(id, synced) {
			sizes = append(sizes, len(e.GetData()))
		}
	}
	p.judgeUnsynced(sizes, len(sizes) > 0 && p.mayGetNewWindows())
}

// judgeUnsynced takes the sizes of the entries that wait for the disk.
func (p *process) judgeUnsynced(sizes []int, newWindows bool) {
	// One entry of any size may overdraw the disk's window, and one the window of each link.
	peers := len(p.run.Oracle.Meta().Nodes()) - 1
	slices.Sort(sizes)
	held := 0
	for _, size := range sizes[:max(len(sizes)-1-peers, 0)] {
		held += size
	}
	if newWindows || held < p.forgivenBytes {
		p.forgivenBytes = held
	}
	if bound := p.forgivenBytes + p.windowBytes(peers); held > bound {
		p.fail(TooMuchUnsynced, oracle.About(oracle.Replicas),
			"holds %d KiB of entries that its disk has not synced, without the %d largest. With %d KiB of memory for records, its windows allow %d KiB",
			held>>10, 1+peers, p.config.MemoryBytes>>10, bound>>10)
	}
}

// windowBytes adds up the largest windows of the disk and of the links from all peers.
func (p *process) windowBytes(peers int) int {
	share, least := p.config.MemoryBytes/2, p.limits.WindowBytes
	disk := max(share, leastDiskWindow*least) + share/4 // a quarter more for the writes of quiet partitions
	link := max(share/max(peers, fewestPeers), least)
	return disk + peers*overdraft*link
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
