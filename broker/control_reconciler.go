package broker

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/replica"
	"github.com/reprise-mq/reprise/broker/trace"
)

// This file holds the reconciler, which moves replicas, leaders and levels towards what the meta group wants,
// and the probation of nodes that keep failing.

// reconciler regularly compares the raft groups of this node with the state of the meta group. If a
// group differs, it takes one step towards that state. So it continues after any interruption, on
// whichever node leads then.
type reconciler struct {
	*self
	directory *directory
	local     *localGroups
	meta      *metaGroup
	outbox    *outbox
	probation *probation
	roster    *roster
	shutdown  *shutdown
	space     *diskSpace
	speeds    *diskSpeeds
	// scrubbed is the group whose log was scrubbed last.
	scrubbed api.GroupID
	// growing: the command of growGroups is proposed and not applied yet.
	growing bool
}

// reconciliation is what the reconciler remembers of one group.
type reconciliation struct {
	// preferred is the replica that should lead, as the meta group has decided.
	preferred api.ReplicaID
	// balanceAt is the earliest tick at which leadership may move to the preferred replica.
	balanceAt uint64
	// transferNow lets leadership move without waiting for balanceAt.
	transferNow bool
	// preferredLed: the last leader that this replica has seen was the preferred one.
	preferredLed bool
	// yieldAt is the earliest tick at which a demoted or unconfirmed node tries again to give up leadership.
	yieldAt uint64
	// handOverAt is the same for a node whose disk is slow.
	handOverAt uint64
	// levelProposed: an entry that raises the group's cluster level is proposed and not applied
	// yet.
	levelProposed bool
	// retentionProposed: an entry that changes the partition's retention limits, or advances its
	// age, is proposed and not applied yet; see proposeRetention.
	retentionProposed bool
	// campaigns is how many more elections this replica starts without waiting for raft's election
	// timeout. It drops to 0 once there is a leader.
	campaigns int
	// reconciled holds the meta group's applied index and the index of this group's configuration,
	// as of the last time the group's replicas matched the metadata. reconcileReplicas skips the
	// group until either index changes.
	reconciled reconciledAt
	// changing: this node leads the group while its replicas change. The reconciler then looks at the
	// group whenever it ticks, because a move takes several steps.
	changing bool
	// metaConfirmed is the last term in which this node, as the group's leader, brought its
	// metadata up to date with a linearizable read (see confirmMeta).
	metaConfirmed api.Term
	// metaConfirming is set while that read is in flight.
	metaConfirming bool
	// reportedConf is the log index of the last committed configuration that was reported to the meta
	// group.
	reportedConf api.Index
}

// reconciledAt identifies what reconcileReplicas has compared: meta is the applied index of the
// meta group, and conf is the index of the partition's last configuration change.
type reconciledAt struct {
	meta, conf api.Index
}

const (
	// tickEvery is how many ticks a raft group gets in one call of Tick. Fewer calls save CPU,
	// because most groups are idle, and the main cost of ticking one is touching its memory.
	tickEvery = 2
	// reconcileEvery is the number of ticks between two comparisons of a group with the state of
	// the meta group. It must be a multiple of tickEvery, and so must campaignEvery.
	reconcileEvery = 4
	// announceEvery is the highest number of reconcile rounds after which a leader again tells all nodes
	// that it leads. Nodes without a replica of the group may have missed the last announcement.
	announceEvery = 25
	// The preferred leader of a new group calls an election every campaignEvery ticks until
	// there is a leader, at most maxCampaigns times. One election may not be enough, because the
	// other replicas may not have been created yet.
	campaignEvery = 4
	maxCampaigns  = 10
	// lossCampaigns is how often a replica repeats the election that it called when its link to the
	// leader broke, or after a restart. The others may not have been ready to vote the first time.
	lossCampaigns = 3
	// tombstoneEvery is the number of ticks between two attempts to remove the tombstones of
	// deleted raft groups from the journal (see metaGroup.tombstones).
	tombstoneEvery = 20
)

// reconcile takes one step for a group, if it is the group's turn.
func (r *reconciler) reconcile(g *group) {
	r.campaign(g)

	// A group whose replicas are changing does not wait for its turn, because a move takes several steps.
	hasTurn := (r.clock.ticks+uint64(g.id))%reconcileEvery == 0
	if !hasTurn && !g.changing {
		return
	}
	if g.id == api.MetaGroup {
		r.reconcileMeta(g)
		return
	}
	p := r.meta.state.PartitionOf(g.id)
	if p == nil {
		return
	}

	g.applyRecovery(p.Recovery)
	g.wakeIfLeaderRetires(p)
	preferred := r.meta.preferredLeader(p)
	g.prefer(preferred.ID)
	r.probation.watchLeader(g, preferred.Node)
	g.changing = p.Changing() && g.replica.Serves()
	if !g.replica.Serves() {
		return
	}

	r.adoptLevel(g)
	g.resolve(p)
	g.machine.tick(r)
	if (r.clock.ticks/reconcileEvery)%r.announceRounds(p) == 0 || g.syncChanged() {
		r.outbox.announceLeader(g)
	}

	settled := r.reconcileReplicas(g, p)
	demoted := r.meta.state.Demotions()
	switch {
	case r.roster.isUnconfirmed(r.identity.Node):
		r.handOver(g, anyReplica)
	case demoted.Has(r.identity.Node) && !demoted.Has(preferred.Node):
		r.yield(g, p.Wanted())
	case !settled:
		// Leadership stays during a change, because a replica that has not applied the change does not
		// campaign.
	case preferred.Elected || !r.probation.holds(preferred.Node):
		r.transferToPreferred(g)
	}
}

// announceRounds returns the number of rounds between two announcements of a partition's leader. A node
// without a replica has no other source. If it has missed one, Kafka's clients that ask this node wait for
// the next. So they come often, as far as the number of groups allows.
func (r *reconciler) announceRounds(p *meta.Partition) uint64 {
	const fewest, groupsPerRound = 4, 256
	if len(p.Replicas) >= len(r.meta.state.Nodes()) && !p.Changing() {
		return announceEvery
	}
	return uint64(min(max(fewest, len(r.local.order)/groupsPerRound), announceEvery))
}

// reconcileReplicas moves the membership of raft group g one step towards the replicas listed in
// the metadata, and reports whether the two already match.
func (r *reconciler) reconcileReplicas(g *group, p *meta.Partition) bool {
	_, index := g.replica.Conf()
	now := reconciledAt{meta: r.meta.group.replica.Applied(), conf: index}
	// Most groups never change. So after a match, the comparison is skipped until the metadata or the group's
	// raft configuration changes.
	if g.reconciled == now {
		return true
	}

	want := g.withSuccessors(replica.Membership{Voters: p.Wanted(), Revision: p.Revision()})
	// With old metadata, the leader could add back a replica that was already removed. That replica's node may
	// delete it at any time, which would lose acknowledged entries.
	if !g.replica.HasMembers(want) && !r.confirmMeta(g) {
		return false
	}

	settled := g.replica.Reconcile(want)
	switch {
	case !settled:
		g.wake() // a quiescent leader learns too slowly who has caught up
	case !p.Changing():
		g.reconciled = now
	case g.replica.Durable(want):
		// The report lets the removed replicas be deleted, so it waits until the configuration is durable.
		// Otherwise a power failure could put the voters back into the joint configuration, where they would
		// wait forever for the vote of a deleted replica.
		r.meta.forward(replicaChanged(g, want.Revision))
	}
	return g.reconciled == now
}

// confirmMeta reports whether this node's metadata is new enough to change the replicas of g. The
// metadata must include all that was committed before this node became the leader of g. Until a
// linearizable read of the meta group has ensured that, confirmMeta starts such a read (one at a
// time) and returns false.
func (r *reconciler) confirmMeta(g *group) bool {
	term := g.replica.Role().Term
	if g.metaConfirmed != term && !g.metaConfirming {
		g.metaConfirming = true
		r.meta.group.replica.Read(func(err error) {
			g.metaConfirming = false
			if err == nil {
				g.metaConfirmed = term
			}
		})
	}
	return g.metaConfirmed == term
}

// reconcileMeta moves the meta group's raft configuration towards the voters and learners listed in
// the metadata. It also raises the cluster level (the version of the log formats) and balances
// leaders across the nodes.
func (r *reconciler) reconcileMeta(g *group) {
	g.prefer(api.ReplicaID(r.meta.state.PreferredMeta()))
	if !g.replica.Serves() {
		// Postpone spreadLeaders, because a new leader must first hear from the other nodes.
		r.meta.spreadAt = r.clock.ticks + uint64(r.cfg.SpreadTicks)
		return
	}
	g.machine.tick(r)

	voters, learners := r.meta.state.LiveMetaConfig(r.directory.silentNodes())
	settled := g.replica.Reconcile(g.withSuccessors(replica.Membership{Voters: voters, Learners: learners}))
	_, index := g.replica.Conf()
	leaving := slices.ContainsFunc(r.meta.state.Nodes(), func(node *meta.Node) bool { return node.Removing })
	if settled && (leaving || g.reportedConf != index) {
		g.reportedConf = index
		r.meta.propose(replicaChanged(g, 0), nil)
	}

	demoted := r.meta.state.Demotions()
	switch {
	case demoted.Has(r.identity.Node):
		r.yield(g, voters)
	case settled && !demoted.Has(r.meta.state.PreferredMeta()):
		r.transferToPreferred(g)
	}

	r.spreadLeaders(g)
}

// growGroups gives the topic of the consumer groups more replicas or racks, once there are nodes for
// them. g is the meta group, which this node must lead.
func (r *reconciler) growGroups(g *group) {
	silent := r.directory.unheardSince(r.clock.ticks - min(r.clock.ticks, r.cfg.stretch(silentTicks)))
	if r.growing || !r.meta.state.GroupsCanGrow(silent) {
		return
	}

	r.growing = true
	g.propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
		return meta.EncodeGrowGroups(tag, now, silent), nil
	}, func(*api.Response) { r.growing = false })
}

// campaign starts one of the elections that do not wait for raft's timeout; see reconciliation.campaigns.
func (r *reconciler) campaign(g *group) {
	if g.campaigns == 0 || (r.clock.ticks+uint64(g.id))%campaignEvery != 0 {
		return
	}
	g.campaigns--

	hasLeader := g.replica.Role().Leader != 0
	// While a link is saturated, a vote takes longer than campaignEvery. Another campaign would end the
	// election that is under way.
	slowElection := r.outbox.Strained() && !g.vacant()
	if hasLeader || slowElection {
		g.campaigns = 0
		return
	}
	g.replica.Campaign()
}

// transferToPreferred transfers leadership to the preferred replica. If the meta group has just
// chosen that replica, it transfers leadership at once. Otherwise it first waits for BalanceTicks.
//
// Callers skip it during a configuration change, because a replica that has not applied the change
// does not campaign.
func (r *reconciler) transferToPreferred(g *group) {
	to := g.preferred
	if to == 0 || to == g.replica.ID() {
		return
	}
	due := g.transferNow || r.clock.ticks >= g.balanceAt
	if !due {
		return
	}
	if !g.replica.CanLead(to) || g.isUnconfirmed(to) || !r.space.hasRoom(g.id, to) || g.hasWorseDisk(to) {
		return
	}

	g.transferNow = false
	g.balanceAt = r.clock.ticks + uint64(r.cfg.BalanceTicks)
	g.replica.Transfer(to)
}

// yield hands a group from this node, which is demoted, to one of the wanted voters.
func (r *reconciler) yield(g *group, wanted []api.ReplicaID) {
	r.handOver(g, func(id api.ReplicaID) bool {
		return slices.Contains(wanted, id) && !g.isDemoted(id) && r.space.hasRoom(g.id, id)
	})
}

// handOver gives a group that this node should not lead to the best suitable voter, if there is one.
func (r *reconciler) handOver(g *group, suitable func(api.ReplicaID) bool) {
	// The attempts are BalanceTicks apart, because raft takes no proposals during a transfer.
	if r.clock.ticks < g.yieldAt {
		return
	}

	if to, ok := g.successor(suitable); ok {
		g.yieldAt = r.clock.ticks + uint64(r.cfg.BalanceTicks)
		g.replica.Transfer(to)
	}
}

// spreadRetryTicks is how long spreadLeaders waits if leaders are unbalanced, but no node is ready
// to take one over. It does not retry every tick, because each attempt scans all partitions.
//
// raft clears its followers' RecentActive flags every ten ticks, so a healthy node looks inactive
// for a tick or two. A wait of 3 drifts against that period, so the attempts do not always fall on
// those ticks.
const spreadRetryTicks = 3

// spreadLeaders makes all nodes lead equally many partitions of each topic. The meta group's leader
// changes one preferred leader at a time, as long as that makes the numbers more equal. It counts
// preferred leaders, not current ones. So a node that fails and returns changes nothing.
func (r *reconciler) spreadLeaders(g *group) {
	if r.cfg.SpreadTicks == 0 || r.clock.ticks < r.meta.spreadAt {
		return
	}

	p, to := r.meta.state.Uneven(func(node *meta.Node) bool { return r.canLeadMore(g, node) })
	if p == nil && r.meta.state.CanSpread() {
		r.meta.spreadAt = r.clock.ticks + spreadRetryTicks
		return
	}
	r.meta.spreadAt = r.clock.ticks + uint64(r.cfg.SpreadTicks)
	if p == nil {
		return
	}

	r.trace(trace.Event{Level: trace.Mark, Name: "preferred leader spread", Group: p.Group})
	r.meta.propose(api.NewRequest(&api.ElectLeaderRequest{
		Topic:     &api.TopicRef{Id: uint64(p.Topic.ID)},
		Partition: int32(p.Number),
		Node:      uint64(to),
		Spread:    true,
	}), nil)
}

// canLeadMore reports whether a node is steadily up, has caught up with the meta group, and has disk space.
func (r *reconciler) canLeadMore(g *group, node *meta.Node) bool {
	if node.ID == r.identity.Node {
		return !r.space.low && !r.shutdown.asked
	}
	return g.replica.CaughtUp(node.MetaReplica()) && !r.space.others[node.ID] && !r.probation.holds(node.ID)
}

// raiseLevel raises the cluster level if every node's release supports a higher one.
func (r *reconciler) raiseLevel() {
	g := r.meta.group
	state := r.meta.state
	known := r.cfg.Level
	if known <= state.Level() || g.levelProposed {
		return
	}

	for _, node := range state.Nodes() {
		if node.ID == r.identity.Node {
			continue
		}
		heard, ok := r.directory.sightings[node.ID]
		// A node that is down holds the level back, because it may return with an older release.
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
			r.trace(trace.Event{Level: trace.Info, Name: "the cluster's level was raised",
				Detail: fmt.Sprintf("level %d", known)})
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

// createFirstUser creates the cluster's first user, if the cluster has never had a user. So a password that was
// deleted with the last user does not come back. The decoy comes with the first user, and stays.
func (r *reconciler) createFirstUser() {
	if r.cfg.FirstUser == nil || !r.meta.hasState() || r.meta.state.Access().Decoy != "" {
		return
	}
	first := r.cfg.FirstUser
	r.meta.forward(api.NewRequest(&api.PutUserRequest{
		Name:             first.GetName(),
		Credential:       first.GetCredential(),
		CredentialSha512: first.GetCredentialSha512(),
		Decoy:            first.GetDecoy(),
		Create:           true,
	}))
}

// scrub checks a part of one group's log for damage. Each call goes on to the next group.
func (r *reconciler) scrub() {
	groups := r.local.order
	next := r.local.place(r.scrubbed+1) % len(groups)
	r.scrubbed = groups[next].id
	if log := groups[next].replica; log != nil {
		log.Scrub(r.cfg.ScrubBytes)
	}
}

// replicaChanged makes the request that reports a group's committed configuration to the meta
// group.
func replicaChanged(g *group, revision uint64) *api.Request {
	conf, index := g.replica.Conf()
	return api.NewRequest(&api.ReplicaChangedRequest{
		Group:    uint64(g.id),
		Index:    uint64(index),
		Voters:   conf.GetVoters(),
		Learners: conf.GetLearners(),
		Revision: revision,
	})
}

// probation keeps this node from handing leadership to a node that fails again and again. One outage, such
// as a restart, costs no wait. After a second one the node must work for twice BalanceTicks, and each
// further one doubles that, up to ProbationTicks. Twice ProbationTicks without an outage clear its record.
//
// A broken link is no evidence, because a node that is cut off would blame all others. An outage counts
// if the meta group's leader reports it, or if a partition has replaced its preferred leader.
type probation struct {
	*self
	directory *directory
	meta      *metaGroup
	roster    *roster
	outages   map[api.NodeID]outage
}

// outage is the latest outage of a node. Its times are ticks.
type outage struct {
	// seen is when it last showed. The node gets no leadership until wait ticks later.
	seen, wait uint64
	// overAfter is the time after which a message of the node proves that the outage has ended.
	overAfter uint64
}

// holds reports whether a node must still wait.
func (p *probation) holds(node api.NodeID) bool {
	o := p.outages[node]
	return p.clock.ticks < o.seen+o.wait
}

// watch is called once a tick.
func (p *probation) watch() {
	for _, node := range p.meta.state.Nodes() {
		if p.roster.isDown(node.ID) {
			p.note(node.ID, p.clock.ticks)
		}
	}
}

// watchLeader notes an outage of the preferred leader's node, if another replica has replaced it.
func (p *probation) watchLeader(g *group, preferred api.NodeID) {
	leader := g.replica.Role().Leader
	if leader == 0 {
		return
	}

	replaced := g.preferredLed && leader != g.preferred
	if replaced && preferred != p.identity.Node {
		// A node that shuts down is heard a little longer, which must not count as its return.
		p.note(preferred, p.clock.ticks+p.cfg.stretch(silentTicks))
	}
	g.preferredLed = leader == g.preferred
}

// note records that a node has an outage now.
func (p *probation) note(node api.NodeID, overAfter uint64) {
	o, known := p.outages[node]
	longest := uint64(p.cfg.ProbationTicks)
	switch {
	case !known || p.clock.ticks-o.seen > 2*longest:
		// A single outage, such as a restart, costs no wait.
		o.wait = 0
	case p.directory.sightings[node].tick > o.overAfter:
		// The node was heard after its last outage, so this outage is a new one.
		o.wait = min(2*max(o.wait, uint64(p.cfg.BalanceTicks)), longest)
		p.trace(trace.Event{Level: trace.Info, Name: "node keeps failing, and waits before it leads again",
			Detail: fmt.Sprintf("node %d must work for %d s first", node, env.Time(o.wait)*p.cfg.Tick/env.Second)})
	}
	p.outages[node] = outage{seen: p.clock.ticks, wait: o.wait, overAfter: overAfter}
}
