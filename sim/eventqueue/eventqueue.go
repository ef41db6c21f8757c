// Package eventqueue is virtual time. It runs events in order of their time; events of the same
// time run in the order in which they were scheduled. Time jumps from one event to the next, so
// waiting costs nothing.
//
// It owns the clock and the queue. Its callers decide which events happen.
//
// This package is not a stable API.
package eventqueue

import "github.com/reprise-mq/reprise/broker/env"

// Agenda is a queue of events, together with the current virtual time.
type Agenda struct {
	now    env.Time
	asked  uint64
	taken  uint64
	events []event // a binary heap; the first is the next
}

type event struct {
	at     env.Time
	number uint64
	do     func()
}

// New returns an empty event queue whose clock is at time 0.
func New() *Agenda { return &Agenda{} }

// Now is the time of the current event.
func (a *Agenda) Now() env.Time { return a.now }

// Taken counts the events that have happened.
func (a *Agenda) Taken() uint64 { return a.taken }

// Len is the number of events in the queue.
func (a *Agenda) Len() int { return len(a.events) }

// At schedules a function call for a given time. If that time has passed, the call is due now.
func (a *Agenda) At(t env.Time, do func()) {
	a.asked++
	a.push(event{at: max(t, a.now), number: a.asked, do: do})
}

// After schedules a call of a function after a pause.
func (a *Agenda) After(d env.Time, do func()) { a.At(a.now+d, do) }

// Clear drops all events.
func (a *Agenda) Clear() { a.events = nil }

// Due returns the time to which Next would move with the same limit.
func (a *Agenda) Due(limit env.Time) env.Time {
	if len(a.events) == 0 {
		return limit
	}
	return min(a.events[0].at, limit)
}

// Next runs the next event and returns true. If the event is later than the limit, Next only moves
// the time to the limit and returns false.
func (a *Agenda) Next(limit env.Time) bool {
	if len(a.events) == 0 || a.events[0].at > limit {
		a.now = max(a.now, limit)
		return false
	}
	e := a.pop()
	a.now = e.at
	a.taken++
	e.do()
	return true
}

// push moves later events down the heap until the new event's place is free.
func (a *Agenda) push(e event) {
	i := len(a.events)
	a.events = append(a.events, event{})
	for i > 0 && e.before(&a.events[(i-1)/2]) {
		a.events[i] = a.events[(i-1)/2]
		i = (i - 1) / 2
	}
	a.events[i] = e
}

// pop takes the first event. It moves earlier events up the heap until the last event's place is
// free.
func (a *Agenda) pop() event {
	heap, n := a.events, len(a.events)-1
	first, last := heap[0], heap[n]
	i := 0
	for child := 1; child < n; child = 2*i + 1 {
		if child+1 < n && heap[child+1].before(&heap[child]) {
			child++
		}
		if last.before(&heap[child]) {
			break
		}
		heap[i], i = heap[child], child
	}
	heap[i] = last
	heap[n] = event{} // releases the closure
	a.events = heap[:n]
	return first
}

func (e *event) before(other *event) bool {
	return e.at < other.at || e.at == other.at && e.number < other.number
}
