package fetch

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// watchList has the watched positions of one partition.
type watchList struct {
	positions []*position
	// seen is what the log was when the positions were last told of a change.
	seen extent
}

// extent has the offsets of a log that the answer to a watch shows.
type extent struct{ start, stable, end api.Offset }

// position is a reader's place in one partition.
type position struct {
	watch *watch
	// at is nil once the position is forgotten.
	at *api.AwaitRecordsRequest_Position
	// list has the position at the index. It is nil if no partition reports its changes.
	list  *watchList
	index int
	// noted: the position is among the news of its watch.
	noted bool
}

func (l *watchList) add(p *position, limit int) {
	// Beyond the limit, the client hears of this partition's records only when the time is up.
	if len(l.positions) < limit {
		p.list, p.index, l.positions = l, len(l.positions), append(l.positions, p)
	}
}

// wakeWatches notes all positions if the log has changed, and answers the watches that have something to
// read. Records that an open transaction holds back concern only READ_UNCOMMITTED.
func (l *watchList) wakeWatches(log Watched, now extent) {
	if now == l.seen {
		return
	}
	l.seen = now
	var ready []*watch
	for _, p := range l.positions {
		p.note()
		if w := p.watch; w.waits() && !log.describe(p.at, w.isolation).AtEnd {
			ready = append(ready, w)
		}
	}
	for _, w := range ready {
		w.end()
	}
}

// endWatches answers all watches, and makes sessions look the partition up again.
func (l *watchList) endWatches() {
	positions := l.positions
	l.positions = nil
	for _, p := range positions {
		p.list = nil
		p.note()
	}
	for _, p := range positions {
		p.watch.end()
	}
}

func (l *watchList) dropWatches(client env.Endpoint) {
	var gone []*watch
	for _, p := range l.positions {
		if p.watch.client == client {
			gone = append(gone, p.watch)
		}
	}
	for _, w := range gone {
		w.close()
	}
}

// waitingWatches does not count the sessions that are between two requests.
func (l *watchList) waitingWatches() (n int) {
	for _, p := range l.positions {
		if p.watch.waits() {
			n++
		}
	}
	return n
}

func (p *position) note() {
	if !p.noted {
		p.noted, p.watch.news = true, append(p.watch.news, p)
	}
}

func (p *position) unlist() {
	l := p.list
	if l == nil {
		return
	}
	end := len(l.positions) - 1
	last := l.positions[end]
	l.positions[p.index], last.index = last, p.index
	l.positions[end], l.positions, p.list = nil, l.positions[:end], nil
}
