package broker

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/memory"
)

const defaultMemoryBytes = memory.DefaultBytes

func (c *Config) memoryShares() memory.Shares { return memory.Divide(c.MemoryBytes) }

// freeEntries starts checkpoints if the entries in memory exceed their share.
func (n *Node) freeEntries() {
	if groups := n.journal.OverLimit(n.cfg.memoryShares().Entries); groups != nil {
		n.local.overLimit = groups
		n.checkpoint(groups)
	}
}

// checkpointsLag reports whether the unfinished checkpoints of freeEntries hold more than Config.MemoryBytes.
// The disk's window then has to wait for them, because the journal can be much faster than the syncs of many
// segments. They need only the node's own disk, so the wait ends.
func (n *Node) checkpointsLag() bool {
	held := 0
	n.local.overLimit = slices.DeleteFunc(n.local.overLimit, func(id api.GroupID) bool {
		g := n.local.groups[id]
		if g == nil || g.replica == nil || !g.replica.Checkpointing() {
			return true
		}
		held += n.journal.Image(id).Bytes()
		return false
	})
	return held > 2*n.cfg.memoryShares().Entries
}
