package restore

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/batch/zstd"
)

// Bounds of the pipeline.
const (
	// maxStreams is how many partitions are read at a time. Each holds a file and a batch.
	maxStreams = 4
	// roundRanges is small because after a fault, ranges are refused until they arrive in order.
	roundRanges = 5
	maxRequests = 128
	maxBytes    = 16 << 20
)

// answer waits for the answer to a request.
type answer = func() (*api.RestoreRecordsResponse, error)

// pipeline sends the ranges of several partitions without waiting for each answer.
type pipeline struct {
	*run
	// start sends a range.
	start   func(context.Context, *api.RestoreRecordsRequest) answer
	checker batch.Checker
	streams []*stream
	// flights are the unanswered requests, oldest first. bytes is the size of their batches.
	flights []flight
	bytes   int
}

// stream has the ranges of a partition that are not sent yet.
type stream struct {
	topic  *topic
	number int
	next   func() (offsetRange, bool)
	stop   func()
	// err is why next has ended early.
	err error
	// sent and answered count the ranges of the current round. The next round begins when all are
	// answered. With a sliding window, each new range would overtake one that waits for its retry, and
	// be refused in turn.
	sent, answered int
}

type flight struct {
	offsetRange
	stream *stream
	answer answer
}

// writeRecords brings all partitions to their ends.
func (r *run) writeRecords(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	p := &pipeline{run: r, start: r.client.RestoreRecords}
	p.checker.Codecs = batch.NewCodecs(batch.NewGzip(), batch.NewSnappy(), batch.NewLZ4(), zstd.New())
	defer p.close()
	for _, t := range r.topics {
		for number := range t.Partitions {
			p.open(t, number)
			if err := p.runWhile(ctx, func() bool { return len(p.streams) == maxStreams }); err != nil {
				return err
			}
		}
	}
	return p.runWhile(ctx, func() bool { return len(p.streams)+len(p.flights) > 0 })
}

// open adds a stream for what a partition lacks.
func (p *pipeline) open(t *topic, number int) {
	if t.occupied(number) {
		return
	}
	log, from := t.Partitions[number], api.Offset(t.logs[number].GetRestoredEnd())
	if from == log.End {
		p.sum.Finished++
		return
	}
	s := &stream{topic: t, number: number}
	s.next, s.stop = iter.Pull(func(yield func(offsetRange) bool) {
		c := cutter{checker: &p.checker, logStart: log.Start, open: offsetRange{from: from, to: from}, yield: yield}
		if err := p.backup.Read(log, from, c.add); err != nil {
			s.err = fmt.Errorf("read topic %q partition %d: %w", t.Name, number, err)
			return
		}
		c.skipTo(log.End)
	})
	p.streams = append(p.streams, s)
}

func (p *pipeline) close() {
	for _, s := range p.streams {
		s.stop()
	}
}

// runWhile sends whenever the bounds allow it, and otherwise waits for an answer.
func (p *pipeline) runWhile(ctx context.Context, busy func() bool) (err error) {
	for err == nil && busy() {
		i := slices.IndexFunc(p.streams, func(s *stream) bool { return s.sent < roundRanges })
		if i >= 0 && len(p.flights) < maxRequests && p.bytes < maxBytes {
			err = p.send(ctx, i)
		} else {
			err = p.receive()
		}
	}
	return err
}

// send sends the next range of a stream, or removes a stream that has ended.
func (p *pipeline) send(ctx context.Context, i int) error {
	s := p.streams[i]
	next, ok := s.next()
	if !ok {
		p.streams = slices.Delete(p.streams, i, i+1)
		return s.err
	}
	q := s.topic.request(s.number)
	q.From, q.To, q.Batches = int64(next.from), int64(next.to), next.batches
	p.flights = append(p.flights, flight{next, s, p.start(ctx, q)})
	p.bytes += len(next.batches)
	s.sent++
	return nil
}

func (p *pipeline) receive() (err error) {
	f, s := p.flights[0], p.flights[0].stream
	p.flights = slices.Delete(p.flights, 0, 1)
	p.bytes -= len(f.batches)
	if s.answered++; s.answered == s.sent {
		s.sent, s.answered = 0, 0
	}
	if s.topic.logs[s.number], err = f.answer(); err != nil {
		return err
	}
	p.sum.Records += f.records
	p.sum.Bytes += int64(len(f.batches))
	if f.to == s.topic.Partitions[s.number].End {
		p.sum.Finished++
	}
	p.Progress(p.sum)
	return nil
}

// alignStarts compares the log starts with the backup's. One is lower only if a later run of the backup
// has found deleted records, and no new ones.
func (r *run) alignStarts(ctx context.Context) (err error) {
	for _, t := range r.topics {
		expired := false
		for number, log := range t.logs {
			if t.occupied(number) {
				continue
			}
			start := int64(t.Partitions[number].Start)
			expired = expired || log.GetLogStart() > start
			if err == nil && log.GetLogStart() < start {
				_, err = r.client.DeleteRecords(ctx, t.Name, int32(number), start)
			}
		}
		if expired {
			r.lacks(t.Name, "topic %q has already deleted some restored records; see its retention.ms and retention.bytes", t.Name)
		}
	}
	return err
}
