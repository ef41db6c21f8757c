package fetch

import (
	"slices"
	"sort"

	"github.com/reprise-mq/reprise/broker/api"
)

// timeIndex keeps what searches by time have read in vain, so that later ones skip it. It stays true,
// because offsets only ever lose their records.
type timeIndex struct {
	// ranges ascend, and do not overlap. count is their number in all partitions.
	ranges map[timeView][]timeRange
	count  int
}

// timeView is a partition as the readers of one isolation see it.
type timeView struct {
	partition *Partition
	isolation api.Isolation
}

// timeRange says that no record from one offset up to another has a timestamp above latest.
type timeRange struct {
	from, to api.Offset
	latest   api.Milliseconds
}

// skip moves an offset past the ranges that are older than a time. It also returns their highest
// timestamp, and at least 0.
func (x *timeIndex) skip(v timeView, at api.Offset, time api.Milliseconds) (next api.Offset, latest api.Milliseconds) {
	list := x.ranges[v]
	for i := firstEndingAbove(list, at); i < len(list) && list[i].from <= at && list[i].latest < time; i++ {
		at, latest = list[i].to, max(latest, list[i].latest)
	}
	return at, latest
}

// add notes the part of a range that precedes the next known one. An index with limit ranges starts over.
func (x *timeIndex) add(v timeView, r timeRange, limit int) {
	if x.ranges == nil || x.count >= limit {
		*x = timeIndex{ranges: make(map[timeView][]timeRange)}
	}
	list := x.ranges[v]
	i := firstEndingAbove(list, r.from)
	if i < len(list) {
		r.to = min(r.to, list[i].from)
	}
	if r.from < r.to {
		x.ranges[v] = slices.Insert(list, i, r)
		x.count++
	}
}

// drop forgets a partition.
func (x *timeIndex) drop(p *Partition) {
	for i := api.Isolation_COMMITTED_RECORDS; i <= api.Isolation_READ_UNCOMMITTED; i++ {
		x.count -= len(x.ranges[timeView{p, i}])
		delete(x.ranges, timeView{p, i})
	}
}

func firstEndingAbove(list []timeRange, offset api.Offset) int {
	return sort.Search(len(list), func(i int) bool { return list[i].to > offset })
}
