package kafka

import (
	"cmp"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/quota"
)

const (
	// HeadBytes is how much of a produce Admit needs at most: all up to the end of the client id.
	HeadBytes = sizeBytes + minRequestBytes + quota.MaxNameBytes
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
	// The client should pause until resumeAt, and needs no admission before unlimitedUntil.
	resumeAt, unlimitedUntil env.Time
}

// NeedsAdmission reports whether Admit has to allow a frame. prefix has the frame's first PrefixBytes.
func (c *Conn) NeedsAdmission(prefix []byte) bool {
	return IsProduce(prefix) && !c.cfg.LoginRequired && !c.login.raw && c.cfg.HasQuotas != nil && c.cfg.HasQuotas()
}

// Admit reports whether the client's quota allows the next frame, of which head has HeadBytes or all. If
// not, the caller carries out what Take returns, and reads the frame once HasRoom is true again. So a
// throttled produce waits in its socket, whatever its acks and whatever the client makes of throttle times.
func (c *Conn) Admit(now env.Time, head []byte, size int) bool {
	s, a := scanner{rest: head[sizeBytes+minRequestBytes-2:]}, &c.admission
	id := quota.ClipID(string(s.take(min(max(int(int16(s.number(2))), 0), quota.MaxNameBytes))))
	if a.granted || id == a.clientID && now < a.unlimitedUntil {
		return true
	}
	c.now, *a = now, admission{clientID: id, asking: true, resumeAt: a.resumeAt}
	c.coalescer.until = 0 // the connection reads nothing while it asks
	c.askAdmission(size)
	c.advance()
	return false
}

func (c *Conn) askAdmission(size int) {
	q, a := api.NewRequest(&api.AdmitRequest{Bytes: uint32(size)}), &c.admission
	q.ClientId = a.clientID
	c.unsent = append(c.unsent, call{q, func(r *api.Response) {
		if a.resumeAt = c.now + pauseOf(r); isThrottled(r) {
			c.timers.Call(a.resumeAt, func() { c.askAdmission(size) })
			return
		}
		// Any other error will be that of the produce, too.
		if a.asking, a.granted = false, true; r.GetAdmit().GetUnlimited() {
			a.unlimitedUntil = c.now + unlimitedTime
		} else {
			c.coalescer.release() // each produce asks, so no two could wait together
		}
	}})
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
func (f *fetcher) throttled(r *api.Response) bool {
	if end := f.x.conn.now + pauseOf(r); r.GetThrottleMs() > 0 {
		f.resumeAt = min(cmp.Or(f.resumeAt, end), end)
	}
	return isThrottled(r)
}

// awaitQuota follows a round that has used the quota up. An answer with records leaves at once, because
// they hold memory. An empty one waits like one at the end of the log, so that no client spins.
func (f *fetcher) awaitQuota() {
	c := f.x.conn
	if f.bytes > 0 || f.last {
		return
	}
	f.x.after(max(min(f.resumeAt, f.deadline)-c.now, 0), func() {
		if f.resumeAt <= f.deadline {
			f.resumeAt = 0
			f.beginRound()
		}
	})
}

// throttleMillis is above 0 whenever the quota may have withheld records.
func (f *fetcher) throttleMillis() int32 {
	if f.resumeAt == 0 {
		return 0
	}
	return max(f.x.conn.millisUntil(min(f.resumeAt, f.x.conn.now+maxFetchThrottle)), 1)
}
