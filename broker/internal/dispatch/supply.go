package dispatch

import (
	"math"

	"github.com/reprise-mq/reprise/broker/api"
)

// supply is the size of a log from a share's first available record on. As in Kafka, it includes later records
// that are held or settled. A read measures it, and appends are added, so a waiter does not read after each append.
type supply struct {
	// known is false, and bytes 0, until a read has measured from the offset from.
	known bool
	from  api.Offset
	bytes int64
	// appended is the value of Readers.AppendedBytes that bytes accounts for.
	appended int64
}

// supplyFrom measures the supply. A chunk that stops before the end of the log is enough for any waiter, because
// waiting would not enlarge it.
func (c *chunk) supplyFrom(from api.Offset) supply {
	if from < c.from {
		return supply{}
	}
	s := supply{known: true, from: from, appended: c.appended}
	if c.to < c.logEnd {
		s.bytes = math.MaxInt32
	} else if rest := c.batchesFrom(from); len(rest) > 0 {
		s.bytes = int64(len(c.data) - rest[0].begin)
	}
	return s
}

// updated adds the latest appends. It forgets the measurement if the available records now begin elsewhere.
func (s supply) updated(from, available api.Offset, appended int64) supply {
	if !s.known || s.from != from || available == 0 {
		return supply{}
	}
	s.bytes += appended - s.appended
	s.appended = appended
	return s
}

// setSupply also keeps the sums of the waiters right.
func (q *queue) setSupply(s supply) {
	if more := s.bytes - q.supply.bytes; more != 0 {
		for _, w := range q.waiters {
			w.supplied += more
		}
	}
	q.supply = s
}

// wantsMore reports whether a waiter's partitions together are not known to have its minimum of bytes.
func (w *waiter) wantsMore() bool { return w.supplied < int64(w.minBytes) }
