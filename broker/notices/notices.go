// Package notices tells a node's operator which other nodes are lost, which groups have no leader,
// and which groups the node leads.
//
// A notice comes when a change has lasted for a while, and again when it is over. There may be
// thousands of partitions, so a notice gives their number and names only a few.
//
// This package is not a stable API.
package notices

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
)

const (
	// A node counts as lost if messages from it were expected, and none came for lostTicks. A group
	// counts as leaderless after leaderlessTicks, which is longer than an election takes.
	lostTicks       = 40
	leaderlessTicks = 60
	// Notices are rate-limited so that a flapping condition does not flood the log: noticeBurst in
	// a row, then one every noticePause ticks.
	noticeBurst = 6
	noticePause = 600
	// maxNamed limits the partitions that one notice names.
	maxNamed = 5
)

// Notices logs lost nodes, leaderless groups and leadership changes for the operator. It remembers
// what it has logged, so that it reports only changes.
type Notices struct {
	// Tick is the length of a tick.
	Tick env.Time
	Tell trace.Sink
	// Name returns the name of a group's partition, such as orders/2.
	Name func(api.GroupID) string

	now   uint64
	nodes []Node
	peers map[api.NodeID]*peer
	// The logging state of three conditions, in this order: the meta group has no leader; some
	// partitions have no leader; this node has gained or lost leadership of partitions.
	meta, partitions, leadership notice
}

// Node is another node of the cluster.
type Node struct {
	ID api.NodeID
	At env.Endpoint
	// Heard is the tick of the node's last message.
	Heard uint64
	// Expected is true if the node should be sending messages now.
	Expected bool
}

// Group records what the operator was told about one raft group.
type Group struct {
	// leaderless is the tick since which the group has known no leader, 0 if it knows one.
	leaderless uint64
	// leads: the operator was told that the node leads the group.
	leads bool
}

// Replica is a group's replica on this node.
type Replica struct {
	Group   api.GroupID
	Told    *Group
	Replica api.ReplicaID
	Term    api.Term
	Leads   bool
	// Led is true if the replica knows a leader.
	Led bool
	// Leader is the leader's node, 0 if that is unknown.
	Leader api.NodeID
	// DiskTicks is how much longer an election may take because disks are slow.
	DiskTicks uint64
}

// notice tracks one condition, such as a lost node, whose start and end are logged.
type notice struct {
	told  bool
	since uint64 // the tick at which the condition began
	// spent is the level of a leaky bucket that limits the rate of messages. Each message adds 1,
	// and every noticePause ticks take 1 away.
	spent int
	// at is the tick from which the current noticePause is counted.
	at uint64
}

// afford reports whether the rate limit allows another message now, and counts the message if so.
func (s *notice) afford(now uint64) bool {
	for ; s.spent > 0 && now-s.at >= noticePause; s.at += noticePause {
		s.spent--
	}
	if s.spent == noticeBurst {
		return false
	}
	if s.spent++; s.spent == 1 {
		s.at = now
	}
	return true
}

// mustTell takes the current value of the condition, and reports whether to log it now: the value
// must differ from the last one logged, and the rate limit must allow a message. If so, it records
// the value as logged.
func (s *notice) mustTell(is bool, now uint64) bool {
	if is == s.told || !s.afford(now) {
		return false
	}
	s.told = is
	return true
}

// peer is another node, and what the operator was told of it.
type peer struct {
	notice
	// lost: the node was found to be silent at lostAt, and has sent nothing since. The operator may
	// not have been told, because the number of notices is limited.
	lost   bool
	lostAt uint64
	// expected is the tick since which this peer should have been sending messages, or 0 if it has
	// no reason to send any now.
	expected uint64
}

// Look checks for lost nodes, leaderless raft groups and leadership changes, and logs whatever has
// changed since it was last logged. now is the current tick.
func (n *Notices) Look(now uint64, nodes []Node, replicas iter.Seq[Replica]) {
	n.now, n.nodes = now, nodes
	n.lookAtNodes()
	var leaderless, gained, lost []Replica
	count, leads, lasting := 0, 0, false
	for r := range replicas {
		if n.Led(r) {
			r.Told.leaderless = 0
		} else if r.Told.leaderless == 0 {
			r.Told.leaderless = now
		}
		gone := r.Told.leaderless != 0 && now-r.Told.leaderless >= leaderlessTicks+r.DiskTicks
		if r.Group == api.MetaGroup {
			n.tellOfMeta(r, gone)
			continue
		}
		count++
		lasting = lasting || gone
		if r.Told.leaderless != 0 {
			leaderless = append(leaderless, r)
		}
		if r.Leads {
			leads++
		}
		switch {
		case r.Leads && !r.Told.leads:
			gained = append(gained, r)
		case !r.Leads && r.Told.leads:
			lost = append(lost, r)
		}
	}
	n.tellOfLeaderless(leaderless, lasting, count)
	n.tellOfLeadership(gained, lost, leads, count)
}

// Led reports whether the replica knows a leader whose node has not gone silent. r.Led alone is not
// enough, because a learner never starts an election and so never forgets a dead leader.
func (n *Notices) Led(r Replica) bool {
	if !r.Led {
		return false
	}
	p := n.peers[r.Leader]
	return p == nil || !p.lost
}

// lookAtNodes logs the nodes that have gone silent, and those that are heard again.
func (n *Notices) lookAtNodes() {
	before := n.peers
	n.peers = make(map[api.NodeID]*peer) // rebuilt, to drop nodes that have left the cluster
	for _, node := range n.nodes {
		p := before[node.ID]
		if p == nil {
			p = &peer{}
		}
		n.peers[node.ID] = p
		if !node.Expected {
			p.expected = 0
		} else if p.expected == 0 {
			p.expected = n.now
		}
		silent := p.expected != 0 && n.now-max(node.Heard, p.expected) >= lostTicks
		if p.lost {
			silent = node.Heard <= p.lostAt
		} else if silent {
			p.lostAt = n.now
		}
		p.lost = silent
		if !p.mustTell(silent, n.now) {
			continue
		}
		if silent {
			p.since = n.now
			n.Tell(trace.Event{Level: trace.Warn, Name: "node lost", Detail: fmt.Sprintf("node %d at %s has said nothing for %s", node.ID, node.At, n.ago(max(node.Heard, p.expected)))})
		} else {
			n.Tell(trace.Event{Level: trace.Info, Name: "node back", Detail: fmt.Sprintf("node %d at %s, after %s", node.ID, node.At, n.ago(p.since))})
		}
	}
}

// tellOfMeta tells the operator if the meta group has lost or found a leader, or if this node no
// longer leads it.
func (n *Notices) tellOfMeta(r Replica, leaderless bool) {
	if r.Told.leads && !r.Leads {
		n.Tell(trace.Event{Level: trace.Info, Name: "leadership lost", Replica: r.Replica, Term: r.Term})
	}
	r.Told.leads = r.Leads
	s := &n.meta
	if !s.mustTell(leaderless, n.now) {
		return
	}
	if leaderless {
		s.since = r.Told.leaderless
		n.Tell(trace.Event{
			Level: trace.Warn, Name: "the meta group has no majority",
			Detail: fmt.Sprintf("this node has reached no leader of it for %s%s; until it does, topics, nodes and users cannot be changed, and new clients have to wait", n.ago(s.since), n.lostNodes()),
		})
		return
	}
	n.Tell(trace.Event{Level: trace.Info, Name: "the meta group has a majority again", Detail: fmt.Sprintf("node %d leads it, after %s", r.Leader, n.ago(s.since))})
}

// lostNodes names the nodes that are lost.
func (n *Notices) lostNodes() string {
	var lost []string
	for _, node := range n.nodes {
		if n.peers[node.ID].lost {
			lost = append(lost, fmt.Sprint(node.ID))
		}
	}
	if len(lost) == 0 {
		return ""
	}
	return ", and does not hear the nodes " + strings.Join(lost, ", ")
}

// tellOfLeaderless logs how many partitions have no leader, or that all have one again. It warns
// only if lasting is true, meaning that some partition has had no leader for leaderlessTicks.
// Shorter gaps are normal during elections.
func (n *Notices) tellOfLeaderless(list []Replica, lasting bool, count int) {
	s := &n.partitions
	if !s.mustTell(lasting, n.now) {
		return
	}
	if lasting {
		s.since = list[0].Told.leaderless
		n.Tell(trace.Event{Level: trace.Warn, Name: "partitions have no majority", Detail: fmt.Sprintf("%d of the %d with a replica here: %s", len(list), count, n.names(list))})
		return
	}
	n.Tell(trace.Event{Level: trace.Info, Name: "all partitions have a majority again", Detail: fmt.Sprintf("all %d with a replica here, after %s", count, n.ago(s.since))})
}

// tellOfLeadership tells for which partitions the node has gained or lost leadership.
func (n *Notices) tellOfLeadership(gained, lost []Replica, leads, count int) {
	if len(gained)+len(lost) == 0 || !n.leadership.afford(n.now) {
		return
	}
	var changes []string
	if len(gained) > 0 {
		changes = append(changes, fmt.Sprintf("gained %d (%s)", len(gained), n.names(gained)))
	}
	if len(lost) > 0 {
		changes = append(changes, fmt.Sprintf("lost %d (%s)", len(lost), n.names(lost)))
	}
	for _, r := range slices.Concat(gained, lost) {
		r.Told.leads = r.Leads
	}
	n.Tell(trace.Event{Level: trace.Info, Name: "leadership of partitions changed", Detail: fmt.Sprintf("%s; leads %d of the %d with a replica here", strings.Join(changes, ", "), leads, count)})
}

// ago returns the time since a tick.
func (n *Notices) ago(tick uint64) string {
	return fmt.Sprintf("%d s", env.Time(n.now-tick)*n.Tick/env.Second)
}

// names returns the names of the first partitions in a list.
func (n *Notices) names(list []Replica) string {
	var names []string
	for _, r := range list[:min(len(list), maxNamed)] {
		names = append(names, n.Name(r.Group))
	}
	if more := len(list) - len(names); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names, " "), more)
	}
	return strings.Join(names, " ")
}
