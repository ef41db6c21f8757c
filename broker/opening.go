package broker

import (
	"errors"
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/trace"
)

// Errors that keep a node from starting.
var (
	// ErrNoCluster: the disk is empty, and the node was not told to found or join a cluster.
	ErrNoCluster = bootstrap.ErrNoCluster
	// ErrWrongCluster: the node was told to join a cluster, but its disk belongs to another one.
	// Start the node without --join, or with another folder.
	ErrWrongCluster = errors.New("the data folder belongs to another cluster")
	// ErrIdentity: there is a journal, but the node's identity is missing or damaged. Move the
	// folder away and join again; the node gets a new identity.
	ErrIdentity = bootstrap.ErrIdentity
	// ErrMixed: the identity and the journal do not belong together. Perhaps one of the two was
	// copied from another node, or restored from an old backup. Restore files that belong together,
	// or move the data folder away and join again.
	ErrMixed = errors.New("the data folder has the identity of one node and the journal of another: put back what belongs together, or move the data folder away and join the cluster again")
)

// open loads the node's identity and journal, or founds or joins a cluster if the disk is empty.
// Then it calls openData.
func (n *Node) open(world World) {
	cfg := bootstrap.Config{
		Address: n.cfg.Address, Rack: n.cfg.Rack, Init: n.cfg.Init, Join: n.cfg.Join, SegmentBytes: n.cfg.SegmentBytes, Level: n.cfg.Level,
		Journal: journal.Options{
			FileBytes: n.cfg.JournalFileBytes,
			Files:     n.cfg.JournalFiles,
			ReadBytes: int64(min(n.cfg.memoryShares().Recovery, n.limits.RecoveryBytes)),
			Limits:    n.limits,
			HasSpace:  func(bytes int64) bool { return world.Disk.Free()-bytes >= n.cfg.ReserveBytes },
			Compute:   n.jobs.RunNow,
			Salt:      world.Random.Uint64,
			Fail:      n.Fail,
			Trace:     n.trace,
		},
	}
	bootstrap.Start(cfg, bootstrapHost{n}, bootstrap.World{
		Files: n.disk, Clock: world.Clock, Random: world.Random, Trace: n.trace, Accepts: world.accepts,
	}, n.openData)
}

// bootstrapHost implements bootstrap.Host.
type bootstrapHost struct{ node *Node }

func (s bootstrapHost) Call(to env.Endpoint, q *api.Request, done func(*api.Response)) {
	s.node.calls.ask(to, q, done)
}
func (s bootstrapHost) After(wait env.Time, do func()) { s.node.clock.callAfter(wait, do) }
func (s bootstrapHost) Fail(err error)                 { s.node.Fail(err) }
func (s bootstrapHost) Opened(j *journal.Journal)      { s.node.journal = j }

func (s bootstrapHost) Belongs(who bootstrap.Identity, joined bool) {
	s.node.identity, s.node.reader.Node = who, who.Node
	if !joined {
		s.node.strangers.askJoinTargets()
	}
}

// openData opens every replica whose state is recorded in the journal.
func (n *Node) openData() {
	if image := n.journal.Image(api.MetaGroup); image != nil && image.Replica != n.identity.Replica {
		n.Fail(fmt.Errorf("%w: replica %d of the meta group is this node's, and the journal is of replica %d",
			ErrMixed, n.identity.Replica, image.Replica))
		return
	}
	n.announcer.load(func() {
		n.clock.callAfter(announcePause, n.announcer.watch)
		n.keeper.removeLeftovers(n.keeper.openReplicas)
	})
}

// serve is called once all replicas are open. A node at a new address first has to prove it.
func (n *Node) serve() {
	if n.proven {
		n.beginServing()
		return
	}
	n.announcer.whenProven = n.beginServing
	n.announcer.proveAddress()
}

// beginServing begins normal operation. It also rebuilds metaGroup.tombstones, the list of deleted
// raft groups that the journal still remembers.
func (n *Node) beginServing() {
	n.serving = true
	for _, id := range n.journal.Groups() {
		if n.journal.Image(id).Replica == 0 && n.directory.isDeleted(id) {
			n.meta.addTombstone(id)
		}
	}
	n.trace(trace.Event{Level: trace.Info, Name: "node serves", Detail: fmt.Sprintf("node %d of cluster %s", n.identity.Node, n.identity.Cluster)})
	n.meta.replicasDue = true
	n.meta.group.replica.NeedPump()
	n.announcer.announceNewRack()
}
