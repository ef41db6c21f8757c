// Package bootstrap reads a node's identity from its disk. It opens the journal of an existing
// node, founds a cluster, or asks a cluster to let the node join.
//
// The order in which it creates files distinguishes a new disk from a damaged one: the journal
// first, then the identity. So a node with an identity had a journal. If the journal is missing, it
// was lost, and with it the votes and log entries that the node has promised to keep. A journal on a disk
// of its own is tied to its data folder before that; see PairingFile.
//
// This package is not a stable API.
package bootstrap

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/trace"
)

// Errors that prevent a node from starting.
var (
	// ErrNoCluster: the disk is empty, and the node was not told to found a cluster or to join one.
	ErrNoCluster = errors.New("the data folder is empty: found a new cluster with --init, or join one with --join HOST:PORT")
	// ErrIdentity: there is a journal, but the node's identity is missing or damaged. Move the
	// folder away and join again; the node gets a new identity.
	ErrIdentity = errors.New("the file identity is missing or damaged, and without it the journal cannot be trusted: move the data folder away and join the cluster again")
	// ErrRecovering: the recovery of this folder was interrupted. Run it again.
	ErrRecovering = errors.New("the recovery of this data folder was interrupted: run 'reprise recover' on it again")
)

const (
	// JournalFolder holds the files of the journal.
	JournalFolder = "journal/"
	// GroupsFolder holds the logs of the raft groups.
	GroupsFolder = "groups/"
)

// Config says what to do with an empty disk.
type Config struct {
	Address env.Endpoint
	Rack    string
	// BrokerID, if not nil, becomes part of a new token; see meta.WithBrokerID.
	BrokerID *int32
	// Init founds a cluster, once every node in Join and in Former has answered that it knows none.
	Init bool
	Join []env.Endpoint
	// Former is the zero value if the machine remembers nothing.
	Former Former
	// Listen makes the node wait for searchTime before it founds a cluster.
	Listen bool
	// Replace lets the node join at a member's address. Otherwise it fails there with ErrAddressTaken.
	Replace bool
	// Eager shortens the pause between two attempts to join.
	Eager bool
	// SegmentBytes is the default segment size of a new cluster.
	SegmentBytes uint64
	// Level is the highest cluster level (version of the log formats) that this node supports. A
	// new cluster starts at that level, and a joining node reports it to the cluster.
	Level   api.Level
	Journal journal.Options
	// Paired: the journal can be lost or mixed up apart from the data folder, so both need a PairingFile.
	Paired bool
}

// mayBegin reports whether a node with an empty disk was told how to get a cluster.
func (c *Config) mayBegin() bool { return c.Init || len(c.Join) > 0 }

// Host is the interface through which bootstrap calls back into the starting node.
type Host interface {
	// Call sends a request to another node, and calls done once.
	Call(to env.Endpoint, q *api.Request, done func(*api.Response))
	// After calls the callback after the given delay.
	After(wait env.Time, do func())
	Fail(error)
	// Opened is called with the journal once it is open. On a new node, Opened is called before
	// Belongs. On a node that already has an identity, the order is reversed.
	Opened(*journal.Journal)
	// Belongs is called when the disk says that the node belongs to a cluster. joined is true if
	// the cluster has just accepted the node.
	Belongs(who Identity, joined bool)
	// Knows is called when a node without an identity has learned something about a cluster.
	Knows(Knowledge)
	// ExpectedBy returns the address of a node that has sent this one a message for a member of its cluster, or "".
	ExpectedBy() env.Endpoint
}

// Knowledge is what a node without an identity can tell another that wants to found a cluster.
type Knowledge int

const (
	// NothingYet: the node has not read its data folder, and may well be a member of a cluster.
	NothingYet Knowledge = iota
	// NoCluster: the folder is empty, and the node has heard of no cluster.
	NoCluster
	// SomeCluster: the folder is empty, but the node has heard of a cluster, or is founding one.
	SomeCluster
)

// World holds the disk, clock, random source and trace sink of the starting node.
type World struct {
	Files *files.Files
	Clock env.Clock
	// Random is the source of new cluster ids, and of the token with which a node identifies itself
	// when it joins. Its Read must never fail.
	Random io.Reader
	Trace  trace.Sink
	// Accepts reports whether something at an address accepted the connection of the latest Call.
	Accepts func(env.Endpoint) bool
}

// start is one attempt to find the node's identity and journal.
type start struct {
	Host
	World
	cfg     Config
	done    func()
	journal *journal.Journal

	token  []byte
	search search
	// reachable: an answer has arrived, so cfg.Address leads to this node.
	reachable bool
	// warnAt is the earliest time of the next warning.
	warnAt env.Time
	// members is the highest number of nodes that the cluster has had, and grewAt is when the node learned that.
	members int
	grewAt  env.Time
}

// Start reads the node's identity from disk, or gets one by founding or joining a cluster. It calls
// done when the node has a journal and belongs to a cluster.
func Start(cfg Config, host Host, world World, done func()) {
	if e := meta.CheckRack(cfg.Rack); e != nil {
		host.Fail(e)
		return
	}
	if id := cfg.BrokerID; id != nil && *id < 0 {
		host.Fail(fmt.Errorf("a broker id is 0 or more, not %d", *id))
		return
	}
	s := &start{Host: host, World: world, cfg: cfg, done: done}
	s.checkPair(s.readIdentity)
}

func (s *start) readIdentity() {
	s.Files.Load(IdentityFile, 0, maxIdentityBytes, func(data []byte, err error) {
		switch {
		case errors.Is(err, env.ErrNotExist):
			s.begin(false)
		case err != nil:
			s.Fail(fmt.Errorf("read %s: %w", IdentityFile, err))
		default:
			s.load(data)
		}
	})
}

// load starts the node from the contents of its identity file. An identity that a crash left half
// written counts as missing. A valid one is first rewritten and synced, because the previous
// process may have died before its sync.
func (s *start) load(data []byte) {
	who, ok := DecodeIdentity(data)
	if !ok {
		s.unlessRecovering(func() { s.begin(true) })
		return
	}
	s.write(IdentityFile, who, func() {
		s.Files.Remove(tokenFile) // a power loss may have undone its earlier removal
		s.Belongs(who, false)
		s.endRecovery(who, func() {
			s.openJournal(true, s.done)
		})
	})
}

// unlessRecovering fails if it is a recovery that has made the identity invalid.
func (s *start) unlessRecovering(then func()) {
	s.Files.Load(RecoveryFile, 0, 1, func(_ []byte, err error) {
		if !errors.Is(err, env.ErrNotExist) {
			s.Fail(cmp.Or(err, ErrRecovering))
			return
		}
		then()
	})
}

// endRecovery removes RecoveryFile, so that the next recovery is not taken for a repeat of the last.
func (s *start) endRecovery(who Identity, then func()) {
	if !who.Recovered() {
		then()
		return
	}
	s.Files.Remove(RecoveryFile)
	Sync(s.Files, IdentityFile, s.Fail, then)
}

// begin creates a journal and then an identity on an empty disk. torn is true if there is a
// half-written identity.
func (s *start) begin(torn bool) {
	told := s.cfg.mayBegin()
	s.Files.List(JournalFolder, func(entries []env.FileInfo, err error) {
		if err != nil || len(entries) == 0 && !told {
			s.Fail(cmp.Or(err, ErrNoCluster))
			return
		}
		s.openJournal(false, func() {
			switch {
			case len(s.journal.Groups()) > 0:
				s.Fail(ErrIdentity)
				return
			case !told:
				s.Fail(ErrNoCluster)
				return
			case torn:
				s.Files.Remove(IdentityFile)
			}
			s.identify()
		})
	})
}

// create writes an identity to a new file, and calls then() when the file is durable.
func (s *start) create(name string, who Identity, then func()) {
	s.Files.Create(name, 0)
	s.write(name, who, then)
}

// write writes an identity to its file, and calls then() when the file and its directory entry are
// durable.
func (s *start) write(name string, who Identity, then func()) {
	s.Files.WriteAt(name, 0, who.Encode())
	Sync(s.Files, name, s.Fail, then)
}

// Sync syncs a file, and then its folder, so that the directory
// entry is durable, too. It calls then() on success, and fail() on an error.
func Sync(files *files.Files, name string, fail func(error), then func()) {
	files.Sync(name, func(err error) {
		if err != nil {
			fail(fmt.Errorf("write %s: %w", name, err))
			return
		}
		files.Sync(env.Above(name), func(err error) {
			if err != nil {
				fail(fmt.Errorf("write %s: %w", name, err))
				return
			}
			then()
		})
	})
}

// openJournal opens the journal. If there is none, it creates one, or fails if the journal must
// exist.
func (s *start) openJournal(must bool, then func()) {
	options := s.cfg.Journal
	options.Folder, options.MustExist = JournalFolder, must
	journal.Open(s.Files, options, func(j *journal.Journal, err error) {
		if err != nil {
			s.Fail(err)
			return
		}
		s.journal = j
		s.Opened(j)
		then()
	})
}
