package kafka

import (
	"cmp"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/quota"
)

const (
	// HeadBytes is how much of a produce Admit reads. That covers its timeout, unless its ids are very long.
	HeadBytes = sizeBytes + minRequestBytes + 4*quota.MaxNameBytes
	// unlimitedTime is how long the produces of a client without a quota are read without asking the node.
	unlimitedTime = 100 * env.Millisecond
	// maxFetchThrottle limits the throttle time of a fetch, because some clients send their heartbeats on
	// the same connection, and hold them back for that time.
	maxFetchThrottle = env.Second
)

// admission is what a connection knows of its client's quota for produces.
type admission struct {
	clientID string
	// asking: the next frame waits for the quota. granted: it may be read.
	asking, granted bool
	// known: a produce was admitted. throttled: one has left the account in debt. acks: the latest wants an answer.
	known, throttled, acks bool
	// The client should pause until resumeAt, and needs no admission before unlimitedUntil.
	resumeAt, unlimitedUntil env.Time
}

// NeedsAdmission reports whether Admit has to allow a frame. prefix has the frame's first PrefixBytes.
func (c *Conn) NeedsAdmission(prefix []byte) bool {
	return IsProduce(prefix) && !c.cfg.LoginRequired && !c.login.raw && c.cfg.HasQuotas != nil && c.cfg.HasQuotas()
}

// WasThrottled reports whether a produce on the connection has exceeded a quota.
func (c *Conn) WasThrottled() bool { return c.admission.throttled }

// AwaitsAcks reports whether the latest frame that Admit has seen asks for an answer.
func (c *Conn) AwaitsAcks() bool { return c.admission.acks }

// Admit reports whether the client's quota allows the next frame, of which head has HeadBytes or all. If
// not, the caller carries out what Take returns, and reads the frame once HasRoom is true again.
//
// As in Kafka (KIP-219), a produce over the quota is carried out, and its answer names the pause. Only the
// connection's next produce waits in the socket, if it comes before the end of that pause.
func (c *Conn) Admit(now env.Time, head []byte, size int) bool {
	h, a := scanProduceHead(head), &c.admission
	if a.acks = h.acks; a.granted || h.clientID == a.clientID && now < a.unlimitedUntil {
		return true
	}
	c.now, a.clientID, a.asking, a.unlimitedUntil = now, h.clientID, true, 0
	c.coalescer.until = 0 // the connection reads nothing while it asks
	c.askAdmission(size, h.timeout)
	c.advance()
	return false
}

func (c *Conn) askAdmission(size int, timeout env.Time) {
	q, a := api.NewRequest(&api.AdmitRequest{Bytes: uint32(size)}), &c.admission
	q.ClientId, q.Admitted = a.clientID, true
	c.unsent = append(c.unsent, call{request: q, done: func(r *api.Response) {
		pause := pauseOf(r)
		if isThrottled(r) {
			c.timers.Call(c.now+pause, func() { c.askAdmission(size, timeout) })
			return
		}
		// Any other error will be that of the produce, too.
		if a.resumeAt, a.throttled = c.now+pause, a.throttled || pause > 0; r.GetAdmit().GetUnlimited() {
			a.unlimitedUntil = c.now + unlimitedTime
		} else {
			c.coalescer.release() // each produce asks, so no two could wait together
		}
		if pause == 0 || a.known {
			a.grant()
			return
		}
		// A new connection takes a part of its pause first. Otherwise reconnecting would evade the quota.
		c.timers.Call(c.now+min(pause, quota.MaxPause, timeout/2), a.grant)
	}})
}

func (a *admission) grant() { a.asking, a.granted, a.known = false, true, true }

// produceHead has the fields of a produce that come before its records.
type produceHead struct {
	clientID string
	acks     bool
	timeout  env.Time
}

// scanProduceHead assumes a long timeout if it finds none, or if the client waits for no answer.
func scanProduceHead(head []byte) produceHead {
	const keyBytes, firstFlexible = 2, 9
	s := &scanner{rest: head[sizeBytes+keyBytes:]}
	s.version = int16(s.number(2))
	i32(s) // correlation id
	idBytes := max(int(int16(s.number(2))), 0)
	h := produceHead{clientID: quota.ClipID(string(s.take(min(idBytes, quota.MaxNameBytes)))), timeout: 2 * quota.MaxPause}
	s.take(max(idBytes-quota.MaxNameBytes, 0))
	s.flexible = s.version >= firstFlexible
	s.tags()
	text.from(3)(s) // transactional id
	h.acks = s.number(2) != 0
	if millis := int32(s.number(4)); h.acks && millis > 0 {
		h.timeout = env.Time(millis) * env.Millisecond
	}
	return h
}

func pauseOf(r *api.Response) env.Time { return env.Time(r.GetThrottleMs()) * env.Millisecond }

// isThrottled reports whether a quota has refused a request.
func isThrottled(r *api.Response) bool { return r.GetError() != nil && r.GetThrottleMs() > 0 }

// millisUntil returns the throttle time of a pause that ends at the given time.
func (c *Conn) millisUntil(end env.Time) int32 {
	return int32(max(end-c.now+env.Millisecond-1, 0) / env.Millisecond)
}

// throttled notes the pause that the answer to a read asks for, and reports whether the read was refused.
// The earliest end counts, because that partition's turn comes first.
func (x *exchange) throttled(r *api.Response) bool {
	if end := x.conn.now + pauseOf(r); r.GetThrottleMs() > 0 {
		x.resumeAt = min(cmp.Or(x.resumeAt, end), end)
	}
	return isThrottled(r)
}

// awaitQuota goes on with an empty fetch when the quota allows, unless its deadline comes first. So the fetch
// waits like one at the end of the log, and no client spins.
func (x *exchange) awaitQuota(deadline env.Time, resume func()) {
	x.after(max(min(x.resumeAt, deadline)-x.conn.now, 0), func() {
		if x.resumeAt <= deadline {
			x.resumeAt = 0
			resume()
		}
	})
}

// throttleMillis is above 0 whenever the quota may have withheld records.
func (x *exchange) throttleMillis() int32 {
	if x.resumeAt == 0 {
		return 0
	}
	return max(x.conn.millisUntil(min(x.resumeAt, x.conn.now+maxFetchThrottle)), 1)
}
