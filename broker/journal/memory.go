package journal

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// countsPerLimit makes OverLimit cheap to call often: OverLimit recomputes the memory use of all
// raft groups only after another limit/countsPerLimit bytes of entries were appended.
const countsPerLimit = 8

// OverLimit lists the raft groups that should make a checkpoint, so that the entries of all other
// groups fit into limit bytes of memory. Each checkpoint costs a sync, so it picks as few groups as
// possible: those that use the most memory.
func (j *Journal) OverLimit(limit int) (groups []api.GroupID) {
	if j.uncounted <= limit/countsPerLimit {
		return nil
	}
	j.uncounted = 0
	groups = j.Groups()
	groups = slices.DeleteFunc(groups, func(g api.GroupID) bool { return j.images[g].bytes == 0 })
	slices.SortFunc(groups, func(a, b api.GroupID) int {
		return cmp.Or(cmp.Compare(j.images[a].bytes, j.images[b].bytes), cmp.Compare(a, b))
	})
	for k, g := range groups {
		if limit -= j.images[g].bytes; limit < 0 {
			j.traceMark("journal: images over the memory limit")
			return groups[k:]
		}
	}
	return nil
}
