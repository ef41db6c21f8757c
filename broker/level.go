package broker

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/trace"
)

// A cluster is upgraded node by node. Meanwhile old and new nodes must derive the same state from
// the same logs. So each new kind of command requires a cluster level, a version number like
// Kafka's metadata.version. A log may contain the command only when the cluster has reached this
// level:
//
//	each node sends the highest level that its release supports, in each batch of messages
//	   | the meta group's leader sees that all nodes support a higher level
//	   v
//	an entry of the meta group's log raises the cluster's level
//	   | the leader of another group sees it
//	   v
//	an entry of that group's log raises the group's level
//
// Until the level is raised, nodes can go back to the earlier release.

// Level returns the cluster level as this node knows it. After a start it is too low for a moment.
func (n *Node) Level() api.Level { return n.meta.state.Level() }

// checkLevel stops the node if a log has a higher cluster level than this release supports. The
// node could not understand all commands in that log, and would get a wrong state.
func (g *group) checkLevel() {
	if h, level := g.host, g.machine.level(); level > h.cfg.Level {
		h.Fail(fmt.Errorf("the log of %s has level %d, and this release knows %d: %w", h.directory.groupName(g.id), level, h.cfg.Level, command.ErrNewer))
	}
}

// raiseLevel raises the cluster level if every node's release supports a higher one. Nodes that are
// down count, too, because they may come back with an older release.
func (r *reconciler) raiseLevel() {
	g, state, known := r.meta.group, r.meta.state, r.cfg.Level
	if known <= state.Level() || g.levelProposed {
		return
	}
	for _, node := range state.Nodes() {
		if node.ID == r.identity.Node {
			continue
		}
		heard, ok := r.directory.sightings[node.ID]
		if !ok || r.clock.ticks-heard.tick > r.cfg.stretch(silentTicks) {
			return
		}
		known = min(known, heard.level)
	}
	if known <= state.Level() {
		return
	}
	g.levelProposed = true
	g.propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
		return state.EncodeRaise(tag, now, known), nil
	}, func(response *api.Response) {
		g.levelProposed = false
		if response.GetError() == nil {
			r.trace(trace.Event{Level: trace.Info, Name: "the cluster's level was raised", Detail: fmt.Sprintf("level %d", known)})
		}
	})
}

// adoptLevel proposes that a raft group adopt the current cluster level, if the group is still at a
// lower one. This node must lead the group.
func (r *reconciler) adoptLevel(g *group) {
	level := r.meta.state.Level()
	if g.machine.level() >= level || g.levelProposed {
		return
	}
	g.levelProposed = true
	g.propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
		return command.EncodeLevel(tag, now, level), nil
	}, func(*api.Response) { g.levelProposed = false })
}
