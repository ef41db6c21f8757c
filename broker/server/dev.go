package server

import (
	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/osenv"
)

// DevNodeConfig returns the configuration of a node for tests and development. Such a node starts
// quickly and writes little. It keeps every promise of a node with NodeConfig, but has a lower
// throughput.
func DevNodeConfig(version string) broker.Config {
	cfg := NodeConfig(version)
	cfg.Eager = true
	cfg.CopyRate = 0 // a new node's first copy would wait for a tick
	cfg.JournalFileBytes = 512 << 10
	cfg.ReserveBytes = 16 << 20
	return cfg
}

// WithoutSyncs is a Config.Disk that leaves out every fsync. It is for data that need not outlast a crash of the
// machine. The end of a process loses nothing, because the operating system still has what was written.
func WithoutSyncs(below osenv.FS) osenv.FS { return unsyncedFS{below} }

type unsyncedFS struct{ osenv.FS }

func (fs unsyncedFS) Open(name string, create bool) (osenv.File, int64, error) {
	file, size, err := fs.FS.Open(name, create)
	if err != nil {
		return nil, 0, err
	}
	return unsyncedFile{file}, size, nil
}

func (unsyncedFS) SyncFolder(string) error { return nil }

type unsyncedFile struct{ osenv.File }

func (unsyncedFile) Sync() error { return nil }

func (unsyncedFile) WriteBack(_, _ int64) error { return nil }
