package broker

import "cmp"

// defaultMemoryBytes is the default of Config.MemoryBytes.
const defaultMemoryBytes = 64 << 20

// memoryShares divides Config.MemoryBytes among the places where a node keeps records. Each share
// is for all raft groups together. The shares are fixed, so that readers cannot starve writers.
type memoryShares struct {
	// entries limits the raft entries that the journal holds in memory. Above the limit, the groups
	// with the most bytes make a checkpoint, which frees their entries.
	entries int
	// tails limits the cache of the logs' newest entries. Entries that do not fit are read from the
	// disk.
	tails int
	// fetches limits the records that fetches are reading from the disk. At the limit, further
	// fetches queue.
	fetches int
	// recovery limits the size of one journal read at startup. The three limits above already add
	// up to MemoryBytes, so recovery borrows the memory for fetches, which is unused at startup.
	recovery int
	// held limits the writes that wait for the coordinators of their transactions. Like other requests
	// under way, they come on top of MemoryBytes.
	held int
}

func (c *Config) memoryShares() memoryShares {
	all := cmp.Or(c.MemoryBytes, defaultMemoryBytes)
	return memoryShares{entries: all / 2, tails: all / 4, fetches: all / 4, recovery: all / 8, held: all / 2}
}
