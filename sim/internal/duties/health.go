package duties

import (
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// WrongHealth: a node does not report a lost majority, a node that is up or down, a lagging replica or a group's lag as it is.
const WrongHealth oracle.Name = "wrong-health"

const (
	// alarmTicks is the 60 ticks after which a group counts as leaderless, and the 20 between two of the node's checks.
	alarmTicks ticks = 60 + 20
	// diskMemory is how long the nodes' measurements may show a disk as slow after its fault has ended.
	diskMemory = 10 * env.Second
	// lagEvery is the time between two checks of the lag of consumer groups.
	lagEvery ticks = 10
)

// noteSlowDisk notes the faults that slow a disk down without a lag. The grace of spells covers only lags.
func (p *process) noteSlowDisk() {
	if d := p.node.Host.Disk; d.Stalled() || d.Impaired() {
		p.slowDiskUntil = p.lastLook + diskMemory
	}
}

// checkAlarm judges only a process's first alarm of each kind, because a rate limit may hold later ones back.
func (p *process) checkAlarm(r replica) {
	alarm := "partitions have no majority"
	if r.Group == api.MetaGroup {
		alarm = "the meta group has no majority"
		for _, raised := range p.node.Alarms() {
			p.alarmed[raised] = true
		}
	}
	if !strings.HasSuffix(r.Role, "candidate") {
		return
	}
	// Nodes give elections more time while they remember that a disk was slow.
	patient := p.lastLook < p.slowDiskUntil
	if p.holds(r.about("campaigns", 0)).age > alarmTicks && !p.alarmed[alarm] && !patient {
		p.fail(WrongHealth, oracle.About(oracle.Votes).In(r.Group), "has had no leader in group %d for %d ticks, and has not warned that %s", r.Group, alarmTicks, alarm)
	}
}

// checkBehind judges what a leader has last announced of a follower. Clients get that as the in-sync replicas.
func (p *process) checkBehind(r replica, other meta.Replica, inSync bool) {
	listed, about := slices.Contains(p.of(r.Group).hint.GetBehind(), uint64(other.ID)), oracle.About(oracle.Replicas).In(r.Group)
	if inSync && listed && p.holds(r.about("calls a follower behind", other.Node)).age > 2*settleTicks {
		p.fail(WrongHealth, about, "still calls node %d behind in group %d, which has kept up for %d ticks", other.Node, r.Group, 2*settleTicks)
	}
	// A follower that is not heard cannot have acknowledged the entries that were written meanwhile.
	if listed || p.now-p.heard[other.Node] <= lookEvery {
		return
	}
	lacks := r.about("has committed without a follower", other.Node)
	if p.past[lacks] == nil && (p.past[r.about("rests without a follower", other.Node)] == nil || r.committed == r.earlier) {
		if p.isAtRest(r) {
			p.holds(r.about("rests without a follower", other.Node))
		}
	} else if p.holds(lacks).age > 2*settleTicks {
		p.fail(WrongHealth, about, "still calls node %d in sync in group %d, which has lacked a committed entry for %d ticks", other.Node, r.Group, 2*settleTicks)
	}
}

// silentTicks is the three election timeouts after which a node counts as down.
func (p *process) silentTicks() ticks { return 3 * ticks(max(p.config.ElectionTicks, 10)) }

func (p *process) misses(node api.NodeID) bool {
	return node != p.id && p.now-p.heard[node] > p.silentTicks()
}

func (p *process) silence(node api.NodeID) fact {
	return p.replicas[api.MetaGroup].about("misses a node", node)
}

func (p *process) presence(node api.NodeID) fact {
	return p.replicas[api.MetaGroup].about("knows a node that runs", node)
}

// noteSilence notes the nodes that neither this process nor the leader of the meta group hears, and those that
// the leader does hear. Meta places replicas around a node that counts as down, so that must be true, too.
func (p *process) noteSilence() {
	leader := p.metaLeader()
	if leader == nil || !leader.hasHeld(p.replicas[api.MetaGroup].reign(), leader.silentTicks()) || p.misses(leader.id) {
		return
	}
	for _, n := range p.run.Oracle.Meta().Nodes() {
		if p.misses(n.ID) && leader.misses(n.ID) && p.holds(p.silence(n.ID)).isNeglected() {
			p.fail(WrongHealth, oracle.About(oracle.Nodes), "keeps telling clients that node %d is up, which has been silent for %d ticks", n.ID, p.now-p.heard[n.ID])
		}
		heard := n.ID == leader.id || leader.now-leader.heard[n.ID] <= settleTicks
		if heard && p.running(n.ID) != nil && p.running(n.ID).hasHeld(followsMeta, 0) && p.holds(p.presence(n.ID)).isNeglected() {
			p.fail(WrongHealth, oracle.About(oracle.Nodes), "keeps telling clients that node %d is down, although it runs and the leader of meta hears it", n.ID)
		}
	}
}

// checkDown takes the metadata of an answer, which may be nil.
func (p *process) checkDown(m *api.MetadataResponse) {
	for _, n := range m.GetNodes() {
		if silent := p.silence(api.NodeID(n.Id)); p.hasHeld(silent, settleTicks) {
			p.present[silent].note(n.Down)
		}
		if runs := p.presence(api.NodeID(n.Id)); p.hasHeld(runs, settleTicks) {
			p.present[runs].note(!n.Down)
		}
	}
}

// checkLag compares the lag that a coordinator reports with the committed logs.
func (p *process) checkLag() {
	shards := p.run.Oracle.Meta().TopicByName(api.GroupsTopic)
	if p.now%lagEvery >= lookEvery || shards == nil || !p.replicas[api.MetaGroup].isCurrent() {
		return
	}
	for _, g := range p.broker.ConsumerGroups() {
		shard := p.replicas[shards.Partitions[api.GroupShard(g.Group, len(shards.Partitions))].Group]
		if g.Share || !shard.isCurrent() {
			continue
		}
		if lag, known := p.lagOf(shard, g.Group); known && lag != g.Lag {
			p.fail(WrongHealth, oracle.About(oracle.Consumers).In(shard.Group), "says that group %q is behind by %d offsets in its partitions; by the logs it is %d", g.Group, g.Lag, lag)
		}
	}
}

// lagOf counts the partitions with a replica here. It returns false unless all of these are current.
func (p *process) lagOf(shard replica, group string) (lag uint64, known bool) {
	for _, o := range p.run.Oracle.Shard(shard.Group).Offsets(group) {
		id := p.groupOf(&api.TopicRef{Id: uint64(o.Partition.Topic)}, int32(o.Partition.Number))
		switch r, here := p.replicas[id]; {
		case !here || id == api.MetaGroup || o.Offset < 0:
		case !r.isCurrent() || p.run.Oracle.Partition(id) == nil:
			return 0, false
		default:
			log := p.run.Oracle.Partition(id)
			from, to := max(log.LogStart(), o.Offset), log.CommittedEnd()
			lag += uint64(max(to-from, 0) - p.run.Oracle.Leaps(id).Within(from, to))
		}
	}
	return lag, true
}
