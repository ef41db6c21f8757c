package duties

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// CrowdedDisk: a node's background work does not keep to its budget of the disk.
const CrowdedDisk oracle.Name = "crowded-disk"

const (
	// hangTime is the least time after which a node may let other work pass a piece.
	hangTime = env.Second
	// A piece counts as at least 1/leastPiece of Limits.BackgroundBytes.
	leastPiece = 16
)

// background is what a process has at its device for background work. The disks of most runs have no limit
// to their rate, so a crowd would delay no sync. The judge therefore counts bytes, not time.
type background struct {
	pieces []*piece
	// shown is the most that the device has given the process reason to send at a time.
	shown int
	// fetching: the process handles a fetch. plainLoads is the disk's count from before that.
	fetching   bool
	plainLoads int
}

type piece struct {
	bytes int
	began env.Time
}

// pieceBegins judges a piece of background work as it goes to the device.
func (p *process) pieceBegins(bytes int) (ended func()) {
	least := p.limits.BackgroundBytes
	next := &piece{bytes: max(bytes, least/leastPiece), began: p.node.Host.Now()}
	p.pieces = append(p.pieces, next)

	var all, recent, calls int
	for _, other := range p.pieces {
		all += other.bytes
		if next.began-other.began <= hangTime {
			recent += other.bytes
			calls++
		}
	}
	most := max(p.shown, least)
	if recent > most || calls > p.limits.BackgroundCalls {
		p.fail(CrowdedDisk, oracle.About(), "has %d bytes of background work in %d calls at its disk; its budget is at most %d bytes in %d calls",
			recent, calls, most, p.limits.BackgroundCalls)
	}

	return func() {
		p.pieces = slices.DeleteFunc(p.pieces, func(other *piece) bool { return other == next })
		// A node may try twice what the device has taken, and more if the device has a long latency.
		took := p.node.Host.Now() - next.began
		forLatency := int64(least) * int64(took/p.limits.BackgroundDelay+1)
		p.shown = max(p.shown, 2*all, int(min(forLatency, int64(p.limits.MaxLoadBytes))))
	}
}

// Handled implements cluster.Watcher. A fetch must not read past the budget.
func (p *process) Handled() {
	if p.fetching && p.node.Host.Disk.PlainLoads() > p.plainLoads {
		p.fail(CrowdedDisk, oracle.About(), "reads its disk for a fetch, outside the budget for background work")
	}
}
