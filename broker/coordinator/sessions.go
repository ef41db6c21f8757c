package coordinator

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/env"
)

type memberKey struct {
	group  string
	member consumergroup.MemberID
}

// memberSession is what only the leader's node knows of a member. Times are the node's uptime.
type memberSession struct {
	heard api.Milliseconds
	// promised is the session timeout of the group's configs at the member's last heartbeat, or 0. A shorter
	// one must wait for the next heartbeat, because only that tells the member to send them more often.
	promised api.Milliseconds
	// client is the endpoint that sent the member's last request.
	client env.Endpoint
	// revoking: the member must give up partitions, and has given up none since revokingSince.
	revoking      bool
	revokingSince api.Milliseconds
	epoch         consumergroup.Epoch
	// rebalanceTimedOut: the member did not give up its partitions in time. Its requests no longer
	// extend its session.
	rebalanceTimedOut bool
	// expireProposed: an entry that removes the member is proposed and not applied yet.
	expireProposed bool
	// The member's pattern was matched when meta had counted topicChanges, and is due at rematchAt.
	topicChanges uint64
	rematchAt    api.Milliseconds
}

// checkSessions proposes to remove each member that has not been heard from within its session
// timeout. A member that misses its rebalance timeout is removed the same way: touchSession ignores
// its heartbeats, so its session runs out.
func (s *Shard) checkSessions() {
	//detvet:allow maporder each is looked at by itself
	for _, list := range s.waiters {
		for _, w := range list {
			s.touch(w.sender) // a client sends no heartbeats while it waits for an answer
		}
	}
	before, now := s.sessions, s.cluster.Uptime()
	s.sessions = make(map[memberKey]*memberSession)
	for _, g := range s.state.Groups() {
		s.noteWait(g.Name)
		for _, m := range s.state.Sessions(g.Name) {
			key := memberKey{g.Name, m.Member}
			known := before[key]
			if known == nil {
				known = &memberSession{heard: now}
			}
			s.sessions[key] = known
			if m.Configured {
				m.Session = max(known.promised, s.timing(g.Name).Session)
			}
			known.checkRebalance(m, now)
			if now-known.heard > m.Session && !known.expireProposed {
				known.expireProposed = true
				s.expire(key, m.Beats, func() { known.expireProposed = false })
			}
		}
	}
}

// checkRebalance sets rebalanceTimedOut if the member takes longer than its rebalance timeout to
// give up partitions.
//
// A new member epoch restarts the timeout and clears the flag, because the member's partitions have
// changed. The member may have released them in time, with a log entry that was applied late.
func (m *memberSession) checkRebalance(member consumergroup.Session, now api.Milliseconds) {
	if !member.Owes || !m.revoking || m.epoch != member.Epoch {
		m.revoking, m.revokingSince = member.Owes, now
		m.epoch, m.rebalanceTimedOut = member.Epoch, false
	}
	if m.revoking && now-m.revokingSince > member.Rebalance {
		m.rebalanceTimedOut = true
	}
}

func (s *Shard) expire(key memberKey, beats uint64, done func()) {
	s.log.Propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
		return consumergroup.EncodeExpire(tag, now, key.group, key.member, beats), nil
	}, func(*api.Response) { done() })
}

// touchSession restarts a member's session timeout when a request arrives, unless the member has
// missed its rebalance timeout. It returns the session, or nil if the member does not exist.
func (s *Shard) touchSession(name string, id consumergroup.MemberID, from env.Endpoint) *memberSession {
	if !s.state.Has(name, id) {
		return nil
	}
	key := memberKey{name, id}
	m := s.sessions[key]
	if m == nil {
		m = &memberSession{}
		s.sessions[key] = m
	}
	if !m.rebalanceTimedOut {
		m.heard, m.client = s.cluster.Uptime(), from
	}
	return m
}

// inheritRevocation carries a running rebalance timeout over from a static member's old id (former)
// to its new id (heir). Otherwise a client could reset the timeout by rejoining, and keep other
// members waiting for its partitions for ever. The old session is only as recent as the last
// checkSessions, so the state decides whether anything is still owed.
func (s *Shard) inheritRevocation(name string, former, heir consumergroup.MemberID, epoch consumergroup.Epoch) {
	old := s.sessions[memberKey{name, former}]
	if former != heir && old != nil && old.revoking && s.state.Owes(name, heir, epoch) {
		s.sessions[memberKey{name, heir}] = &memberSession{revoking: true, revokingSince: old.revokingSince, epoch: epoch}
	}
}

// overdue reports whether a member has taken too long to give up partitions. Its lease is then no
// longer extended, so it stops reading when its session ends. If the member has given them up in
// the meantime, overdue clears its rebalanceTimedOut.
func (s *Shard) overdue(name string, id consumergroup.MemberID) bool {
	m := s.sessions[memberKey{name, id}]
	if m != nil && m.rebalanceTimedOut {
		m.rebalanceTimedOut = s.state.Owes(name, id, m.epoch)
	}
	return m != nil && m.rebalanceTimedOut
}

// refuseOverdue tells a member that it took too long to give up partitions. First a quorum confirms
// that this node still leads, because a newer leader may know that the member was in time.
func (s *Shard) refuseOverdue(c client, name string, id consumergroup.MemberID) {
	s.read(c.answer, func() *api.Response { return &api.Response{Error: overdueError(name, id)} })
}

func overdueError(name string, id consumergroup.MemberID) *api.Error {
	return api.Errorf(api.Code_UNKNOWN_MEMBER,
		"member %d of group %q took too long to give up what it was told to, and is being ended; join again as a new one, after a pause", id, name)
}
