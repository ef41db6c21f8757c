package oracle

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/peerbatch"
)

// leadership is the observed behaviour of a leader in its term.
type leadership struct {
	term    api.Term
	replica api.ReplicaID
	host    env.Endpoint
	life    int // how many times the host had started when it became leader
	// last is the last entry that the leader sent. commit is the highest commit index that it sent.
	last, commit api.Index
	// terms of the entries that the leader sent.
	terms map[api.Index]api.Term
}

// ballot identifies one replica's vote in a term.
type ballot struct {
	replica api.ReplicaID
	term    api.Term
}

// Leader is the host of a group's leader in the newest term that was seen in a message. A sole voter
// may send no messages, so it counts as the leader in the term of its last entry.
func (l *logs) Leader(id api.GroupID) (host env.Endpoint, term api.Term, ok bool) {
	g := l.groups[id]
	if g == nil {
		return "", 0, false
	}
	if all := members(g.conf(g.last())); len(all) == 1 {
		host, ok = g.homes[api.ReplicaID(all[0])]
		return host, g.term(g.last()), ok
	}
	if len(g.leaderships) == 0 {
		return "", 0, false
	}
	r := g.leaderships[len(g.leaderships)-1]
	return r.host, r.term, true
}

// LeaderIn returns the node that has led a partition in a term. It is 0 if no message has shown that, or
// if the replica is gone.
func (l *logs) LeaderIn(id api.GroupID, term api.Term) api.NodeID {
	if g := l.groups[id]; g != nil && g.leadershipIn(term) != nil && !l.deleted(id) {
		return l.Meta().PartitionOf(id).NodeOf(g.leadershipIn(term).replica)
	}
	return 0
}

// promises checks the raft messages between nodes. For example, a vote or an append response
// promises state that must already be durable.
type promises struct {
	*logs
	// parts has the parts of large entries whose last part is not sent yet.
	parts map[partKey]*api.EntryPart
}

// checkPeerBatch checks the raft messages of one node to another.
func (p *promises) checkPeerBatch(from env.Endpoint, batch *api.PeerBatch) {
	h := p.hosts.byName[from]
	if h == nil {
		return
	}
	for _, part := range batch.GetParts() {
		p.checkPart(partKey{h, batch.GetTo(), part.GetNumber()}, part)
	}
	for id, m := range peerbatch.Messages(batch) {
		switch m.GetType() {
		case raftpb.MsgApp, raftpb.MsgHeartbeat, raftpb.MsgSnap:
			p.checkLeader(h, id, m)
		case raftpb.MsgAppResp:
			if !m.GetReject() {
				p.checkAppendResponse(h, id, m)
			}
		case raftpb.MsgVote:
			p.checkCandidate(h, id, m)
		case raftpb.MsgVoteResp:
			if !m.GetReject() {
				p.checkVote(h, id, m)
			}
		}
	}
}

// checkAppendResponse checks an append response. With it, a follower promises: "up to this index,
// my log equals yours".
func (p *promises) checkAppendResponse(h *host, id api.GroupID, m *raftpb.Message) {
	p.stats.Promises++
	index, term := api.Index(m.GetIndex()), api.Term(m.GetTerm())
	im := h.durable.image(id)
	if im == nil {
		p.fail(PromiseBroken, h.about(id, Syncs),
			"%s answers an append of group %d, and its synced journal has nothing of the group", h.name, id)
		return
	}
	if im.hard.Term < term {
		p.fail(PromiseBroken, h.about(id, Syncs, Votes),
			"%s answers an append of group %d in term %d, and its synced journal has term %d",
			h.name, id, term, im.hard.Term)
	}
	if index == 0 || index <= im.lastInSegments() {
		return
	}
	want := p.logOf(id, api.ReplicaID(m.GetFrom())).leaderEntryTerm(term, index)
	// Newer entries may have overwritten the acknowledged entry on the disk. That is not a
	// violation: journal writes become durable in order, so the acknowledged entry was durable
	// first.
	replaced := want > 0 && im.term(min(index, im.last())) > want
	if have := im.term(index); !replaced && (have == 0 || want > 0 && have != want) {
		there := fmt.Sprintf("ends at index %d", im.last())
		if have > 0 {
			there = fmt.Sprintf("has one of term %d there", have)
		}
		p.fail(PromiseBroken, h.about(id, Syncs).At(index),
			"%s acknowledges group %d up to index %d (an entry of term %d) to the leader of term %d, but its synced journal %s",
			h.name, id, index, want, term, there)
	}
}

// leaderEntryTerm looks up an entry in the log of the replica that led in the given term. It
// returns the entry's own term, or 0 if that is unknown.
func (g *group) leaderEntryTerm(term api.Term, index api.Index) api.Term {
	if r := g.leadershipIn(term); r != nil && r.terms[index] != 0 {
		return r.terms[index]
	}
	if index <= g.last() {
		return g.term(index)
	}
	return 0
}

// checkVote checks the promise of a vote: "in this term I vote for nobody else".
func (p *promises) checkVote(h *host, id api.GroupID, m *raftpb.Message) {
	p.stats.Promises++
	term, to := api.Term(m.GetTerm()), api.ReplicaID(m.GetTo())
	g := p.logOf(id, api.ReplicaID(m.GetFrom()))
	key := ballot{api.ReplicaID(m.GetFrom()), term}
	if other, ok := g.ballots[key]; ok && other != to {
		p.fail(VotedTwice, g.about([]uint64{uint64(to), uint64(other)}, Votes).On(h.name),
			"%s votes for %s in term %d of group %d, and has voted for %s in that term before. %s",
			h.name, g.replicaName(to), term, id, g.replicaName(other), p.origin(h, id))
	}
	g.ballots[key] = to
	im := h.durable.image(id)
	switch {
	case im == nil:
		p.fail(PromiseBroken, g.about([]uint64{m.GetTo()}, Votes).On(h.name),
			"%s votes for %s as leader of group %d in term %d, and its synced journal has nothing of the group",
			h.name, g.replicaName(to), id, term)
	case im.hard.Term < term || im.hard.Term == term && im.hard.Vote != to:
		p.fail(PromiseBroken, g.about([]uint64{m.GetTo()}, Votes).On(h.name),
			"%s votes for %s as leader of group %d in term %d, and its synced journal has %s",
			h.name, g.replicaName(to), id, term, voteText(im.hard))
	}
}

// checkCandidate checks a vote request. With it, a candidate promises: "in this term I vote for
// myself, even after a restart".
func (p *promises) checkCandidate(h *host, id api.GroupID, m *raftpb.Message) {
	p.stats.Promises++
	term, own := api.Term(m.GetTerm()), api.ReplicaID(m.GetFrom())
	im := h.durable.image(id)
	if im == nil || im.hard.Term < term || im.hard.Term == term && im.hard.Vote != own {
		p.fail(PromiseBroken, h.about(id, Votes),
			"%s asks for votes in group %d in term %d, before its vote for itself is in its synced journal", h.name, id, term)
	}
}

// checkLeader checks a message that only a leader sends.
func (p *promises) checkLeader(h *host, id api.GroupID, m *raftpb.Message) {
	g := p.logOf(id, api.ReplicaID(m.GetFrom()))
	r := g.leadershipIn(api.Term(m.GetTerm()))
	replica := api.ReplicaID(m.GetFrom())
	if r == nil {
		r = g.addLeadership(p.findings, leadership{term: api.Term(m.GetTerm()), replica: replica, host: h.name, life: h.life,
			terms: make(map[api.Index]api.Term)})
	}
	if r.replica != replica {
		p.fail(TwoLeaders, h.about(id, Votes).On(r.host),
			"%s and %s both lead group %d in term %d", g.replicaName(r.replica), g.replicaName(replica), id, r.term)
	}
	if r.replica == replica && (r.host != h.name || r.life != h.life) {
		p.fail(TwoLeaders, h.about(id, Restarts, Votes),
			"%s: replica %d of group %d leads in term %d, in which it led before it was started again", h.name, replica, id, r.term)
	}
	r.commit = max(r.commit, api.Index(m.GetCommit()))
	if m.GetType() == raftpb.MsgSnap {
		p.checkSnapshot(h, g, m.GetSnapshot().GetMetadata())
	}
	if r == &g.leaderships[len(g.leaderships)-1] {
		p.checkCompleteness(h, g, m)
	}
	for _, e := range m.GetEntries() {
		index, term := api.Index(e.GetIndex()), api.Term(e.GetTerm())
		if term == r.term && index > g.last() && r.terms[index] == 0 {
			p.checkBound(h, g, index, e.GetData())
		}
		r.last = max(r.last, index)
		r.terms[index] = term
	}
}

// checkSnapshot compares the metadata of a snapshot with the log.
func (p *promises) checkSnapshot(h *host, g *group, m *raftpb.SnapshotMetadata) {
	index, term := api.Index(m.GetIndex()), api.Term(m.GetTerm())
	switch {
	case index > g.last() && p.excusesGap(h, g):
	case index < g.first.Index || index > g.last():
		p.fail(LogMismatch, h.about(g.id, Snapshots).At(index),
			"%s offers a snapshot of group %d up to entry %d of term %d, and the log has %d entries",
			h.name, g.id, index, term, g.last())
	case term != g.term(index):
		p.fail(LogMismatch, h.about(g.id, Snapshots).At(index),
			"%s offers a snapshot of group %d up to entry %d of term %d, but that entry is of term %d",
			h.name, g.id, index, term, g.term(index))
	case !sameConf(m.GetConfState(), g.conf(index)):
		p.fail(ConfMismatch, h.about(g.id, Snapshots, Replicas).At(index),
			"%s offers a snapshot of group %d up to entry %d with %s, but there the log has %s",
			h.name, g.id, index, g.confNames(m.GetConfState()), g.confNames(g.conf(index)))
	}
}

// leadershipIn finds the leader of a term.
func (g *group) leadershipIn(term api.Term) *leadership {
	for i := len(g.leaderships) - 1; i >= 0; i-- {
		if g.leaderships[i].term == term {
			return &g.leaderships[i]
		}
	}
	return nil
}

// addLeadership adds a new leader. The list stays sorted by term.
func (g *group) addLeadership(f *findings, r leadership) *leadership {
	f.stats.Elections++
	at := len(g.leaderships)
	for at > 0 && g.leaderships[at-1].term > r.term {
		at--
	}
	if at > 0 {
		if old := g.leaderships[at-1]; old.last > max(old.commit, g.last()) {
			f.stats.Suffixes++
		}
	}
	g.leaderships = append(g.leaderships, leadership{})
	copy(g.leaderships[at+1:], g.leaderships[at:])
	g.leaderships[at] = r
	return &g.leaderships[at]
}

// checkCompleteness compares the newest leader's log with the committed entries.
func (p *promises) checkCompleteness(h *host, g *group, m *raftpb.Message) {
	if m.GetType() != raftpb.MsgApp {
		return
	}
	check := func(index api.Index, term api.Term) {
		if index >= g.first.Index && index <= g.last() && term != g.term(index) {
			p.fail(LeaderIncomplete, h.about(g.id, Votes).At(index),
				"%s leads group %d in term %d with an entry %d of term %d, but the committed entry there is of term %d",
				h.name, g.id, m.GetTerm(), index, term, g.term(index))
		}
	}
	check(api.Index(m.GetIndex()), api.Term(m.GetLogTerm()))
	for _, e := range m.GetEntries() {
		check(api.Index(e.GetIndex()), api.Term(e.GetTerm()))
	}
}

// voteText formats the term and the vote of a raft hard state for a failure message.
func voteText(h journal.HardState) string {
	if h.Vote == 0 {
		return fmt.Sprintf("term %d and no vote in it", h.Term)
	}
	return fmt.Sprintf("term %d and a vote for replica %d in it", h.Term, h.Vote)
}
