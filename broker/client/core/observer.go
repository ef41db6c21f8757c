package core

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// Observer holds optional callbacks that report a client's activity, for logs and metrics. They run
// while the client handles an event, so they must not call the client.
type Observer struct {
	// Ended: an attempt got its answer, or will get none.
	Ended func(EndedAttempt)
	// Lost: the link to a node broke, or could not be made.
	Lost func(env.Endpoint)
	// Topic: an answer has described a topic.
	Topic func(*api.TopicInfo)
}

// EndedAttempt describes an attempt that has ended. An attempt is one sending of a request.
type EndedAttempt struct {
	To      env.Endpoint
	Request *api.Request
	// Answered: an answer came, and Code is its code. Otherwise the client chose the code, such as
	// TIMED_OUT.
	Answered bool
	Code     api.Code
	// Took is how long the attempt lasted.
	Took env.Time
	// Retry: the operation had an earlier attempt.
	Retry bool
}

// ended reports the end of an attempt.
func (o *Observer) ended(a *attempt, r *api.Response, clock env.Clock) {
	if o.Topic != nil {
		for _, t := range r.GetMetadata().GetTopics() {
			o.Topic(t)
		}
	}
	if o.Ended != nil {
		o.Ended(EndedAttempt{
			To: a.to, Request: a.request, Answered: a.answered, Code: r.Error.GetCode(), Took: clock.Now() - a.begunAt, Retry: a.retry,
		})
	}
}
