package kafkaserver

import (
	"sync/atomic"
	"time"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/kafka"
)

const (
	// With manyTailers at the ends of logs, fetches cost more than produces do. With fewer, a delay of fetches
	// would add latency and save little.
	manyTailers = 8
	// Below manyProduces in meterTime, too few produces would share a round to make up for their delay.
	manyProduces, meterTime = 200, 500 * env.Millisecond
)

// Coalescing implements kafka.Config.Coalescing.
func (s *Server) Coalescing() kafka.Coalescing {
	fetches := s.tailers.Load() >= manyTailers
	if s.cfg.ShortOfCPU == nil || !s.cfg.ShortOfCPU() || !fetches && !s.produceRate.isHigh(s.now()) {
		return kafka.Coalescing{}
	}
	return kafka.NewCoalescing(env.Time(time.Now().UnixNano()), fetches)
}

// produceRate times each run of manyProduces. Any goroutine may use it.
type produceRate struct {
	count atomic.Int64
	// begun is the env.Time at which the current run began. The rate counts as high before highUntil.
	begun, highUntil atomic.Int64
}

func (r *produceRate) add(now env.Time) {
	if r.count.Add(1)%manyProduces == 0 && now-env.Time(r.begun.Swap(int64(now))) <= meterTime {
		r.highUntil.Store(int64(now + meterTime))
	}
}

func (r *produceRate) isHigh(now env.Time) bool { return now < env.Time(r.highUntil.Load()) }

// setTailing updates the connection's part of Server.tailers. The caller holds the mutex.
func (c *conn) setTailing(tailing bool) {
	switch {
	case tailing && !c.tailing:
		c.server.tailers.Add(1)
	case c.tailing && !tailing:
		c.server.tailers.Add(-1)
	}
	c.tailing = tailing
}
