package verify

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// drainLimit is how many times RecoveryTime a group may take in all, if it keeps making progress.
const drainLimit = 5

// repeatUntilDrained is repeat for the members of groups, which outlast the load. Once the load has ended, they
// no longer keep to its rate.
func (r *Run) repeatUntilDrained(interval time.Duration, step func() bool) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for r.reading.Err() == nil && step() {
		select {
		case <-ticker.C:
		case <-r.load.Done():
			time.Sleep(retryPause / 4)
		}
	}
}

// lifeOfMember returns a context that ends when a member should make way for a new one. No member does that
// after the load, because a slow cluster might then never finish a rebalance.
func (r *Run) lifeOfMember(length time.Duration) (context.Context, context.CancelFunc) {
	life, cancel := context.WithCancel(r.reading)
	time.AfterFunc(length, func() {
		if r.load.Err() == nil {
			cancel()
		}
	})
	return life, cancel
}

// drainGroups follows the load. It waits until each group has committed the end of the queue, and then stops
// the members. It returns a reason for each group that did not get there.
func (r *Run) drainGroups(ctx context.Context) (reasons []string) {
	defer r.stopReading()
	var all sync.WaitGroup
	errs := make([]error, len(r.groups))
	for i, group := range r.groups {
		all.Go(func() { errs[i] = r.drainGroup(ctx, group) })
	}
	all.Wait()
	for i, err := range errs {
		if err != nil {
			reason := fmt.Sprintf("the group %s did not reach the end of its input: %v", r.groups[i], err)
			reasons = append(reasons, reason)
		}
	}
	return reasons
}

// drainGroup gives up only when a group stands still, so that a slow cluster is not taken for a stuck one.
func (r *Run) drainGroup(interrupted context.Context, group string) error {
	patience := r.config.RecoveryTime
	limited, cancel := context.WithTimeout(interrupted, drainLimit*patience)
	defer cancel()
	moving, giveUp := context.WithCancel(limited)
	defer giveUp()
	standstill := time.AfterFunc(patience, giveUp)
	defer standstill.Stop()

	reached := make(map[int32]api.Offset)
	err := retry(moving, func() error {
		committed, err := r.askOffsets(moving, group, r.wholeQueue())
		if err != nil {
			return fmt.Errorf("read its offsets: %w", err)
		}
		for _, p := range r.queue.partitions {
			if committed[p.number] > reached[p.number] {
				reached[p.number] = committed[p.number]
				standstill.Reset(patience)
			}
		}
		return r.findBacklog(moving, committed)
	})
	switch {
	case err == nil:
		return nil
	case interrupted.Err() != nil:
		return fmt.Errorf("%w, and the run was interrupted", err)
	case limited.Err() != nil:
		return fmt.Errorf("%w, %v after the load", err, drainLimit*patience)
	}
	return fmt.Errorf("%w, and it made no progress for %v", err, patience)
}

// findBacklog returns an error that names the first partition of the queue with records beyond a group's offset.
// Its questions are not in the history, because the readers ask the same ones.
func (r *Run) findBacklog(ctx context.Context, committed map[int32]api.Offset) error {
	for _, p := range r.queue.partitions {
		end, err := r.askEnd(ctx, p, p.leader.Load())
		if err != nil {
			return fmt.Errorf("read the end of %s/%d: %w", p.name, p.number, err)
		}
		offset := max(committed[p.number], p.first)
		if offset < end {
			return fmt.Errorf("it is at offset %d of %d in %s/%d", offset, end, p.name, p.number)
		}
	}
	return nil
}

func (r *Run) wholeQueue() kmsg.OffsetFetchRequestTopic {
	asked := kmsg.OffsetFetchRequestTopic{Topic: r.queue.name}
	for _, p := range r.queue.partitions {
		asked.Partitions = append(asked.Partitions, p.number)
	}
	return asked
}
