package core

import "github.com/reprise-mq/reprise/broker/api"

// PartitionRequest says what a Reader of one partition reads.
type PartitionRequest struct {
	// TopicPartition may have the ID 0. The Reader then stays with the topic that answers first.
	TopicPartition
	Offset api.Offset
	// BufferedBytes is as in ConsumerOptions (default 32 MiB).
	BufferedBytes int
	// Fetching is for observers, and may be nil. It is called just before each fetch, and returns the
	// function that receives the fetch's result.
	Fetching func(from api.Offset) (ended func(Result))
}

// ReadPartition makes a reader of one partition. Unlike a Reader of a topic:
//   - It fetches only while a poll waits, and once more for the next poll. So it needs no Close.
//   - It never moves by itself. If its offset is out of range, or its topic is deleted, each poll
//     fails.
//   - It drops the error of a fetch that no poll waits for, because that may be out of date by the
//     next poll.
func (c *Client) ReadPartition(request PartitionRequest) *Reader {
	r := c.newReader(ReadRequest{Topic: request.Topic, BufferedBytes: request.BufferedBytes})
	r.topic, r.lookUpAt, r.onDemand = request.ID, never, true
	p := &ownedPartition{consumerBase: &r.consumerBase, key: request.TopicPartition}
	p.seek(request.Offset)
	r.assignment.partitions = []*ownedPartition{p}
	r.partitionFailed = func(_ TopicPartition, err *api.Error) { r.report(ReadResult{Err: err}) }
	r.fetchBatches = func(key TopicPartition, from api.Offset, options FetchOptions, done func(Result)) {
		observe := c.observeFetch(request.Fetching, from)
		options.Topic = key.ID
		c.fetchPartition(key, from, options, func(result Result) {
			observe(result)
			if result.Err == nil {
				r.topic, p.key.ID = result.Topic, result.Topic
				done(result)
				return
			}
			if r.polls.current != nil {
				r.report(ReadResult{Err: result.Err, Successor: result.Successor})
			}
			done(Result{}) // without an error, so that the partition keeps its position
		})
	}
	return r
}

// observeFetch calls PartitionRequest.Fetching, if it is set. It returns the function to call with
// the fetch's result.
func (c *Client) observeFetch(fetching func(api.Offset) func(Result), from api.Offset) func(Result) {
	if fetching == nil {
		return func(Result) {}
	}
	ended := fetching(from)
	return func(r Result) { ended(c.Unpacked(from, r)) }
}
