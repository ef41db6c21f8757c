package runner

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
)

// Reader reads every partition from its log start to its end, after the faults of a run are over.
// The history marks its operations as final.
type Reader struct {
	log     Log
	client  *core.Client
	topics  []Topic
	process histories.Process
	done    func(complete bool)

	// The reader reads one partition at a time. topic is an index in topics. next is the next
	// offset to read, and the partition is done when next reaches end.
	topic     int
	partition api.Partition
	next, end api.Offset
	// given: the reader has received the record at next-1. Its next fetch then sets Call.Continue,
	// which tells the checker to expect no gap.
	given bool
	// failures counts failed reads of the partition. At maxFailures the reader skips the partition.
	failures int
	complete bool
}

const (
	maxFailures   = 100
	failurePause  = 200 * env.Millisecond
	readerTimeout = 10 * env.Second
)

// NewReader makes a reader of some topics. At the end it calls done, and says whether it has read
// every partition to its end.
func NewReader(log Log, client *core.Client, topics []Topic, done func(complete bool)) *Reader {
	return &Reader{log: log, client: client, topics: topics, done: done, process: log.Recorder.NewProcess(), complete: true}
}

// Start begins to read. The caller must then call the client's Flush, which sends the request.
func (r *Reader) Start() {
	if r.topic == len(r.topics) {
		r.done(r.complete)
		return
	}
	r.given, r.failures = false, 0
	r.list(api.OffsetSpec_EARLIEST, func(start api.Offset) {
		r.list(api.OffsetSpec_LATEST, func(end api.Offset) {
			r.next, r.end = start, end
			r.fetch()
		})
	})
}

// skip goes on to the next partition.
func (r *Reader) skip() {
	r.partition++
	if int(r.partition) == r.topics[r.topic].Partitions {
		r.topic, r.partition = r.topic+1, 0
	}
	r.Start()
}

func (r *Reader) list(spec api.OffsetSpec, then func(api.Offset)) {
	t := r.topics[r.topic]
	r.log.Recorder.Invoke(r.log.Now(), r.process, histories.Call{
		Op: histories.ListOffsets, Topic: t.Recorded, Partition: r.partition, Spec: spec, Final: true,
	})
	r.client.ListOffsets(t.Name, r.partition, spec, readerTimeout, func(result core.Result) {
		if result.Err != nil {
			r.failAndRetry(result.Err.Code, func() { r.list(spec, then) })
			return
		}
		offset := api.Offset(result.Response.GetListOffsets().GetOffset())
		r.log.Recorder.Ok(r.log.Now(), r.process, histories.Answer{Offset: offset})
		then(offset)
	})
}

func (r *Reader) fetch() {
	if r.next >= r.end {
		r.skip()
		return
	}
	t := r.topics[r.topic]
	r.log.Recorder.Invoke(r.log.Now(), r.process, histories.Call{
		Op: histories.Fetch, Topic: t.Recorded, Partition: r.partition, Offset: r.next, Continue: r.given, Final: true,
	})
	r.client.Fetch(t.Name, r.partition, r.next, core.FetchOptions{Timeout: readerTimeout}, func(result core.Result) {
		if result.Err != nil {
			r.failAndRetry(result.Err.Code, r.fetch)
			return
		}
		answer := fetchAnswer(result)
		r.log.Recorder.Ok(r.log.Now(), r.process, answer)
		next, ok := offsetAfter(answer.Records)
		if !ok {
			// Records are missing here: the log goes on, but the fetch returned no records. The
			// checker reports the loss.
			r.complete = false
			r.skip()
			return
		}
		r.given, r.next = true, next
		r.fetch()
	})
}

// failAndRetry records that a read failed, and tries again after a pause. It skips the partition if
// the topic is unknown, or after maxFailures.
func (r *Reader) failAndRetry(code api.Code, again func()) {
	r.log.Recorder.Fail(r.log.Now(), r.process, code)
	r.failures++
	switch {
	case code == api.Code_UNKNOWN_TOPIC_OR_PARTITION && r.topics[r.topic].Lost:
		r.skip()
	case code == api.Code_UNKNOWN_TOPIC_OR_PARTITION, r.failures >= maxFailures:
		r.complete = false
		r.skip()
	default:
		r.client.After(failurePause, again)
	}
}
