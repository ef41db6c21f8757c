// Package pageviews is an example for simtest. Its bug is state that is kept across a rebalance.
//
// The members of a group count page views in a store. Each caches the tallies of its partitions.
// If a partition goes to another member and comes back, the cached tally is stale, and overwrites
// what the other member has counted.
//
// This package is not a stable API.
package pageviews

import (
	"context"
	"sync"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
)

// Counter counts page views.
type Counter struct {
	Store *Store
	Logf  func(format string, args ...any)
	// KeepCache switches the bug on.
	KeepCache bool
}

// tally has the number of views in a partition below the offset next.
type tally struct {
	views int
	next  client.Offset
}

// Run counts as one member of the group, until ctx ends.
func (k Counter) Run(ctx context.Context, c *client.Client) error {
	cache := map[client.Partition]tally{}
	options := client.SubscribeOptions{
		Group: "counters", Topics: []string{"views"}, AutoCommit: time.Second, Session: 3 * time.Second,
		Assigned: func(partitions []client.AssignedPartition) {
			for _, p := range partitions {
				k.Logf("gets partition %d at offset %d, with %d views in its cache", p.Partition, p.Offset, cache[p.Partition].views)
			}
		},
	}
	if !k.KeepCache {
		// The fix. Revoked alone is not enough, because a member that was cut off gets Lost instead.
		forget := func(partitions []client.TopicPartition) {
			for _, p := range partitions {
				delete(cache, p.Partition)
			}
		}
		options.Revoked, options.Lost = forget, forget
	}
	s, err := c.Subscribe(ctx, options)
	if err != nil {
		return err
	}
	defer s.Close(context.WithoutCancel(ctx))
	for {
		views, err := s.Poll(ctx)
		if err != nil {
			return err
		}
		for _, view := range views {
			k.count(cache, view)
		}
	}
}

func (k Counter) count(cache map[client.Partition]tally, view client.GroupRecord) {
	t, ok := cache[view.Partition]
	if !ok {
		t = k.Store.load(view.Partition)
	}
	if view.Offset >= t.next { // otherwise the view is delivered a second time
		t = tally{views: t.views + 1, next: view.Offset + 1}
		k.Store.save(view.Partition, t)
	}
	cache[view.Partition] = t
}

// Store stands for a database that all counters share.
type Store struct {
	mu      sync.Mutex
	tallies map[client.Partition]tally
}

// NewStore returns an empty store.
func NewStore() *Store { return &Store{tallies: map[client.Partition]tally{}} }

// Views returns the number of views in all partitions.
func (s *Store) Views() (sum int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range s.tallies {
		sum += t.views
	}
	return sum
}

func (s *Store) load(p client.Partition) tally {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.tallies[p]
}

// save ignores a tally that is behind the stored one, because a former owner may write late.
func (s *Store) save(p client.Partition, t tally) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.next > s.tallies[p].next {
		s.tallies[p] = t
	}
}
