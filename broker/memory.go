package broker

import "cmp"

// defaultMemoryBytes is the default of Config.MemoryBytes.
const defaultMemoryBytes = 64 << 20

// memoryShares divides Config.MemoryBytes among the places where a node keeps records. Each share
// is for all raft groups together. The shares are fixed, so that readers cannot starve writers.
type memoryShares struct {
	// entries is for the journal's images. Above it, the largest groups make a checkpoint.
	entries int
	// tails is for the newest frames of the logs. Above it, these frames are read from the disk.
	tails int
	// fetches is for old records on their way from the disk. Above it, fetches take turns.
	fetches int
	// recovery is for one read of the journal at the start, when fetches need no memory yet.
	recovery int
}

func (c *Config) memoryShares() memoryShares {
	all := cmp.Or(c.MemoryBytes, defaultMemoryBytes)
	return memoryShares{entries: all / 2, tails: all / 4, fetches: all / 4, recovery: all / 8}
}
