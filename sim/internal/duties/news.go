package duties

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/peerbatch"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// StaleNews: a batch for another node has news without a cause, or keeps what earlier batches had.
//
// The receiver acts on such news, and so does the judge: a report of a refused reader excuses a leader that keeps
// its readers. So the sender must answer for it.
const StaleNews oracle.Name = "stale-news"

// maxGrowths is how often a list may grow from one batch to the next, and never shrink in between. A node that
// empties its lists soon sends a shorter one, because its batches have many different causes.
const maxGrowths = 64

// news is what a process has told other nodes, and what it had cause to tell.
type news struct {
	// reads has the unanswered fetches that any replica may answer.
	reads map[testbed.RequestKey]bool
	// unserved counts all such fetches but those that were answered without an error.
	unserved int
	told     map[api.NodeID]*told
}

// told is what the batches for one node have had.
type told struct {
	// refusals counts the reports of refused readers.
	refusals int
	// lists has an element for each of batchLists.
	lists []growth
}

// growth has the length of a list in the last batch, and how often it has grown since it last shrank.
type growth struct{ length, times int }

// batchLists are the lists that a node fills anew for each batch, in memory that it reuses.
var batchLists = []struct {
	name   string
	length func(*api.PeerBatch) int
}{
	{"raft messages", func(b *api.PeerBatch) int { return len(b.Raft) }},
	{"leaders", func(b *api.PeerBatch) int { return len(b.Leaders) }},
	{"heartbeats", func(b *api.PeerBatch) int { return len(b.Heartbeats) }},
	{"answers to heartbeats", func(b *api.PeerBatch) int { return len(b.HeartbeatAnswers) }},
	{"parts of entries", func(b *api.PeerBatch) int { return len(b.Parts) }},
}

func newNews() news {
	return news{reads: make(map[testbed.RequestKey]bool), told: make(map[api.NodeID]*told)}
}

func (n *news) beginRead(key testbed.RequestKey, q *api.Request) {
	if q.GetFetch().GetAnyReplica() {
		n.reads[key] = true
		n.unserved++
	}
}

func (n *news) endRead(key testbed.RequestKey, r *api.Response) {
	if n.reads[key] && r.Error == nil {
		n.unserved--
	}
	delete(n.reads, key)
}

// checkNews judges a batch that the process sends.
func (p *process) checkNews(out *api.PeerBatch) {
	to := api.NodeID(out.To)
	if p.told[to] == nil {
		p.told[to] = &told{lists: make([]growth, len(batchLists))}
	}
	t := p.told[to]

	t.refusals += len(out.Unreadable)
	if len(out.Unreadable) > 0 && t.refusals > p.unserved {
		p.fail(StaleNews, oracle.About(oracle.Clients).In(api.GroupID(out.Unreadable[0])),
			"has told node %d of %d readers that it has turned away, but has had at most %d", to, t.refusals, p.unserved)
	}
	if id, found := quiescentWithoutBeat(out); found {
		p.fail(StaleNews, oracle.About().In(id), "tells node %d that group %d is quiescent, in a batch without a heartbeat of that group", to, id)
	}
	for i, list := range batchLists {
		if t.lists[i].note(list.length(out)) > maxGrowths {
			p.fail(StaleNews, oracle.About(), "has sent node %d a longer list of %s %d times, and never a shorter one", to, list.name, t.lists[i].times)
		}
	}
}

// note takes the list's length in the next batch, and returns g.times.
func (g *growth) note(length int) int {
	if length < g.length {
		g.times = 0
	} else if length > g.length {
		g.times++
	}
	g.length = length
	return g.times
}

// quiescentWithoutBeat finds a group that a batch lists as quiescent, without a heartbeat or an answer to one.
func quiescentWithoutBeat(out *api.PeerBatch) (id api.GroupID, found bool) {
	if len(out.Quiescent) == 0 {
		return 0, false
	}
	var beating []api.GroupID
	for id, m := range peerbatch.Messages(out) {
		if m.GetType() == raftpb.MsgHeartbeat || m.GetType() == raftpb.MsgHeartbeatResp {
			beating = append(beating, id)
		}
	}
	for _, id := range out.Quiescent {
		if !slices.Contains(beating, api.GroupID(id)) {
			return api.GroupID(id), true
		}
	}
	return 0, false
}
