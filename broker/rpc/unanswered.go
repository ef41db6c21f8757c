package rpc

import (
	"sync"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/budget"
)

// unanswered keeps the memory of a link's messages until their writes are answered. Other requests do not keep
// it, because they may wait for as long as the client likes.
type unanswered struct {
	mu sync.Mutex
	// current is the message that the link's reader is at, or nil.
	current *heldMessage
	// writes has the message of each write, by request id. A client may use an id twice.
	writes map[uint64][]*heldMessage
	// unleased is the size of the messages without a lease.
	unleased int
}

type heldMessage struct {
	lease *budget.Lease
	bytes int
	// users counts its unanswered writes, and the reader.
	users int
}

func isWrite(q *api.Request) bool {
	return q.GetProduce() != nil || q.GetRestoreRecords() != nil || q.GetAppendAt() != nil
}

// freeBytes returns the size up to which the next message needs no lease.
func (u *unanswered) freeBytes() int {
	u.mu.Lock()
	defer u.mu.Unlock()
	return max(0, budget.FreeBytes-u.unleased)
}

// begin holds the next message, at least until submitted is called.
func (u *unanswered) begin(lease *budget.Lease, bytes int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.current = (&heldMessage{lease, bytes, 1}); lease == nil {
		u.unleased += bytes
	}
}

// add notes a request of the current message that will be answered.
func (u *unanswered) add(q *api.Request) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.current != nil && isWrite(q) {
		u.current.users++
		u.writes[q.Id] = append(u.writes[q.Id], u.current)
	}
}

func (u *unanswered) submitted() {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.current != nil {
		u.drop(u.current)
		u.current = nil
	}
}

// end notes an answer.
func (u *unanswered) end(id uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	messages := u.writes[id]
	if len(messages) == 0 {
		return
	}
	if u.drop(messages[0]); len(messages) == 1 {
		delete(u.writes, id)
	} else {
		u.writes[id] = messages[1:]
	}
}

func (u *unanswered) close() {
	u.submitted()
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, messages := range u.writes {
		for _, m := range messages {
			u.drop(m)
		}
	}
	clear(u.writes)
}

func (u *unanswered) drop(m *heldMessage) {
	switch m.users--; {
	case m.users > 0:
	case m.lease == nil:
		u.unleased -= m.bytes
	default:
		m.lease.Release()
	}
}
