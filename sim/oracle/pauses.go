package oracle

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/transaction"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
)

// BrokenPause: during a pause that a shard has granted and later confirmed, one of its commits was visible
// only in part, or reached a participant.
const BrokenPause Name = "broken-pause"

// pauses follows the pauses of commits that backups ask for. A grant alone promises nothing, because the pause
// may expire, or the shard may have a new leader. So a breach fails the run only once a resume succeeds.
type pauses struct {
	granted map[pauseID]*pause
	// unbroken are those that have no breach yet. A pause stays here after its end, until the next commit.
	unbroken []*pause
	// asked has the requests without an answer.
	asked map[callKey]pauseCall
}

type pauseID struct {
	shard        api.GroupID
	term, number uint64
}

type pause struct {
	shard api.GroupID
	// applied has, for each group, the highest index that may have been applied at the grant.
	applied map[api.GroupID]api.Index
	// breach is the first one since the grant, or nil.
	breach *Violation
}

type pauseCall struct {
	shard   api.GroupID
	resumes bool
	// breach is that of the resumed pause when the request was sent. Later markers may follow from the resume.
	breach *Violation
}

func newPauses() pauses {
	return pauses{granted: make(map[pauseID]*pause), asked: make(map[callKey]pauseCall)}
}

func (l *logs) notePauseRequest(from env.Endpoint, q *api.Request) {
	r := q.GetPauseCommits()
	if r == nil {
		return
	}
	shard := l.partition(r.GetShard(), r.GetPartition())
	if shard == nil {
		return
	}
	call := pauseCall{shard: shard.Group, resumes: r.GetResume() != nil}
	if p := l.pauses.granted[pauseID{shard.Group, r.GetResume().GetTerm(), r.GetResume().GetNumber()}]; p != nil {
		call.breach = p.breach
	}
	l.pauses.asked[callKey{from, q.GetId()}] = call
}

func (o *Oracle) checkPauseResponse(from, to env.Endpoint, r *api.Response) {
	key := callKey{to, r.GetId()}
	call, asked := o.pauses.asked[key]
	delete(o.pauses.asked, key)
	id := r.GetPauseCommits().GetPause()
	switch {
	case !asked || id == nil:
	case !call.resumes:
		// The node may yet have to write the marker that has let it answer.
		o.due = append(o.due, func() *Violation {
			o.beginPause(pauseID{call.shard, id.GetTerm(), id.GetNumber()})
			return nil
		})
	case call.breach != nil:
		o.fail(BrokenPause, call.breach.About.On(from), "%s confirms pause %d of term %d in group %d, but %s",
			from, id.GetNumber(), id.GetTerm(), call.shard, call.breach.Message)
	}
}

// beginPause notes a grant. Several backups may share a pause, and the first grant counts.
func (o *Oracle) beginPause(id pauseID) {
	if o.pauses.granted[id] != nil {
		return
	}
	p := &pause{shard: id.shard, applied: make(map[api.GroupID]api.Index)}
	o.pauses.granted[id] = p
	o.pauses.unbroken = append(o.pauses.unbroken, p)
	for _, group := range o.Groups() {
		p.applied[group] = o.mayBeApplied(group)
	}
	if shard := o.Shard(id.shard); shard != nil {
		o.noteTornCommits(p, shard.Transactions().Active())
	}
}

// noteTornCommits looks for a commit that has some of its markers at the grant, and lacks others.
func (o *Oracle) noteTornCommits(p *pause, active []transaction.Status) {
	for _, s := range active {
		t := transactionID{s.Marker.ID, s.Number}
		has := func(group api.GroupID) bool { return o.hasMarker(group, t) }
		if s.Phase != transaction.PrepareCommit || !slices.ContainsFunc(s.Participants, has) {
			continue
		}
		for _, group := range s.Participants {
			if !has(group) && !o.deleted(group) && !o.excusesLag(group) {
				p.breach = About().In(group).Violation(BrokenPause, o.world.Now(),
					"at the grant, the commit of %v (%q) had reached some participants, and not group %d", t, s.Name, group)
				return
			}
		}
	}
}

// noteCommitInPauses is called with the first commit marker of a transaction in a participant.
func (l *logs) noteCommitInPauses(in participation, index api.Index) {
	d := l.decisions[in.transactionID]
	l.pauses.unbroken = slices.DeleteFunc(l.pauses.unbroken, func(p *pause) bool { return p.breach != nil })
	for _, p := range l.pauses.unbroken {
		if p.shard != d.shard || l.deleted(in.group) {
			continue
		}
		if !l.excuses.Use(excuse.UnseenEntries, index <= p.applied[in.group]) {
			p.breach = About().In(in.group).At(index).Violation(BrokenPause, l.world.Now(),
				"the commit of %v (%q) has reached group %d after the grant, in entry %d", in.transactionID, d.name, in.group, index)
		}
	}
}
