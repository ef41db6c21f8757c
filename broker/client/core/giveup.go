package core

import "github.com/reprise-mq/reprise/broker/api"

// Operation is a handle to a started operation; see Client.Latest.
type Operation interface {
	// GiveUp ends the operation in the next Flush, unless it has a result by then. The client makes
	// no further attempt. If no request with side effects was sent, the operation certainly had no
	// effect, and Result.Definite is set.
	//
	// A record may share its batch with records of other calls. If the batch was already sent, it
	// is retried unchanged for these calls. So the record may still be appended.
	GiveUp()
}

// Latest returns a handle to the operation that was started last, or nil if the client refused to
// start it. Each handle is returned only once.
func (c *Client) Latest() Operation {
	o := c.latest
	c.latest = nil
	return o
}

// GiveUp implements Operation.
func (o *operation) GiveUp() {
	if o.ended {
		return
	}
	if a := o.attempt; a != nil {
		o.client.network.drop(a)
		if !a.held {
			o.last = api.Errorf(api.Code_TIMED_OUT, "given up before %s answered", a.to)
			o.noteDoubt(o.last)
		}
	}
	o.expire()
}

// GiveUp implements Operation: it moves the deadline of the records to now.
func (p *produceCall) GiveUp() {
	if !p.ended {
		p.timeoutAt, p.patient = p.writer.client.clock.Now(), false
		p.writer.expireAt = p.deadline()
		p.writer.schedule()
	}
}

// GiveUp implements Operation.
func (l *shardListing) GiveUp() { l.current.GiveUp() }
