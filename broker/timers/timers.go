// Package timers is a queue of functions, each to be called at its time. It has no clock. Its owner
// asks which timers are due, and calls them.
//
// This package is not a stable API.
package timers

import (
	"container/heap"
	"math"

	"github.com/reprise-mq/reprise/broker/env"
)

// Never is later than any time for which a timer is set.
const Never env.Time = math.MaxInt64

// Timer is a function to be called at a given time. It can be set again later, but must not be
// copied.
type Timer struct {
	Do func()

	at env.Time
	// order breaks ties: the timer that was set first is due first.
	order uint64
	// position in the heap, from 1; 0 while the timer is not set.
	position int
}

// Time is the time for which the timer was last set.
func (t *Timer) Time() env.Time { return t.at }

// Queue has the timers that are set, in the order of their times. The zero Queue is empty.
type Queue struct {
	heap  timerHeap
	order uint64
}

// Len is the number of timers that are set.
func (q *Queue) Len() int { return len(q.heap) }

// Next is the time of the first timer, Never if none is set.
func (q *Queue) Next() env.Time {
	if len(q.heap) == 0 {
		return Never
	}
	return q.heap[0].at
}

// Call sets a new timer that calls a function.
func (q *Queue) Call(at env.Time, do func()) { q.Set(&Timer{Do: do}, at) }

// Set sets a timer, or changes its time.
func (q *Queue) Set(t *Timer, at env.Time) {
	q.Stop(t)
	q.order++
	t.at, t.order = at, q.order
	heap.Push(&q.heap, t)
}

// Stop removes a timer, if it is set.
func (q *Queue) Stop(t *Timer) {
	if t.position > 0 {
		heap.Remove(&q.heap, t.position-1)
	}
}

// PopDue removes and returns the first timer if it is due, otherwise nil.
func (q *Queue) PopDue(now env.Time) *Timer {
	if len(q.heap) == 0 || q.heap[0].at > now {
		return nil
	}
	return heap.Pop(&q.heap).(*Timer)
}

// timerHeap implements heap.Interface.
type timerHeap []*Timer

func (h timerHeap) Len() int { return len(h) }

func (h timerHeap) Less(i, j int) bool {
	if h[i].at != h[j].at {
		return h[i].at < h[j].at
	}
	return h[i].order < h[j].order
}

func (h timerHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].position, h[j].position = i+1, j+1
}

// Push implements heap.Interface.
func (h *timerHeap) Push(x any) {
	t := x.(*Timer)
	*h = append(*h, t)
	t.position = len(*h)
}

// Pop implements heap.Interface.
func (h *timerHeap) Pop() any {
	old := *h
	t := old[len(old)-1]
	old[len(old)-1] = nil // releases the timer
	*h = old[:len(old)-1]
	t.position = 0
	return t
}
