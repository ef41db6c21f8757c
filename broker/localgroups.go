package broker

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// localGroups are the raft groups with a replica on this node.
type localGroups struct {
	groups map[api.GroupID]*group
	// order has the same groups, ascending by id. Its elements are never overwritten in place, so a
	// loop over order may add and remove groups.
	order []*group
	// overLimit has the groups whose checkpoints are to bring the entries back into their share of memory.
	overLimit []api.GroupID
}

func (l *localGroups) add(g *group) {
	l.groups[g.id] = g
	if at := l.place(g.id); at == len(l.order) {
		l.order = append(l.order, g)
	} else {
		l.order = slices.Insert(slices.Clone(l.order), at, g)
	}
}

func (l *localGroups) remove(g *group) {
	delete(l.groups, g.id)
	at := l.place(g.id)
	l.order = slices.Delete(slices.Clone(l.order), at, at+1)
}

// place returns a group's index in l.order, or the index at which to insert the group.
func (l *localGroups) place(id api.GroupID) int {
	at, _ := slices.BinarySearchFunc(l.order, id, func(g *group, id api.GroupID) int { return cmp.Compare(g.id, id) })
	return at
}
