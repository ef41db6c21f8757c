package cluster

import (
	"cmp"
	"errors"
	"regexp"
	"strconv"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
)

// NodeFailed: a node stopped by itself although no fault of the plan justifies that.
const NodeFailed oracle.Name = "node-failed"

// restartPause is the time after which a node that stopped by itself is started again.
const restartPause = env.Second

// checkAfterStep runs after each Flush. It ends the node's process if the broker has failed or has
// finished its shutdown.
func (n *Node) checkAfterStep() {
	n.checkStandIn()
	_, n.id = n.broker.Identity()
	n.lastID = cmp.Or(n.id, n.lastID)
	n.Joined = n.Joined || n.id != 0
	if err := n.broker.Failed(); err != nil {
		n.handleStop(err)
		return
	}
	if n.stopping && n.broker.Done() {
		n.Kill()
	}
}

// handleStop handles a node that stopped by itself. Either a fault explains this, or it is a bug.
func (n *Node) handleStop(err error) {
	metaFolder := oracle.FolderOf(api.MetaGroup)
	lacksMeta := errors.Is(err, broker.ErrMetaLost) && n.run.Oracle.IsOvertaken(n.Host.Name)
	switch {
	case errors.Is(err, command.ErrNewer):
		n.run.FailAbout(oracle.AboveLevel, oracle.About(oracle.Releases, oracle.Levels).On(n.Host.Name),
			"%s stops: %s. Its error: %v", n.Host.Name, n.cluster.describeReleases(), err)
		n.Kill()
	case n.run.Excuses().Use(excuse.DiskError, n.lowSpace && errors.Is(err, env.ErrNoSpace) || n.Host.Disk.Failed() && errors.Is(err, env.ErrIO)),
		n.run.Excuses().Use(excuse.DiskError, lacksMeta && n.Host.Disk.Misread(metaFolder)):
		n.run.LogEvent(string(n.Host.Name), "stops: %v", err)
		n.Kill()
		n.bootWhenSpace()
	case errors.Is(err, broker.ErrRemoved) && n.run.Oracle.Meta().Node(n.id) == nil,
		n.standIn != nil && (errors.Is(err, broker.ErrAddressTaken) || errors.Is(err, bootstrap.ErrClusterExists)):
		n.run.LogEvent(string(n.Host.Name), "ends: %v", err)
		n.Retire()
	case n.old.explains(err):
		n.run.LogEvent(string(n.Host.Name), "ends: %v", err)
		n.old.followAdvice()
	case n.JournalDamaged && (errors.Is(err, journal.ErrDamaged) || errors.Is(err, bootstrap.ErrNoJournal) || errors.Is(err, bootstrap.ErrOldJournal)),
		lacksMeta && n.Host.Disk.Had(disk.Damage, metaFolder):
		n.run.LogEvent(string(n.Host.Name), "does not start: %v", err)
		n.Retire()
		n.Replace()
	case n.run.Plan.Unrestricted && (errors.Is(err, segment.ErrDamaged) || errors.Is(err, env.ErrIO) || errors.Is(err, env.ErrNoSpace)),
		errors.Is(err, broker.ErrWrongCluster) && n.mayHearOnlyStrangers(),
		errors.Is(err, broker.ErrAddressTaken) && n.hasSwappedAddress():
		n.run.LogEvent(string(n.Host.Name), "stops: %v", err)
		n.Kill()
		n.run.World.Agenda.After(restartPause, n.Boot)
	default:
		n.run.FailAbout(NodeFailed, aboutError(err).On(n.Host.Name),
			"%s stops with an error that no fault justifies: %v", n.Host.Name, err)
		n.Kill()
		if n.run.BlackBox {
			n.run.World.Agenda.After(restartPause, n.Boot)
		}
	}
}

// mayHearOnlyStrangers reports whether a second cluster may be all that the node has found since its
// start. It must then exit, because it cannot tell whether a recovery has replaced its own cluster.
func (n *Node) mayHearOnlyStrangers() bool {
	return n.run.Plan.Unrestricted && !n.heardPeer && n.cluster.plans(plan.SecondCluster)
}

// hasSwappedAddress reports whether a node that has yet to join has got the address of another node. The cluster may
// still have that node there.
func (n *Node) hasSwappedAddress() bool {
	return !n.Joined && n.Host.Address != n.firstAddress
}

// Unlimited is the size of a disk that is never full.
const Unlimited = -1

// LimitDisk leaves only a given number of free bytes on the node's disk.
func (n *Node) LimitDisk(free int64) {
	n.lowSpace = n.lowSpace || free < n.neededSpace()
	n.Host.Disk.LimitFree(free)
}

// neededSpace returns the free space that a node needs to keep running: its reserve, and room for
// the whole journal if that has not been created yet (journal/02 is missing or empty).
func (n *Node) neededSpace() int64 {
	need := int64(plan.ReserveBytes)
	if c := n.Config(); len(n.Host.Disk.Contents(JournalFolder+"02")) == 0 {
		need += int64(c.JournalFiles) * c.JournalFileBytes
	}
	return need
}

// JournalFolder is the folder of a node's journal.
const JournalFolder = "journal/"

// bootWhenSpace starts a node that stopped on a full disk, once there is space.
func (n *Node) bootWhenSpace() {
	n.run.World.Agenda.After(restartPause, func() {
		switch {
		case n.Host.Up():
		case n.Host.Disk.Free() < n.neededSpace():
			n.bootWhenSpace()
		default:
			n.Boot()
		}
	})
}

// groupInError matches the raft group that a node's error names, or whose folder it names.
var groupInError = regexp.MustCompile(`\bgroup(?: |s/)(\d+)`)

// aboutError returns the subject of the error with which a node has stopped.
func aboutError(err error) oracle.Subject {
	if match := groupInError.FindStringSubmatch(err.Error()); match != nil {
		if group, err := strconv.ParseUint(match[1], 10, 64); err == nil {
			return oracle.About().In(api.GroupID(group))
		}
	}
	return oracle.About()
}
