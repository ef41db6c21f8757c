package broker

import "github.com/reprise-mq/reprise/broker/internal/memory"

const defaultMemoryBytes = memory.DefaultBytes

func (c *Config) memoryShares() memory.Shares { return memory.Divide(c.MemoryBytes) }
