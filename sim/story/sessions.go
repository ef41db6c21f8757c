package story

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/recording"
)

// session is the state of a consumer group member's session, reconstructed from recorded messages.
type session struct {
	// renewed is the event index of the response to the member's last successful join or heartbeat.
	renewed int
	// timeout is the session timeout, or 0 if the member's join request is not in the recording.
	timeout env.Time
	// tries counts the member's heartbeats since the session was last renewed.
	tries int
	// ended: the member has left, or was told that it is no member.
	ended bool
}

// ofSessions are the requests that begin, renew or end a session.
var ofSessions = []recording.Request{recording.JoinGroup, recording.Beat, recording.LeaveGroup}

// sessions returns the sessions in the events, by the ids of their members.
func sessions(f *facts, events []recording.Event) map[uint64]session {
	all := make(map[uint64]session)
	for i := range events {
		e := &events[i]
		if e.Call == nil || !slices.Contains(ofSessions, e.Call.Request) {
			continue
		}
		id, q := e.Call.Member, f.answered[e.Answers]
		if id == 0 && q != nil {
			id = q.Call.Member
		}
		s := all[id]
		switch {
		case e.Asks(recording.Beat):
			s.tries++
		case q == nil:
		case !e.Succeeds():
			s.ended = s.ended || e.Call.Code == api.Code_UNKNOWN_MEMBER || e.Call.Code == api.Code_FENCED_INSTANCE
		case e.Responds(recording.LeaveGroup):
			s.ended = true
		case e.Responds(recording.JoinGroup):
			s = session{renewed: i, timeout: q.Call.Session}
		case f.arrived[e.Message]:
			s.renewed, s.tries = i, 0
		}
		all[id] = s
	}
	return all
}

// lastHeartbeats describes the last session renewal of each member that the failure is about.
// If the consumer group is stuck, it also covers all other members that have not left.
func lastHeartbeats(f *facts) (found []candidate) {
	events := f.events()
	all := sessions(f, events)
	for _, id := range slices.Sorted(maps.Keys(all)) {
		s := all[id]
		named := slices.Contains(f.about.Members, id)
		if s.renewed == 0 || !named && (s.ended || !f.about.stuck()) {
			continue
		}
		e := &events[s.renewed]
		if !named && len(f.about.Members) > 0 && e.At+s.timeout+recent < events[len(events)-1].At {
			continue // this member is long gone, and the failure is about others
		}
		text := fmt.Sprintf("%s (member %d) last renews its session, at %s, and holds %s", e.Peer, id, e.Host, held(e))
		worth := some
		if s.timeout > 0 && e.At+s.timeout < events[len(events)-1].At && !s.ended {
			text += fmt.Sprintf("; the session of %d ms runs until %s", s.timeout/env.Millisecond, millis(f.recording.Micros(e)+int64(s.timeout/env.Microsecond)))
			if worth = aLot; s.tries == 0 {
				text += "; it sends no more heartbeats"
			} else {
				text += fmt.Sprintf("; it tries %d times more, in vain", s.tries)
			}
		}
		if named && worth == aLot {
			worth = most
		}
		found = append(found, candidate{event: s.renewed, text: text, worth: worth})
	}
	return found
}

// held names the partitions in a coordinator's answer to a member.
func held(e *recording.Event) string {
	if len(e.Parts) == 0 {
		return "no partition"
	}
	var names []string
	for i := range e.Parts {
		names = append(names, e.Parts[i].Partition)
	}
	return strings.Join(names, ", ")
}
