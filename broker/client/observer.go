package client

import (
	"errors"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// observer informs the program's hooks and log of what the client does.
type observer struct {
	hooks Hooks
	log   *logbook
	// connected holds the nodes that have answered on their current connection. Only the driver's
	// goroutine may use it.
	connected map[env.Endpoint]bool
}

func newObserver(config Config, trouble func(env.Endpoint) (string, bool)) *observer {
	return &observer{hooks: config.Hooks, log: newLogbook(config.Logger, trouble), connected: map[env.Endpoint]bool{}}
}

// core returns the callbacks for the core. There are none if no hook, log or history needs them.
func (o *observer) core(h *History) core.Observer {
	var c core.Observer
	if o.log != nil || o.hooks.Requested != nil || o.hooks.Connected != nil || o.hooks.Disconnected != nil {
		c.Ended, c.Lost = o.ended, o.lost
	}
	if h != nil {
		c.Topic = func(t *api.TopicInfo) { h.noteConfigs(t.GetName(), t.GetConfigs()) }
	}
	return c
}

// ended is called when a request was answered, or will get no answer any more.
func (o *observer) ended(a core.EndedAttempt) {
	switch {
	case !a.Answered:
		o.log.unanswered()
	case !o.connected[a.To]:
		o.connected[a.To] = true
		call(o.hooks.Connected, string(a.To))
		fallthrough
	default:
		o.log.answered(a.To)
	}
	// A ping (a request without a body) is not reported. The log gets only failed requests.
	if a.Request.Body == nil || o.hooks.Requested == nil && a.Code == api.Code_OK {
		return
	}
	e := RequestEvent{Node: string(a.To), Request: a.Request.Kind(), Code: a.Code, Took: time.Duration(a.Took), Retry: a.Retry}
	o.log.logFailedRequest(e)
	call(o.hooks.Requested, e)
}

// lost is called when a connection has ended, or could not be made.
func (o *observer) lost(node env.Endpoint) {
	if !o.connected[node] {
		o.log.unreachable(node)
		return
	}
	delete(o.connected, node)
	call(o.hooks.Disconnected, string(node))
}

// close calls the Disconnected hook for each node that is still connected.
func (o *observer) close() {
	for node := range o.connected {
		call(o.hooks.Disconnected, string(node))
	}
}

func (o *observer) buffered(bytes int) {
	if bytes != 0 {
		call(o.hooks.Buffered, bytes)
	}
}

// call calls a hook, if there is one.
func call[T any](hook func(T), with T) {
	if hook != nil {
		hook(with)
	}
}

// timeProduce wraps the completion callback of a produce, which may be nil, so that the Produced
// hook also gets the result and the duration. Without that hook it returns the callback unchanged.
func (o *observer) timeProduce(topic string, records []Record, ended func(Appended)) func(Appended) {
	if o.hooks.Produced == nil {
		return ended
	}
	begun := time.Now()
	return func(a Appended) {
		o.produced(topic, records, time.Since(begun), a.Err)
		if ended != nil {
			ended(a)
		}
	}
}

// produced tells the hook Produced whether records were acknowledged or have failed.
func (o *observer) produced(topic string, records []Record, took time.Duration, err error) {
	if o.hooks.Produced == nil {
		return
	}
	e := ProduceEvent{Topic: topic, Records: len(records), Code: api.Code_OK, Took: took}
	if failed := (*Error)(nil); errors.As(err, &failed) {
		e.Code = failed.Code
	}
	for i := range records {
		e.Bytes += payload(&records[i])
	}
	o.hooks.Produced(e)
}

// consumed tells the Consumed hook that the application has received records of one partition.
func (o *observer) consumed(topic string, partition int32, records []Message) {
	if o.hooks.Consumed == nil || len(records) == 0 {
		return
	}
	e := ConsumeEvent{Topic: topic, Partition: partition, Records: len(records)}
	for i := range records {
		e.Bytes += payload(&records[i].Record)
	}
	o.hooks.Consumed(e)
}

// polled reports the records of a poll to the Consumed hook, one partition at a time.
func (o *observer) polled(records []GroupRecord) {
	if o.hooks.Consumed == nil {
		return
	}
	for _, p := range core.ByPartition(records) {
		o.consumed(p.Topic, int32(p.Partition), p.Records)
	}
}

// payload is the size of a record's key, value and headers.
func payload(r *Record) int {
	n := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += len(h.Key) + len(h.Value)
	}
	return n
}
