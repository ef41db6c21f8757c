package verify

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// The share group reads at most sharePartitions of a topic, each with shareConsumers.
const sharePartitions, shareConsumers = 3, 2

// share is the share group in one partition.
type share struct {
	*partition
	mu sync.Mutex
	// finished has the offsets that a consumer has tried to accept or reject, or has got for the last time.
	finished map[api.Offset]bool
	// lock is the shortest time of a lock that a broker has named.
	lock time.Duration
}

func (r *Run) startShares() {
	for _, s := range slices.Repeat(r.shares, shareConsumers) {
		r.workers.Go(func() {
			r.repeat(max(retryPause, r.config.pollInterval()), func() bool {
				r.work(s)
				return true
			})
		})
	}
}

// work consumes until its session fails, or it hangs up on purpose. It holds its records from one step to
// the next, so that the other consumers fetch meanwhile.
func (r *Run) work(s *share) {
	const oddEvery = 60
	c := r.openSession(s)
	defer c.hangUp()
	var held []histories.Record
	r.repeat(4*r.config.pollInterval(), func() bool {
		var err error
		switch n := rand.N(oddEvery); {
		case n == 0:
			return false
		case n == 1: // the locks are left to expire
		case n == 2 && c.renews:
			return c.acknowledge(held, always(histories.Renew)) == nil
		default:
			err = c.acknowledge(held, decide)
		}
		if err == nil || errors.Is(err, kerr.InvalidRecordState) {
			held, err = c.acquire()
		}
		return err == nil
	})
}

// decide accepts most records. A few are always released, so that they run out of deliveries.
func decide(record histories.Record) histories.Ack {
	const poisonEvery, failEvery = 500, 20
	switch n := rand.N(failEvery); {
	case record.Offset%poisonEvery == 1, n == 0:
		return histories.Release
	case n == 1:
		return histories.Reject
	}
	return histories.Accept
}

func always(ack histories.Ack) func(histories.Record) histories.Ack {
	return func(histories.Record) histories.Ack { return ack }
}

// drainShares follows the final read, and notes the group's settings.
func (r *Run) drainShares() error {
	var all sync.WaitGroup
	errs := make([]error, len(r.shares))
	for i, s := range r.shares {
		all.Go(func() {
			if err := retry(r.alive, func() error { return r.drain(s) }); err != nil {
				errs[i] = fmt.Errorf("the share group in %s/%d: %w", s.name, s.number, err)
			}
			lock := s.lockTime() * 9 / 10 // a broker's clock may be faster
			r.Note(histories.Note{Op: histories.Share, Group: r.shareGroup, DeliveryLimit: r.deliveryLimit, Lock: histories.Time(lock)})
		})
	}
	all.Wait()
	return cmp.Or(errs...)
}

// drain accepts records until those of the final read are finished, or none has come for over twice the time of a lock.
func (r *Run) drain(s *share) error {
	if len(s.stored) == 0 {
		return nil // the final read has failed
	}
	c := r.openSession(s)
	defer c.hangUp()
	for busy, idle := time.Now(), false; !idle || !s.isFinished() && time.Since(busy) < 2*s.lockTime()+requestTimeout; {
		held, err := c.acquire()
		if err = cmp.Or(err, c.acknowledge(held, always(histories.Accept))); err != nil {
			return err
		}
		if idle = len(held) == 0; idle {
			time.Sleep(retryPause)
		} else {
			busy = time.Now()
		}
	}
	r.Note(histories.Note{Op: histories.Drained, Group: r.shareGroup, Topic: s.name, Partition: api.Partition(s.number), Offset: slices.Max(s.stored) + 1})
	return nil
}

func (s *share) finish(offset api.Offset) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finished[offset] = true
}

func (s *share) isFinished() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !slices.ContainsFunc(s.stored, func(offset api.Offset) bool { return !s.finished[offset] })
}

func (s *share) noteLock(lock time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if lock > 0 {
		s.lock = min(cmp.Or(s.lock, lock), lock)
	}
}

func (s *share) lockTime() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lock
}

// judgeShares weakens the verdict if the share group has shown too little.
func (r *Run) judgeShares(result *Result) {
	if r.runs(Shares) && result.Report.ShareTotals().Settled == 0 {
		result.Weaken("the share group settled no record")
	}
}
