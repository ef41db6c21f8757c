package verify

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

const (
	// ListOffsets takes highestTime for a timestamp from version highestTimeVersion on (KIP-734).
	highestTime, highestTimeVersion = -3, 7
	// A timestamp is up to disorder in the past, so it is out of order within its batch and among its neighbours.
	// With much more, a few records would be the answers to all searches. stampStep makes some timestamps equal.
	disorder, stampStep = time.Second, 20 * time.Millisecond
	// mostStamps limits the timestamps that are remembered for each partition.
	mostStamps = 1024
	// One of mostMisses searches for the highest timestamp must find a record.
	mostMisses = 10
)

// searches is the state of the workload Times.
type searches struct {
	// highest: the cluster can search for the highest timestamp.
	highest bool
	// found and missed count those searches, in partitions that had records.
	found, missed atomic.Int64

	mu sync.Mutex
	// stamps has, for each partition, some of the timestamps that were sent.
	stamps map[*partition][]int64
}

// prepareTimes creates a topic that keeps the producers' timestamps, whatever the cluster's default is.
func (r *Run) prepareTimes(ctx context.Context) (err error) {
	if !r.runs(Times) {
		return nil
	}
	r.timed, err = r.createTopicOf(ctx, Times, "times", map[string]string{"message.timestamp.type": "CreateTime"})
	if r.timed == nil {
		return err
	}
	r.timed.compose = r.timedRecord
	r.searches.stamps = map[*partition][]int64{}
	r.searches.highest = r.listsVersion(kmsg.ListOffsets, highestTimeVersion)
	if !r.searches.highest {
		const text = "searches for the highest timestamp: the cluster does not serve version %d of ListOffsets"
		r.leftOut = append(r.leftOut, fmt.Sprintf(text, highestTimeVersion))
	}
	return nil
}

func (r *Run) timedRecord(p *partition, call *histories.Call) *kgo.Record {
	millis := time.Now().Add(-rand.N(disorder)).Truncate(stampStep).UnixMilli()
	r.searches.remember(p, millis)
	return r.addRecord(p, call, original{millis: millis})
}

func (s *searches) remember(p *partition, stamp int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.stamps[p]) < mostStamps {
		s.stamps[p] = append(s.stamps[p], stamp)
	} else {
		s.stamps[p][rand.N(mostStamps)] = stamp
	}
}

// draw chooses what to search for. The mistakes of an index show at the very timestamp of a record, and next to it.
func (s *searches) draw(p *partition) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	stamps := s.stamps[p]
	switch n := rand.N(20); {
	case n == 0 || len(stamps) == 0:
		return 0
	case n == 1:
		return time.Now().Add(time.Hour).UnixMilli()
	case n < 7 && s.highest:
		return highestTime
	}
	return stamps[rand.N(len(stamps))] + rand.Int64N(3) - 1
}

func (r *Run) startTimes(rate float64) {
	r.timed.stamps = createTime // the cluster has accepted that config, even if it does not show it
	r.startBatches(r.timed, rate)
	for _, p := range r.timed.partitions {
		r.workers.Go(func() {
			r.repeat(2*r.config.pollInterval(), func() bool {
				_ = r.search(p, r.searches.draw(p)) // the history has the error
				return true
			})
		})
	}
}

// search asks for the first record with a timestamp or a later one, or for one with the highest timestamp.
func (r *Run) search(p *partition, stamp int64) (err error) {
	call := p.call(histories.ListOffsets)
	call.Isolation = p.isolation
	call.Spec = api.OffsetSpec_HIGHEST_TIME
	if stamp != highestTime {
		call.Spec = api.OffsetSpec_AT_TIME
		call.Time = stamp
	}
	var answer histories.Answer
	complete := r.Invoke(call)
	defer func() { complete(answer, err) }()

	// An answer does not say where the search ended, but it has covered an end that the broker told before.
	broker := p.leader.Load()
	end, err := r.askEnd(r.alive, p, broker)
	if err != nil {
		return err
	}
	got, err := r.listOffset(r.alive, p, broker, -1, stamp)
	if err != nil {
		return err
	}
	answer.Offset = max(end, 0)
	if got.Offset >= 0 {
		answer.Offset = api.Offset(got.Offset)
		answer.Found = true
		answer.Time = got.Timestamp
	}
	switch {
	case stamp != highestTime || end <= 0:
	case answer.Found:
		answer.Next = end
		r.searches.found.Add(1)
	default:
		r.searches.missed.Add(1)
	}
	return nil
}

// judgeSearches weakens the verdict if the highest timestamp was never found. The checker accepts each such
// answer, because Kafka gives it while that record is not replicated yet.
func (r *Run) judgeSearches(result *Result) {
	missed := r.searches.missed.Load()
	if missed >= mostMisses && r.searches.found.Load() == 0 {
		result.Weaken(fmt.Sprintf("none of %d searches for the highest timestamp found a record", missed))
	}
}
