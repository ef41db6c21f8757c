package story

import (
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
)

// members tracks and describes the consumer group members that read the failure's partition.
type members struct {
	*facts
	// reading maps each host that now reads the partition to the id of its member.
	reading map[string]uint64
	// assigned has what a member and its coordinator last told each other about the partition, for
	// each direction. Heartbeats repeat this, and only a change gets a line in the story.
	assigned map[link]recording.Tag
	// lastSessions has the session of each member at the end of the run.
	lastSessions map[uint64]session
	// outsiders has the hosts of the members of the run's other consumer group.
	outsiders map[string]bool
	told      tally
}

func newMembers(f *facts) *members {
	return &members{
		facts: f, reading: make(map[string]uint64), assigned: make(map[link]recording.Tag),
		lastSessions: sessions(f, f.recording.Events), outsiders: outsiders(f), told: tally{},
	}
}

func outsiders(f *facts) map[string]bool {
	hosts := make(map[string]bool)
	for i := range f.recording.Events {
		if e := &f.recording.Events[i]; e.Kind == recording.Owned {
			hosts[e.Host] = (f.history.Events[e.Index].Note.Group == plan.KafkaGroupName) != f.about.Has(oracle.KafkaGroup)
		}
	}
	return hosts
}

// ofOtherGroup reports whether an event belongs to a consumer group that the failure is not about. Two
// groups read the same partitions, so a story that told of both would show two owners.
func (m *members) ofOtherGroup(e *recording.Event) bool {
	return (e.Kind == recording.Owned || m.about.Has(oracle.Consumers) && e.Fault == nil) && (m.outsiders[e.Host] || m.outsiders[e.Peer])
}

// reads reports whether the member on a host now reads the partition.
func (m *members) reads(host string) bool {
	_, found := m.reading[host]
	return found
}

// worth returns the relevance score of a consumer group event. It is high only if the failure is
// about a consumer group. Other failures, such as a lost record, need not involve the group.
func (m *members) worth() int {
	if m.about.Has(oracle.Consumers) {
		return aLot
	}
	return least
}

// stop forgets the member on a host whose process has ended. It returns a line of text and its
// relevance score if that member was reading the partition.
func (m *members) stop(host string) (string, int) {
	if !m.reads(host) {
		return "", 0
	}
	delete(m.reading, host)
	return host + " ends while it reads " + m.about.partition, m.worth()
}

// ownership returns a line of text and its relevance score for an event in which a group member
// gets, processes or loses the failure's partition.
func (m *members) ownership(e *recording.Event) (string, int) {
	if !Concerns(m.history, e.Index, m.about.partition) {
		return "", 0
	}
	n := m.history.Events[e.Index].Note
	text, worth := e.Host+" "+Ownership(n), m.worth()
	switch n.Op {
	case histories.Assigned:
		text += m.otherReaders(e.Host, e.At)
		m.reading[e.Host] = n.Member
	case histories.Processed:
		worth = min(worth, some)
	default:
		delete(m.reading, e.Host)
	}
	if slices.Contains(m.witness, e.Index) {
		return text, 2 * most
	}
	return text, worth
}

// assignment returns a line of text and its relevance score for a message in which a member or its
// coordinator grants, revokes or releases the failure's partition. Every heartbeat repeats this
// information, so only a change yields a line.
func (m *members) assignment(e *recording.Event, p *recording.Part) (string, int) {
	if m.assigned[link{e.Host, e.Peer}] == p.Tags[0] || !m.arrived[e.Message] {
		return "", 0
	}
	m.assigned[link{e.Host, e.Peer}] = p.Tags[0]
	switch p.Tags[0] {
	case recording.TagKeeps:
		delete(m.assigned, link{e.Peer, e.Host}) // so the member's next release counts as a change
		return fmt.Sprintf("the coordinator %s grants %s to %s%s", e.Host, p.Partition, e.Peer, m.otherReaders(e.Peer, e.At)), m.worth()
	case recording.TagGives:
		return fmt.Sprintf("the coordinator %s tells %s to give %s up", e.Host, e.Peer, p.Partition), m.worth()
	}
	return fmt.Sprintf("%s tells the coordinator %s that it has given %s up", e.Host, e.Peer, p.Partition), m.worth()
}

// otherReaders names the members that still read the failure's partition, except the given one.
func (m *members) otherReaders(host string, now env.Time) (text string) {
	for _, other := range slices.Sorted(maps.Keys(m.reading)) {
		s := m.lastSessions[m.reading[other]]
		expired := s.timeout > 0 && m.recording.Events[s.renewed].At+s.timeout < now
		switch {
		case other == host, expired && other == rogue: // the rogue never reports a lost partition
		case expired:
			text += fmt.Sprintf("; %s has not given it up, but its session has run out", other)
		default:
			text += fmt.Sprintf("; %s has not given it up", other)
		}
	}
	return text
}

// operation returns a line of text and its relevance score for a group member's successful
// commit or poll in the failure's partition.
func (m *members) operation(e *recording.Event) (string, int) {
	h := &m.history.Events[e.Index]
	switch {
	case !m.about.Has(oracle.Consumers) || h.Kind != histories.Ok || !Concerns(m.history, e.Index, m.about.partition):
	case h.Op == histories.Commit:
		return m.told.lowerIfRepeated(some, operation(m.history, e.Host, e.Index, m.about.record))
	case h.Op == histories.Fetch && len(h.Answer.Records) > 0 && findCall(m.history, e.Index).Member != 0:
		return fmt.Sprintf("a poll hands %s of %s to the application of %s", offsets(h.Answer.Records), m.about.partition, e.Host), some
	}
	return "", 0
}

// fetch returns a line of text and its relevance score for a fetch response that brings
// records of the failure's partition to a group member.
func (m *members) fetch(e *recording.Event, p *recording.Part) (string, int) {
	if !e.Responds(recording.Fetch) || !m.reads(e.Peer) || len(p.Values) == 0 || !m.arrived[e.Message] {
		return "", 0
	}
	return fmt.Sprintf("%s fetches %s up to offset %d from %s", e.Peer, p.Partition, int(p.Offset)+len(p.Values), e.Host), some
}
