package broker

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/trace"
)

// This file holds what a node does about the members whose address it has taken.

// replacer takes the place of this node's predecessors, which are the members whose address the node has taken. It
// sends an operator's requests: it drains a predecessor, moves its replicas, and removes it. Each step follows from
// the metadata, so a replacement goes on after any crash, and under a leader of an earlier release.
type replacer struct {
	*self
	calls     *calls
	directory *directory
	meta      *metaGroup
	roster    *roster
	// waiting counts the requests without an answer. The next step waits for them.
	waiting int
	// sizes has the sizes of the logs, and sizesAt is the tick at which the node asks for them again.
	sizes   core.LogSizes
	sizesAt uint64
	// replacing lists the predecessors whose replacement this process has logged the beginning of.
	replacing []api.NodeID
	// warnAt is the earliest tick of the next warning.
	warnAt uint64
}

// The intervals of a replacement, in ticks.
const (
	replaceEvery     = 4
	measureLogsEvery = 200
	remindEvery      = 1200
)

// ReplacementView is what is left of the members whose address a node has taken, for monitoring.
type ReplacementView struct {
	// Left counts their replicas and their votes in the meta group.
	Left int
	// Stuck is the part of Left that waits for an operator, or for a node that is down.
	Stuck int
}

// Replacement returns what is left of the members whose address the node has taken. It changes nothing.
func (n *Node) Replacement() (v ReplacementView) {
	for _, old := range n.replacer.predecessors() {
		left := len(n.meta.state.ReplicasOn(old.ID)) + countTrue(n.replacer.votes(old))
		v.Left += left
		if !n.replacer.replaces(old) {
			v.Stuck += left
			continue
		}
		plan := n.replacer.plan(old)
		v.Stuck += len(plan.NoMajority) + len(plan.NoTarget)
	}
	return v
}

// predecessors returns the members whose address this node has taken.
func (r *replacer) predecessors() (list []*meta.Node) {
	me := r.meta.state.Node(r.identity.Node)
	if me == nil || !r.meta.hasState() {
		return nil
	}
	for _, node := range r.meta.state.Nodes() {
		// A node may have announced a new address that the metadata does not have yet.
		isHere := node.SharesAddress(me) && r.directory.locationOf(node).at == r.cfg.Address
		if isHere || node.ReplacedBy == me.ID {
			list = append(list, node)
		}
	}
	return list
}

// replaces reports whether this node is to take the place of a predecessor.
func (r *replacer) replaces(old *meta.Node) bool {
	me := r.meta.state.Node(r.identity.Node)
	// A node that was there first has data. It takes its place back only from a replacement that has begun.
	entitled := me.ID > old.ID || me.Draining || old.Draining
	return old.ReplacedBy == me.ID || r.cfg.EmptyFolder == EmptyFolderReplace && entitled
}

// votes reports whether a node is a voter of the meta group. The metadata learns of a change only after raft.
func (r *replacer) votes(node *meta.Node) bool {
	conf, _ := r.meta.group.replica.Conf()
	return node.Voter || slices.Contains(slices.Concat(conf.GetVoters(), conf.GetVotersOutgoing()), uint64(node.MetaReplica()))
}

// checkWhole returns an error while a predecessor has a replica or a vote.
func (r *replacer) checkWhole() error {
	for _, old := range r.predecessors() {
		held := len(r.meta.state.ReplicasOn(old.ID))
		switch {
		case held == 0 && !r.votes(old):
		case !r.replaces(old):
			return errors.New(r.advice(old))
		default:
			state := fmt.Sprintf("it has yet to take over %s", r.holdings(old))
			return fmt.Errorf("the node replaces node %d: %s", old.ID, cmp.Or(obstacle(old, r.plan(old)), state))
		}
	}
	return nil
}

// tick takes the next step of each replacement.
func (r *replacer) tick() {
	if r.clock.ticks%replaceEvery != 0 || r.waiting > 0 || !r.meta.hasState() {
		return
	}
	predecessors := r.predecessors()
	r.logEnds(predecessors)
	// Without the leader, the metadata and the list of nodes that are down may be old.
	if len(predecessors) == 0 || !r.roster.isInTouch() {
		return
	}

	// The latest comes first, because the moves of an earlier one may wait for replicas on it.
	window := core.MoveWindow{Sizes: r.sizes}
	for _, old := range slices.Backward(predecessors) {
		switch {
		case old.Removing:
		case !r.replaces(old):
			r.warn(trace.Event{Level: trace.Warn, Name: "the node has taken the address of another", Detail: r.advice(old)})
		case r.roster.isDown(old.ID):
			r.step(old, &window)
		case old.ReplacedBy == r.identity.Node && r.hears(old):
			// This node has moved on, and the folder of its predecessor has come back at the former address.
			r.ask(&api.DrainNodeRequest{Node: uint64(old.ID), Undo: true})
		}
	}
}

// hears reports whether a node has sent a message lately, from another address than this node's.
func (r *replacer) hears(node *meta.Node) bool {
	last, seen := r.directory.sightings[node.ID]
	return seen && last.at != r.cfg.Address && r.clock.ticks-last.tick < r.cfg.stretch(silentTicks)
}

func (r *replacer) step(old *meta.Node, window *core.MoveWindow) {
	state := r.meta.state
	me := state.Node(r.identity.Node)
	r.logBeginning(old)

	level := state.Level()
	records := level >= api.ProductionLevel
	marked := old.ReplacedBy == me.ID || !records && old.Draining || level < api.IntegrityLevel
	switch {
	case !marked:
		r.ask(&api.DrainNodeRequest{Node: uint64(old.ID), ReplacedBy: uint64(me.ID)})
	case !records && me.Draining && me.ID < old.ID:
		// This node's folder has come back. Without a record, meta has not ended this node's own replacement.
		r.ask(&api.DrainNodeRequest{Node: uint64(me.ID), Undo: true})
	case len(state.ReplicasOn(old.ID)) > 0:
		r.moveReplicas(old, window)
	default:
		r.ask(&api.RemoveNodeRequest{Node: uint64(old.ID)})
	}
}

// moveReplicas begins as many moves as a drain would have under way.
func (r *replacer) moveReplicas(old *meta.Node, window *core.MoveWindow) {
	plan := r.plan(old)
	if why := obstacle(old, plan); why != "" {
		r.warn(trace.Event{Level: trace.Warn, Name: "replacement is stuck", Detail: why})
	}
	if len(plan.Moves) > 0 && r.clock.ticks >= r.sizesAt {
		r.measureLogs()
		return
	}

	for _, p := range plan.Changing {
		window.Add(uint64(p.Group))
	}
	for _, move := range plan.Moves {
		p := move.Partition
		// To redirect a move takes no more room, and the moves that fill the window may be waiting for that.
		if !p.Changing() && !window.Admits(uint64(p.Group)) {
			continue
		}
		window.Add(uint64(p.Group))
		r.ask(&api.MoveReplicaRequest{
			Topic:     &api.TopicRef{Id: uint64(p.Topic.ID)},
			Partition: int32(p.Number),
			From:      uint64(old.ID),
			To:        uint64(move.To),
		})
	}
}

func (r *replacer) plan(old *meta.Node) meta.ReplacementPlan {
	return r.meta.state.PlanReplacement(old.ID, r.identity.Node, append(r.roster.downNodes(), old.ID))
}

// measureLogs asks the live nodes for the sizes of their logs, which set the pace.
func (r *replacer) measureLogs() {
	r.sizesAt = r.clock.ticks + measureLogsEvery
	var answers []*api.DescribeNodeResponse
	for _, node := range r.meta.state.Nodes() {
		if !r.roster.isDown(node.ID) {
			r.send(node.ID, &api.DescribeNodeRequest{}, func(response *api.Response) {
				answers = append(answers, response.GetDescribeNode())
				r.sizes = core.SizesOf(answers)
			})
		}
	}
}

// ask sends a request to the leader of the meta group. After a refusal, the next step decides again.
func (r *replacer) ask(body api.RequestBody) {
	if leader, ok := r.directory.leaderOf(api.MetaGroup); ok {
		r.send(leader, body, func(*api.Response) {})
	}
}

func (r *replacer) send(node api.NodeID, body api.RequestBody, done func(*api.Response)) {
	to, known := r.directory.addressOf(node)
	if !known {
		return
	}
	if node == r.identity.Node {
		to = ownEndpoint
	}
	r.waiting++
	r.calls.send(to, api.NewRequest(body), func(response *api.Response) {
		r.waiting--
		done(response)
	})
}

func (r *replacer) logBeginning(old *meta.Node) {
	if slices.Contains(r.replacing, old.ID) {
		return
	}
	r.replacing = append(r.replacing, old.ID)
	detail := fmt.Sprintf("node %d takes over %s from node %d", r.identity.Node, r.holdings(old), old.ID)
	if level := r.meta.state.Level(); level < api.ProductionLevel {
		detail += fmt.Sprintf(". A cluster at level %d keeps no record of that, so keep this node's address and "+
			"--empty-folder replace until the end, and set the old node's own settings again", level)
	}
	r.trace(trace.Event{Level: trace.Info, Name: "replacement begun", Detail: detail})
}

func (r *replacer) logEnds(predecessors []*meta.Node) {
	r.replacing = slices.DeleteFunc(r.replacing, func(id api.NodeID) bool {
		old := r.meta.state.Node(id)
		if slices.Contains(predecessors, old) {
			return false
		}
		detail := fmt.Sprintf("node %d is removed from the cluster", id)
		if old != nil {
			detail = fmt.Sprintf("node %d stays in the cluster, at %s; see cluster status", id, r.directory.locationOf(old).at)
		}
		r.trace(trace.Event{Level: trace.Info, Name: "replacement ended", Detail: detail})
		return true
	})
}

// warn logs an event, unless there was a warning lately.
func (r *replacer) warn(e trace.Event) {
	if r.clock.ticks >= r.warnAt {
		r.warnAt = r.clock.ticks + remindEvery
		r.trace(e)
	}
}

func (r *replacer) holdings(old *meta.Node) string {
	text := fmt.Sprintf("%d replicas", len(r.meta.state.ReplicasOn(old.ID)))
	if r.votes(old) {
		text += " and a vote in the meta group"
	}
	return text
}

// advice says what an operator can do about a predecessor that this node does not replace.
func (r *replacer) advice(old *meta.Node) string {
	state := fmt.Sprintf("node %d has the address %s of node %d, which is missing with %s", r.identity.Node, r.cfg.Address, old.ID, r.holdings(old))
	remove := fmt.Sprintf("run 'reprise cluster drain --node %d' and 'reprise cluster remove --node %[1]d'", old.ID)
	if old.ID > r.identity.Node {
		return fmt.Sprintf("%s. If node %d joined while this node's volume was not mounted, %s", state, old.ID, remove)
	}
	return fmt.Sprintf("%s. If the data of node %d is lost, restart this node with --empty-folder replace, or %s", state, old.ID, remove)
}

// obstacle says what a replacement cannot do by itself, or returns "".
func obstacle(old *meta.Node, plan meta.ReplacementPlan) string {
	switch {
	case len(plan.NoMajority) > 0:
		return fmt.Sprintf("%d partitions have no majority without node %d, among them %s. Start the nodes that are down, "+
			"or mount the old volume. If neither is possible, see 'reprise cluster recover --help'",
			len(plan.NoMajority), old.ID, plan.NoMajority[0])
	case len(plan.NoTarget) > 0:
		return fmt.Sprintf("no live node can take the replicas that node %d has of %d partitions, among them %s. "+
			"Start or add a node, undo a drain, or lower the replication factor", old.ID, len(plan.NoTarget), plan.NoTarget[0])
	}
	return ""
}
