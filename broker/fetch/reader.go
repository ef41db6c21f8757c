package fetch

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/jobs"
	"github.com/reprise-mq/reprise/broker/limits"
)

// Reader limits the memory for records that fetches read from the disk. Each fetch reserves the
// size of its largest possible answer. If too little memory is left, the fetch waits for its turn.
// Fetches of the newest records do not wait, because these are mostly in memory already.
type Reader struct {
	// Node is the node's id, for error messages. It is set before the first request.
	Node api.NodeID
	// After calls a function when some time has passed.
	After  func(wait env.Time, do func())
	Timers Timers
	// Jobs has the codecs. Copies is for work that needs none, so that it never waits for one.
	Jobs, Copies *jobs.Pool
	// Allocate returns memory for an Answer. Workers call it. Recycle takes that of a disk read.
	Allocate func(length int) []byte
	Recycle  func([]byte)
	// MaxBytes limits the memory that all fetches together reserve. A single fetch that needs more
	// may read when no other fetch is reading.
	MaxBytes int
	Limits   *limits.Node

	// taken is the number of reserved bytes. It can exceed MaxBytes: fetches of records that are in
	// memory skip the limit, and so does a fetch while no other is reading.
	taken int
	// queue has the fetches that wait for their turn, oldest first. Some may be answered already.
	queue []*fetch
	// reading has the fetches that have reserved memory.
	reading []*fetch
	// seeks is the number of running searches by time.
	seeks int
	times timeIndex
	// probes counts the running reads for terms, at most Limits.Seeks. queuedProbes start the others.
	probes       int
	queuedProbes []func()
	// outcomes has the results of the latest lookups, oldest first.
	outcomes []segmentOutcomes
	// sessions has the watches that outlast their requests. The Kafka gateway limits their size.
	sessions map[env.Endpoint]*watch
}

// Load returns the bytes reserved for disk reads, and the number of fetches queued for memory.
func (r *Reader) Load() (bytes, waiting int) { return r.taken, len(r.queue) }

// Partition returns a new Partition, which answers the fetches from the given log.
func (r *Reader) Partition(log Log) *Partition { return &Partition{Log: log, reader: r} }

func (f *fetch) reservedBytes() int { return max(f.maxBytes, f.partition.reader.Limits.ReadingBytes) }

func (r *Reader) hasRoom(f *fetch) bool {
	return r.taken == 0 || r.taken+f.reservedBytes() <= r.MaxBytes
}

// admit reads the records for a fetch, or lets the fetch wait for its turn.
func (r *Reader) admit(f *fetch) {
	switch {
	case f.partition.Store().Recent(f.offset) || len(r.queue) == 0 && r.hasRoom(f):
		r.read(f)
	case len(r.queue) < r.Limits.QueuedFetches:
		r.queue = append(r.queue, f)
	default:
		f.refuse(api.Errorf(api.Code_OVERLOADED, "node %d has %d fetches of old records waiting already; retry after a pause", r.Node, len(r.queue)))
	}
}

func (r *Reader) read(f *fetch) {
	r.taken += f.reservedBytes()
	r.reading = append(r.reading, f)
	f.read(func() {
		r.taken -= f.reservedBytes()
		i := slices.Index(r.reading, f)
		r.reading = slices.Delete(r.reading, i, i+1)
	})
}

// fetchesOf returns the fetches of a partition that read, or wait for their turn.
func (r *Reader) fetchesOf(p *Partition) []*fetch {
	return slices.DeleteFunc(slices.Concat(r.reading, r.queue), func(f *fetch) bool { return f.partition != p })
}

// Continue starts the queued fetches for which there is memory now. The node calls it after each
// burst of events, because a disk read or a job may have released memory.
func (r *Reader) Continue() {
	for len(r.queue) > 0 && r.hasRoom(r.queue[0]) {
		next := r.queue[0]
		r.queue = r.queue[1:]
		if !next.done {
			r.read(next)
		}
	}
}

// Drop removes the given client's fetches from the queue of those waiting for memory, and ends its
// session and its reads. The node calls it when that client is gone.
func (r *Reader) Drop(client env.Endpoint) {
	r.endSession(client)
	r.queue = slices.DeleteFunc(r.queue, func(f *fetch) bool { return f.client == client })
	for _, f := range r.reading {
		f.done = f.done || f.client == client
	}
}
