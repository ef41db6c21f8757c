package oracle

import (
	"maps"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
)

// Rewind makes the oracle follow a cluster that was recovered from some remains, before it starts. The
// recovery has written its entries in the given term.
//
// A partition's log goes back to the last committed entry that has survived. The logs of the meta
// group, of shards and of lost partitions begin anew, with the state that is on the disks.
func (o *Oracle) Rewind(r *Remains, term api.Term) {
	o.recoveredIn, o.branches, o.Applied = term, make(map[api.GroupID][]*branch), nil
	o.formerEnds = make(map[api.GroupID]api.Offset)
	groups := map[api.GroupID]*group{api.MetaGroup: refounded(api.MetaGroup)}
	for _, t := range r.Meta.Topics() {
		for _, id := range groupsOf(t) {
			o.formerEnds[id] = o.groups[id].end()
			groups[id] = refounded(id)
			if log := r.Logs[id]; log != nil && log.Partition != nil {
				groups[id] = o.rewound(o.hosts.byName[log.Host], o.groups[id], log.shared)
			}
		}
	}
	o.groups, o.changes, o.renewals = groups, make(map[api.GroupID]change), nil
	clear(o.settlements)
	o.due, o.postponed, o.acks.postponed = nil, nil, nil
	o.orders.forgetAnswers()
	for _, h := range o.hosts.order {
		h.lost = view{}
		o.Restarting(h.name)
		for _, id := range o.Groups() {
			if im := h.written.image(id); im != nil && im.replica != 0 {
				groups[id].homes[im.replica] = h.name
			}
		}
	}
	if o.Meta() != nil {
		for i := range o.topics { // an uncommitted entry may have given the groups of a lost topic to another
			o.topics[i].lost = o.Meta().TopicByID(o.topics[i].ID) == nil
		}
		o.noteTopics()
		o.orders.renumber(r.Meta, o.Meta())
	}
}

// Decide notes how a recovery ends a transaction, in its coordinator's place.
func (o *Oracle) Decide(t Transaction, name string, commit bool) {
	o.decisions[t] = decision{name: name, commit: commit}
}

// Cleaned reports whether compaction has removed the record at an offset of a group.
func (o *Oracle) Cleaned(id api.GroupID, offset api.Offset) bool {
	for _, r := range o.group(id).clean.between(offset, offset+1) {
		return r.status == removed
	}
	return false
}

func refounded(id api.GroupID) *group {
	g := newGroup(id)
	g.refounded = true
	return g
}

// rewound returns a group with the entries of a committed log up to the last one that a host has.
func (l *logs) rewound(h *host, old *group, last api.Index) *group {
	// These entries were judged when they were committed. Checks that depend on the time would now be wrong.
	defer func(before findings, due []claim) { *l.findings, l.due = before, due }(*l.findings, l.due)
	g := newGroup(old.id)
	g.refounded = old.refounded
	l.checkStateFrame(h, g, &old.first)
	for i := range old.entries[:last-old.first.Index] {
		l.appendEntry(h, g, &old.entries[i].frame)
	}
	g.kept.began = old.kept.began
	return g
}

// forgetAnswers leaves the outcome of all orders open, because the survivors may lack any of them.
func (s *orders) forgetAnswers() {
	s.unsettled = nil
	for _, name := range slices.Sorted(maps.Keys(s.byTopic)) {
		for _, o := range s.byTopic[name] {
			o.acked, o.settled = 0, false
		}
	}
}

// renumber makes orders follow the topics to which a recovery has given new ids.
func (s *orders) renumber(was, now *meta.State) {
	for _, t := range was.Topics() {
		for _, o := range s.byTopic[t.Name] {
			if kept := now.TopicByName(t.Name); kept != nil && o.topic == t.ID {
				o.topic = kept.ID
			}
		}
	}
}

// isDiscarded reports whether a recovery may have left a file behind, for the node to remove.
func (o *Oracle) isDiscarded(h *host, id api.GroupID, file string) bool {
	if o.recoveredIn == 0 {
		return false
	}
	holdsFile := func(im *image) bool { return strings.HasPrefix(file, folderName(id, im.replica, im.folder)) }
	return o.groups[id] == nil || !slices.ContainsFunc(h.written.logs(id), holdsFile)
}
