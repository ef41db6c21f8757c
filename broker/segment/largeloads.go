package segment

import "errors"

// ErrDeclined: the caller of Store.EntriesUnless had no room for a large entry. Ask again later.
var ErrDeclined = errors.New("segment: no room for a large entry")

// largeLoads lets the logs of a node load one large frame at a time. Readers cannot reserve memory for
// it, because they learn a frame's size only from its header.
type largeLoads struct {
	// waiting has at most one load for each read under way.
	waiting []func(ended func())
	busy    bool
}

// inTurn calls load when those before it have ended.
func (l *largeLoads) inTurn(load func(ended func())) {
	if l.waiting = append(l.waiting, load); !l.busy {
		l.next()
	}
}

func (l *largeLoads) next() {
	if l.busy = len(l.waiting) > 0; l.busy {
		load := l.waiting[0]
		l.waiting[0], l.waiting = nil, l.waiting[1:]
		load(l.next)
	}
}
