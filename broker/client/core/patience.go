package core

import (
	"math"
	"slices"
	"sort"

	"github.com/reprise-mq/reprise/broker/env"
)

const (
	// Records may wait in line for maxLineWaits requests that then fail. Without that limit, records for a
	// broken partition would not time out while their node is busy. One restart of a leader can cost five.
	maxLineWaits = 20
	// A line remembers maxMoves moves. Those within one moveSpan count as one.
	maxMoves = 256
	moveSpan = 250 * env.Millisecond
)

// line describes how a node works through the client's batches. A link keeps the order of its requests, and
// their ids grow. So the id in an acknowledgement tells who has moved up, even if its attempt was given up.
type line struct {
	// moves ascend both by request and by time.
	moves []move
}

// move says that all requests behind one have moved up at some time.
type move struct {
	request uint64
	at      env.Time
}

// move notes the acknowledgement of a batch.
func (l *line) move(request uint64, now env.Time) {
	n := l.movesAhead(request)
	l.moves = l.moves[:n]
	if n > 0 && l.moves[n-1].at/moveSpan == now/moveSpan {
		l.moves[n-1].at = now
		return
	}
	if n == maxMoves {
		l.moves = slices.Delete(l.moves, 0, 1)
	}
	l.moves = append(l.moves, move{request, now})
}

func (l *line) movesAhead(request uint64) int {
	return sort.Search(len(l.moves), func(i int) bool { return l.moves[i].request >= request })
}

// movedUpAt returns when a batch ahead of a request was last acknowledged, or 0.
func (l *line) movedUpAt(request uint64) env.Time {
	if n := l.movesAhead(request); n > 0 {
		return l.moves[n-1].at
	}
	return 0
}

// waitsFrom returns the time from which an attempt's timeout counts. A retry of a batch would only add to the
// node's work, so any acknowledgement postpones it. A patient request waits for the batches ahead of it.
func (a *attempt) waitsFrom() env.Time {
	switch {
	case a.line == nil:
	case a.request.GetProduce() != nil:
		return max(a.begunAt, a.line.movedUpAt(math.MaxUint64))
	case a.patient:
		return max(a.begunAt, a.line.movedUpAt(a.id))
	}
	return a.begunAt
}

// movedUpAt returns when an attempt last moved up in a long line, or 0. The attempt may be nil.
func (c *Client) movedUpAt(a *attempt) env.Time {
	if a == nil || a.line == nil {
		return 0
	}
	if at := a.line.movedUpAt(a.id); at >= a.begunAt+c.config.AttemptTimeout/2 {
		return at
	}
	return 0
}

// movedUpAt returns when any attempt of an operation last moved up in a long line, or 0.
func (o *operation) movedUpAt() env.Time {
	return max(o.earlierMovedUpAt, o.client.movedUpAt(o.attempt))
}

// waitInLine starts the timeout of patient calls anew when a request that they wait for has moved up.
func (w *partitionWriter) waitInLine(movedUpAt env.Time) {
	if w.lineWaits < maxLineWaits {
		w.patientFrom = max(w.patientFrom, movedUpAt)
	}
}

// leaveLine is waitInLine for a request that has ended.
func (w *partitionWriter) leaveLine(movedUpAt env.Time, failed bool) {
	w.waitInLine(movedUpAt)
	if failed && movedUpAt > 0 {
		w.lineWaits++
	}
}

// checkLines calls waitInLine for the oldest batch, and for what the writer needs before it can send.
func (w *partitionWriter) checkLines() {
	if len(w.inflight) > 0 {
		w.waitInLine(w.client.movedUpAt(w.inflight[0].attempt))
	}
	if w.idState == idRequested {
		w.waitInLine(w.idRequest.movedUpAt())
	}
	if w.lookingUp != nil {
		w.waitInLine(w.lookingUp.lookUp.movedUpAt())
	}
}
