package cluster

import (
	"fmt"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
)

// firstLevel returns the highest cluster level that a newly added node supports. Only the
// initial nodes of a plan may run an older release.
func (c *Cluster) firstLevel() api.Level {
	if c.run.Plan.Config.Older && len(c.Nodes) < c.run.Plan.Nodes {
		return api.Level(c.run.Plan.Config.OlderLevel)
	}
	return api.HighestLevel
}

// MayInstall reports whether the node may switch to a release that supports cluster levels up to
// the given one. An upgrade is always allowed. A downgrade is allowed only for a member of the
// cluster, and only while another node runs a release that is at least as old. That other node
// keeps the cluster from raising its level above the given one.
func (n *Node) MayInstall(level api.Level) bool {
	return n.level != level && (level > n.level || n.MemberID() != 0 && n.cluster.heldDown(level, n))
}

// Install restarts the node with another release. level is the highest cluster level that this
// release supports. The node keeps this release when it restarts later.
func (n *Node) Install(level api.Level) {
	n.Kill()
	n.level = level
	n.Boot()
}

// heldDown reports whether any node other than the given one runs a release that keeps the cluster
// from rising above a level.
func (c *Cluster) heldDown(level api.Level, besides *Node) bool {
	for _, n := range c.Nodes {
		if n != besides && n.boundsLevel() && n.level <= level {
			return true
		}
	}
	return false
}

// boundsLevel reports whether the node's release limits the cluster level. A lost node counts until its removal.
func (n *Node) boundsLevel() bool { return !n.removed && !n.retired || n.MemberID() != 0 }

// Level returns the cluster level that must be reached: the highest one that all nodes support.
func (c *Cluster) Level() api.Level {
	level := api.HighestLevel
	for _, n := range c.Nodes {
		if n.boundsLevel() {
			level = min(level, n.level)
		}
	}
	return max(level, c.run.Oracle.Level(api.MetaGroup))
}

// describeReleases describes the current cluster level, and which nodes run the old release.
func (c *Cluster) describeReleases() string {
	var old []string
	for _, n := range c.Nodes {
		if n.boundsLevel() && n.level < api.HighestLevel {
			old = append(old, fmt.Sprintf("%s (up to level %d)", n.Host.Name, n.level))
		}
	}
	level := c.run.Oracle.Level(api.MetaGroup)
	if len(old) == 0 {
		return fmt.Sprintf("the cluster has level %d, and no node of it runs the old release", level)
	}
	return fmt.Sprintf("the cluster has level %d while the old release still runs on %s; the level may rise only when all nodes support it",
		level, strings.Join(old, ", "))
}
