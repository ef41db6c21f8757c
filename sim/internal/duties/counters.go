package duties

import (
	"maps"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/counters"
	"github.com/reprise-mq/reprise/broker/peerbatch"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// Unwitnessed: a node neglects the counters by which an old copy of a disk is noticed.
const Unwitnessed oracle.Name = "unwitnessed"

// saveTicks is the time in which a counter must reach a healthy disk: the 5 ticks between two saves, and a save
// that is under way, with much to spare.
const saveTicks ticks = 20

// witnessed has the counters in the messages of a process.
type witnessed struct {
	// latest has the highest number that each node has told, this one too. due is what it was at the tick dueSince.
	latest, due map[api.NodeID]uint64
	dueSince    ticks
	// answered has the nodes whose batches the process has received. vouched: they were enough.
	answered map[api.NodeID]bool
	vouched  bool
}

func newWitnessed() witnessed {
	return witnessed{latest: make(map[api.NodeID]uint64), answered: make(map[api.NodeID]bool)}
}

// noteAnswer is called before the process handles a batch.
func (p *process) noteAnswer(in *api.PeerBatch, direct bool) {
	w, from := &p.witnessed, api.NodeID(in.From)
	w.answered[from] = true
	// The batch may tell the process of other voters before it answers.
	if !w.vouched && p.isJudged() {
		heard, voters := p.votersHeard(p.appliedMeta())
		w.vouched = heard > voters/2
	}
	// A node drops the batches that come from another address than it knows, and those for its predecessor there.
	// Right after its start, it also drops those that have taken a detour.
	name, id := p.broker.Identity()
	isForIt := direct && in.ClusterId == name && in.To == uint64(id)
	if isForIt && p.broker.Serves() && p.node.KeepsAddresses() && !p.node.HasLostData() {
		w.latest[from] = max(w.latest[from], in.Synced)
	}
}

// checkCounters judges a batch that the process sends.
func (p *process) checkCounters(out *api.PeerBatch) {
	w, to := &p.witnessed, api.NodeID(out.To)
	if out.To == out.From {
		return
	}
	if out.Run != 0 && !w.answered[to] {
		p.fail(Unwitnessed, oracle.About(oracle.Restarts), "tells node %d its counter before it has heard what that node remembers of it", to)
	}
	if told := w.latest[to]; out.YourSynced < told && p.run.Oracle.Meta().Node(to) != nil {
		p.fail(Unwitnessed, oracle.About(), "remembers batch %d of node %d, but has known of batch %d", out.YourSynced, to, told)
	}
	w.latest[to] = out.YourSynced
	w.latest[api.NodeID(out.From)] = max(w.latest[api.NodeID(out.From)], out.Synced)
	if !w.vouched {
		p.checkVouched(out)
	}
}

// checkVouched fails if a partition answers another replica before most of meta's voters could object.
func (p *process) checkVouched(out *api.PeerBatch) {
	if !p.isJudged() {
		return
	}
	w := &p.witnessed
	_, last, _ := p.run.Oracle.Conf(api.MetaGroup)
	heard, voters := p.votersHeard(last)
	// A node that is behind in meta may rightly count other voters.
	if heard > voters/2 || p.lease.confirmed || p.appliedMeta() < last {
		w.vouched = true
		return
	}
	for id, m := range peerbatch.Messages(out) {
		answers := m.GetType() == raftpb.MsgHeartbeatResp || m.GetType() == raftpb.MsgPreVoteResp || m.GetType() == raftpb.MsgAppResp
		if id != api.MetaGroup && answers {
			p.fail(Unwitnessed, oracle.About(oracle.Restarts).In(id),
				"takes part in group %d, although only %d of meta's %d voters have compared its counter", id, heard, voters)
		}
	}
}

// votersHeard counts meta's voters after an entry: those that have answered the process, with itself, and all.
func (p *process) votersHeard(at api.Index) (heard, voters int) {
	_, self := p.broker.Identity()
	all := p.run.Oracle.VotersAt(api.MetaGroup, at)
	for _, voter := range all {
		if p.witnessed.answered[api.NodeID(voter)] || api.NodeID(voter) == self {
			heard++
		}
	}
	return heard, len(all)
}

func (p *process) appliedMeta() api.Index {
	if views := p.broker.Replicas(); len(views) > 0 && views[0].Group == api.MetaGroup {
		return views[0].Applied
	}
	return 0
}

// checkSaved is called at each look.
func (p *process) checkSaved() {
	w, d := &p.witnessed, p.node.Host.Disk
	if p.lastLook < p.slowDiskUntil || p.run.Plan.DiskDelay() > 0 || p.run.Plan.Overload.Used() || d.Lies() {
		w.due = nil
		return
	}
	if p.now < w.dueSince+saveTicks {
		return
	}
	saved := counters.Decode(d.Platter(counters.File))
	for _, id := range slices.Sorted(maps.Keys(w.due)) {
		has := saved.Peers[id].Synced
		if id == p.id {
			has = saved.Synced
		}
		if has < w.due[id] && p.run.Oracle.Meta().Node(id) != nil {
			p.fail(Unwitnessed, oracle.About(oracle.Syncs), "has known of batch %d of node %d for %d ticks, and its disk has only batch %d", w.due[id], id, saveTicks, has)
		}
	}
	w.due = maps.Clone(w.latest)
	w.dueSince = p.now
}
