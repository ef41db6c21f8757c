package server

import (
	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/env"
)

// DevNodeConfig returns the configuration of a node for tests and development. Such a node starts
// quickly and writes little. It keeps every promise of a node with NodeConfig, but has a lower
// throughput.
func DevNodeConfig(version string) broker.Config {
	cfg := NodeConfig(version)
	cfg.Tick = 20 * env.Millisecond
	cfg.JournalFileBytes = 512 << 10
	cfg.ReserveBytes = 16 << 20
	return cfg
}
