package soak

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// sessionReader reads table and ledger with fetch sessions, which sarama lacks. So a session that
// leaks memory or overlooks a partition fails the run.
type sessionReader struct {
	mu   sync.Mutex
	next map[partitionID]int64
}

func startSessionReader(c *cluster) *sessionReader {
	consumer, err := kgo.NewClient(
		kgo.SeedBrokers(c.Addresses()...), kgo.ConsumeTopics(table, ledger), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.FetchMaxWait(500*time.Millisecond), kgo.MetadataMinAge(200*time.Millisecond), kgo.AlwaysRetryEOF(),
	)
	c.must(err)
	s := &sessionReader{next: map[partitionID]int64{}}
	var running sync.WaitGroup
	running.Go(func() {
		defer consumer.Close()
		for ctx := c.T.Context(); ctx.Err() == nil; {
			fetches := consumer.PollFetches(ctx)
			if err := fetches.Err(); err != nil && ctx.Err() == nil {
				c.T.Logf("the reader with fetch sessions continues after: %v", err)
			}
			fetches.EachRecord(s.note)
		}
	})
	c.T.Cleanup(running.Wait)
	return s
}

func (s *sessionReader) note(r *kgo.Record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.next[partitionID{r.Topic, r.Partition}] = r.Offset + 1
}

// position returns the offset after the last record that the reader got from a partition.
func (s *sessionReader) position(p *partition) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.next[p.partitionID]
}
