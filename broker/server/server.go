// Package server runs one node on a real machine. It connects the broker to the machine's disk,
// clock and network, and writes the node's events to the log.
//
// The package decides nothing about records or replicas, and parses no flags.
//
// This package is not a stable API.
package server

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"log/slog"
	"math"
	"net"
	"sync"
	"time"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/batch/zstd"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/audit"
	"github.com/reprise-mq/reprise/broker/internal/kafkaserver"
	"github.com/reprise-mq/reprise/broker/internal/memory"
	"github.com/reprise-mq/reprise/broker/internal/oauth"
	"github.com/reprise-mq/reprise/broker/osenv"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/broker/server/eventlog"
)

// Config configures a server.
type Config struct {
	// Node is the configuration of the node. If its Address is empty, the node uses the address at
	// which it listens.
	Node broker.Config
	// Data is the folder of the node, created if missing.
	Data string
	// Journal, if not empty, is a folder for the node's journal, usually on a disk of its own. A new node creates
	// it if it is missing.
	Journal string
	// Notes, if not empty, is a folder outside the node's volumes. There the machine remembers which node has run on
	// Data, so that an empty folder is not taken for a new node.
	Notes string
	// Listen is the HOST:PORT to listen at; port 0 takes a free port.
	Listen string
	// ExtraListen has further addresses to listen at, for clients in other networks. Such clients are
	// told Node.ExtraAddresses, which has one address for each; if it is empty, these addresses.
	ExtraListen []string
	// SchemaRegistry is the HOST:PORT at which to offer the schema registry; port 0 takes a free port. If it
	// is empty, the node offers none.
	SchemaRegistry string
	// Admit, if not nil, makes connections to ExtraListen and SchemaRegistry wait until it is closed. So the
	// caller can prepare the cluster through Listen before clients see it.
	Admit <-chan struct{}
	// AutoCreateTopics creates a topic when a Kafka client asks for one that does not exist, and
	// allows its creation.
	AutoCreateTopics bool
	// ShortOfCPU, if not nil, reports whether the cores are nearly saturated. Any goroutine may call it. Small
	// requests of Kafka clients then wait for others, to save CPU, unless NoCoalescing is set.
	ShortOfCPU   func() bool
	NoCoalescing bool
	// Log receives the node's log lines; required.
	Log *slog.Logger
	// Audit, if not nil, receives the lines of the audit log, whatever their level. It may block. A line for which
	// it returns an error is counted as dropped.
	Audit slog.Handler
	// Slow is how long a request may take before it is logged as slow; 0 means that no request is
	// logged. The time that a fetch allows for waiting for records does not count.
	Slow time.Duration
	// Credentials secure the connections. The zero value means plain text.
	Credentials rpc.Credentials
	// Security, if not empty, says what Listen and each ExtraListen demand; see rpc.Network.SecureBy.
	Security []rpc.Security
	// RegistrySecurity is the index in Security of what SchemaRegistry demands.
	RegistrySecurity int
	// Auth configures authentication and authorization. The zero value allows every client to do
	// everything.
	Auth Auth
	// Scrapes says who may see names in the metrics of Handler.
	Scrapes Scrapes
	// Disk, if not nil, wraps the node's file system, so that tests can inject faults.
	Disk func(osenv.FS) osenv.FS
	// Free, if not nil, reports the free bytes in place of the file system, for the same tests.
	Free func() (int64, error)
	// Bind, if not nil, replaces the function Bind, for a caller that has opened the node's ports already.
	Bind func(address string) (net.Listener, error)
	// Wire, if not nil, wraps the node's connections, so that tests can cut them.
	Wire Wire
}

// Folders returns Data and Journal.
func (c *Config) Folders() Folders { return Folders{Data: c.Data, Journal: c.Journal} }

// Wire wraps the connections of a node.
type Wire interface {
	// Listen wraps the first listener, for clients and peers.
	Listen(l net.Listener) net.Listener
	// Dial opens a connection to a peer.
	Dial(ctx context.Context, address string) (net.Conn, error)
}

// NodeConfig returns the configuration of a node on a real machine. version is the node's release
// version.
func NodeConfig(version string) broker.Config {
	cfg := broker.DefaultConfig()
	cfg.Version = version
	cfg.Codecs = allCodecs()
	return cfg
}

// GarbageBytes returns the collector's share for a value of broker.Config.MemoryBytes.
func GarbageBytes(memoryBytes int) int { return memory.Divide(memoryBytes).Garbage }

// Server is a running node.
type Server struct {
	address string
	folder  *lockedFolders
	disk    *osenv.Disk
	calls   *diskCalls
	driver  *osenv.Driver
	network *rpc.Network
	kafka   *kafkaserver.Server
	node    *monitoredProcess
	metrics *metrics
	scrapes Scrapes
	version string
	reserve int64 // Config.Node.ReserveBytes
	log     *slog.Logger
	audit   *audit.Log // or nil
	slow    slowRequests
	access  published
	// journalFree is nil unless the journal is on another file system than the data.
	journalFree func() int64
	// catchUp belongs to the driver.
	catchUp broker.CatchUp

	stop sync.Once
	// stopLookups ends the lookups of the keys for tokens.
	stopLookups func()
	// registry is nil unless the node offers the schema registry.
	registry *schemaRegistry
}

// Auth configures authentication and authorization; see rpc.Guard for the fields.
type Auth struct {
	Required         bool
	SuperUsers       []string
	Mapping          access.Mapping
	PeerSecret       string
	SecondPeerSecret string
	PeerAuthOptional bool
	PlainWithoutTLS  bool
	// OAuth is nil if the node accepts no tokens.
	OAuth *OAuth
}

// OAuth says which tokens a node accepts.
type OAuth = oauth.Config

// CheckData returns an error if a node of this process could not use a data folder; see
// osenv.CheckFolder.
func CheckData(folder string) error { return osenv.CheckFolder(folder, ownNames...) }

// Start starts a node, and returns when the node accepts connections. The node may still be
// recovering. Until it is ready, it answers requests with NOT_READY. If another node answers at
// the node's address, the error is rpc.ErrAddressTaken.
func Start(cfg Config) (*Server, error) {
	if err := cfg.Folders().checkJournal(); err != nil {
		return nil, err
	}
	// This comes before the lock, which would create the data folder on a bare mount point.
	former, err := cfg.Former()
	if err != nil {
		return nil, err
	}
	cfg.Node.Former = former
	folder, err := cfg.Folders().lock()
	if err != nil {
		return nil, err
	}
	cfg.Node.SeparateListeners = len(cfg.Security) > 0
	ports, registryPort, err := listen(&cfg)
	if err != nil {
		return nil, errors.Join(err, folder.Close())
	}
	s := &Server{
		address: ports[0].Addr().String(), folder: folder, driver: osenv.NewDriver(), reserve: cfg.Node.ReserveBytes,
		version: cfg.Node.Version, log: cfg.Log, slow: slowRequests{log: cfg.Log, least: cfg.Slow, now: time.Now},
	}
	s.metrics = newMetrics(s)
	s.scrapes = cfg.Scrapes
	s.startAudit(cfg.Audit, ports, registryPort)
	s.driver.ObserveBy(s.metrics.stepped)
	s.openDisk(&cfg)
	s.network = rpc.NewNetwork(cfg.Node.Address, s.driver, cfg.Credentials)
	s.network.ObserveBy(s.answered)
	s.network.BudgetBy(cfg.Node.MemoryBytes)
	coalesces := cfg.ShortOfCPU
	if cfg.NoCoalescing {
		coalesces = nil
	}
	s.kafka = kafkaserver.New(kafkaserver.Config{
		AutoCreateTopics: cfg.AutoCreateTopics, Eager: cfg.Node.Eager, Budgets: s.network.Budgets(), ShortOfCPU: coalesces,
		Report: newWarnings(cfg.Log).warn, // with a limit of its own, so that garbage cannot hide failed logins
		Level:  s.access.clusterLevel, HasQuotas: s.access.hasQuotas.Load, HasBrokerIDs: cfg.Node.BrokerID != nil,
	})
	s.network.ServeKafkaBy(s.kafka.Serve)
	s.limitConnections(cfg.Node.JournalFiles)
	if err := errors.Join(s.secure(cfg.Security), s.guard(cfg.Auth)); err != nil {
		s.stopLookups()
		s.network.Close()
		s.audit.Close()
		s.disk.Close()
		return nil, errors.Join(err, closeAll(append(ports, registryPort)), folder.Close())
	}
	if cfg.Wire != nil {
		ports[0] = cfg.Wire.Listen(ports[0])
		s.network.DialBy(cfg.Wire.Dial)
	}
	s.node = &monitoredProcess{
		Node: broker.New(cfg.Node, broker.World{
			Clock: s.driver.Clock(), Disk: s.disk, Network: publishing{s.network, s}, Lender: s.network, Accepts: s.network.Accepts,
			Received: s.network.Received,
			Workers:  s.driver.Workers(), NewCodecs: allCodecs, Random: prng.New(seed()), Trace: s.metrics.count(eventlog.New(cfg.Log)),
			OldestCall: s.calls.oldest, JournalFree: s.journalFree, Paired: folder.paired, ShortOfCPU: cfg.ShortOfCPU,
		}),
		failed: make(chan struct{}), done: make(chan struct{}), access: &s.access, note: newNoteKeeper(&cfg),
	}
	for number, l := range ports {
		go func() { s.failOn(s.network.ServeAs(uint32(number), l)) }()
	}
	if registryPort != nil {
		err = s.serveRegistry(registryPort, uint32(cfg.RegistrySecurity), cfg.Node.Address)
	}
	if err == nil {
		err = s.checkAddress(cfg)
	}
	if err != nil {
		s.log.Error("node failed", "detail", err)
		s.Kill()
		return nil, err
	}
	s.auditRecovery(cfg.Data)
	s.driver.Start(s.node)
	return s, nil
}

// checkAddress returns an error if another node answers at the address that this node advertises.
// If nobody answers there yet, the check goes on in the background.
func (s *Server) checkAddress(cfg Config) error {
	if at := string(cfg.Node.Address); at == cfg.Listen || at == s.address {
		return nil // no other process can listen there
	}
	err := s.network.CheckOwnAddress()
	if err == nil {
		go func() { s.failOn(s.network.WatchOwnAddress()) }()
	}
	return err
}

// failOn stops the node if there is an error.
func (s *Server) failOn(err error) {
	if err != nil {
		s.driver.Post(func() { s.node.Fail(err) })
	}
}

// openDisk sets up s.disk, through which the node accesses its folders.
func (s *Server) openDisk(cfg *Config) {
	s.calls = &diskCalls{syncs: s.metrics.syncs, reads: s.metrics.reads}
	var fs osenv.FS = s.folder
	if cfg.Disk != nil {
		fs = cfg.Disk(fs)
	}
	free := cfg.Free
	if free == nil {
		free = s.folder.data.Free
	}
	s.disk = osenv.NewDisk(timedFS{below: fs, calls: s.calls}, s.calls.timedFree(free), s.driver)
	if journal := s.folder.journal; !journal.SharesSpace(s.folder.data) {
		s.journalFree = s.disk.WatchFree(s.calls.timedFree(journal.Free))
	}
	s.disk.TellShortage(s.shortOfFiles)
	s.disk.TellDenied(s.failOn)
	if _, err := free(); err != nil && cfg.Node.ReserveBytes > 0 {
		s.log.Warn("the node keeps no reserve of room on its disk", "data", cfg.Data, "error", err,
			"try", "watch the room there by other means: a node whose disk is full stops")
	}
}

const (
	// otherFiles is the number of file descriptors reserved for everything but data files and
	// incoming connections from clients and peers, for example for outgoing connections.
	otherFiles = 64
	// MaxMonitors limits the connections to the monitoring endpoints. They count towards
	// otherFiles.
	MaxMonitors = 16
)

// limitConnections caps incoming connections, so that they cannot use up the file descriptors that
// data files need. Of the descriptors that data files leave spare, otherFiles are held back, but
// never more than half. Connections get the rest.
func (s *Server) limitConnections(journalFiles int) {
	const segmentFiles = math.MaxInt
	spare := osenv.SpareFiles(journalFiles, segmentFiles)
	connections := max(1, spare/2, spare-otherFiles)
	s.network.LimitTo(connections, func() {
		s.log.Warn("further connections have to wait until others end", "connections", connections,
			"try", "fewer clients, or a higher limit on open files (ulimit -n)")
	})
}

// shortOfFiles logs that disk operations are waiting because no file descriptor is free.
func (s *Server) shortOfFiles(err error) {
	s.log.Error("the disk waits until more files can be opened", "error", err,
		"try", "see what has so many files open on this machine; a higher limit on open files (ulimit -n)")
}

// Address is the HOST:PORT at which the server listens.
func (s *Server) Address() string { return s.address }

// Syncs counts the disk syncs of the server.
func (s *Server) Syncs() uint64 { return s.disk.Syncs() }

// Serves reports whether the node serves clients. It does so once it has recovered, or has joined a
// cluster.
func (s *Server) Serves() (serves bool) {
	s.driver.Do(func() { serves = s.node.Node.Serves() })
	return serves
}

// Failed is closed when the node has failed; Err then returns the cause.
func (s *Server) Failed() <-chan struct{} { return s.node.failed }

// Err returns why the node has failed. Call it only after Failed is closed.
func (s *Server) Err() error { return s.node.Node.Failed() }

// Belongs reports whether the node belongs to a cluster. A new node belongs to none until it joins
// or founds one. Call Belongs only after Kill.
func (s *Server) Belongs() bool {
	_, id := s.node.Identity()
	return id != 0
}

// drainTime is how long Shutdown waits for queued writes. The next start repeats the rest from the journal.
const drainTime = 2 * time.Second

// Shutdown lets other nodes take over the node's leaderships, and then ends the server. When ctx
// ends, Shutdown no longer waits for the other nodes.
func (s *Server) Shutdown(ctx context.Context) error {
	begun := time.Now()
	s.registry.drain(ctx) // first, because a node that hands over refuses the keeper's requests
	if s.driver.Post(s.node.Shutdown) {
		select {
		case <-s.node.done:
		case <-s.node.failed:
		case <-ctx.Done():
		}
	}
	s.end(func() {
		limit, cancel := context.WithTimeout(ctx, drainTime)
		defer cancel()
		s.disk.Drain(limit)
	})
	s.log.Info("node stopped", "after", time.Since(begun))
	return ctx.Err()
}

// Kill ends the server immediately, as if its process were killed. Only writes in progress still
// finish.
func (s *Server) Kill() { s.end(func() {}) }

// end stops the node and closes its connections. It calls drain before it closes the disk.
func (s *Server) end(drain func()) {
	s.stop.Do(func() {
		s.driver.Stop()
		s.node.note.stop()
		s.registry.stop()
		s.stopLookups()
		s.kafka.Close()
		s.network.Close()
		s.audit.Close()
		drain()
		s.disk.Close()
		if err := s.folder.Close(); err != nil {
			s.log.Warn("close the data folder", "err", err)
		}
	})
}

// monitoredProcess is a node that reports when it has failed or finished. It checks that after
// every Flush.
type monitoredProcess struct {
	*broker.Node
	failed, done       chan struct{}
	saidFail, saidDone bool
	access             *published
	note               *noteKeeper
}

func (w *monitoredProcess) Flush() {
	w.Node.Flush()
	w.access.refresh(w.Node)
	w.note.refresh(w.Node)
	if w.Node.Failed() != nil && !w.saidFail {
		w.saidFail = true
		close(w.failed)
	}
	if w.Node.Done() && !w.saidDone {
		w.saidDone = true
		close(w.done)
	}
}

// seed returns the random seed for this run of the node.
func seed() uint64 {
	var b [8]byte
	// rand.Read never fails.
	_, _ = rand.Read(b[:])
	return binary.LittleEndian.Uint64(b[:])
}

var _ env.Process = (*monitoredProcess)(nil)

// Inspect describes the replicas of the node, like broker.Node.Inspect.
func (s *Server) Inspect() (views []broker.GroupView) {
	s.driver.Do(func() { views = s.node.Node.Inspect() })
	return views
}

// Node returns the node's id, or 0 while it has none.
func (s *Server) Node() (id api.NodeID) {
	s.driver.Do(func() { _, id = s.node.Identity() })
	return id
}

func allCodecs() batch.Codecs {
	return batch.NewCodecs(batch.NewGzip(), batch.NewSnappy(), batch.NewLZ4(), zstd.New())
}
