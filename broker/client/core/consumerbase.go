package core

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// consumerBase is what the parts of a consumer share.
type consumerBase struct {
	client  *Client
	options ConsumerOptions
	events  ConsumerEvents

	// checkLease ends the membership if its lease is over. The consumer calls it before it uses an
	// answer about its partitions, because they may have other owners by then.
	checkLease func(now env.Time)
	// resume runs Consumer.pump or Reader.pump, which starts the work that is due next. Every
	// response handler calls it last.
	resume func()
	// fetchBatches is Client.fetchPartition, or a function around it.
	fetchBatches func(p TopicPartition, from api.Offset, options FetchOptions, done func(Result))
	// listing is ReadRequest.Listing. It may be nil.
	listing func(TopicPartition, api.OffsetSpec, api.Milliseconds) func(Result)
	// partitionFailed is called when a request to a partition has failed, and the client has
	// stopped retrying it.
	partitionFailed func(TopicPartition, *api.Error)

	// closing: the consumer takes no new partitions, and gives up those that it has.
	closing bool
	// nextError is reported by the next poll only, fatalError by every poll. After a fatalError the
	// consumer does nothing more.
	nextError, fatalError *api.Error
}

func (c *Client) fetchPartition(p TopicPartition, from api.Offset, options FetchOptions, done func(Result)) {
	c.fetchBatches(p.Topic, p.Partition, from, options, done)
}

func (b *consumerBase) now() env.Time { return b.client.clock.Now() }

// retryTime is when to retry after a number of failures in a row.
func (b *consumerBase) retryTime(failures int) env.Time {
	return b.now() + b.client.backoff.pause(failures)
}

// reportError makes the next poll return err. It ignores the errors that the consumer handles
// itself: retriable errors, and those caused by a deleted topic or an outdated membership.
func (b *consumerBase) reportError(err *api.Error) {
	switch err.Code {
	case api.Code_UNKNOWN_TOPIC_OR_PARTITION, api.Code_MEMBER_FENCED, api.Code_UNKNOWN_MEMBER, api.Code_FENCED_INSTANCE, api.Code_STALE_COMMIT:
	default:
		if !err.Code.Retriable() {
			b.nextError = err
		}
	}
}
