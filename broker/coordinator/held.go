package coordinator

import (
	"cmp"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

const (
	// holdTime limits how long a request waits for the end of a transaction.
	holdTime api.Milliseconds = 5000
	// maxHeld limits the requests that wait for one transaction.
	maxHeld = 1000
)

// heldRequest is a request that waits for the end of a transaction, or of a change of shares.
type heldRequest struct {
	client
	since  api.Milliseconds // by uptime
	resume func()
}

// held has the waiting requests of each transaction, the oldest first. A request may have logged its
// decision already, so the errors that end a wait are not definite.
type held[K cmp.Ordered] map[K][]heldRequest

func (h held[K]) hold(key K, r heldRequest) {
	if h[key] = append(h[key], r); len(h[key]) > maxHeld {
		h.giveUp(key, api.Code_TIMED_OUT)
	}
}

func (h held[K]) release(key K) {
	waiting := h[key]
	delete(h, key)
	for _, r := range waiting {
		r.resume()
	}
}

// expire answers the requests that have waited for holdTime.
func (h held[K]) expire(now api.Milliseconds) {
	for _, key := range slices.Sorted(maps.Keys(h)) {
		for len(h[key]) > 0 && now-h[key][0].since >= holdTime {
			h.giveUp(key, api.Code_TIMED_OUT)
		}
	}
}

// dismiss answers all requests, because this node no longer leads.
func (h held[K]) dismiss() {
	for _, key := range slices.Sorted(maps.Keys(h)) {
		for len(h[key]) > 0 {
			h.giveUp(key, api.Code_LEADERSHIP_LOST)
		}
	}
}

// giveUp answers the oldest request of a transaction with an error.
func (h held[K]) giveUp(key K, code api.Code) {
	oldest := h[key][0]
	if h[key] = h[key][1:]; len(h[key]) == 0 {
		delete(h, key)
	}
	oldest.refuse(api.Errorf(code, "the request waited for a transaction or a change of shares that has not ended everywhere yet; repeat it"))
}
