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

// update adds the latest appends. It forgets the measurement if the available records now begin elsewhere.
func (s *supply) update(from, available api.Offset, appended int64) {
	if !s.known || s.from != from || available == 0 {
		*s = supply{}
		return
	}
	s.bytes, s.appended = s.bytes+appended-s.appended, appended
}

// wantsMore reports whether a waiter's partitions together are not known to have its minimum of bytes.
func (w *waiter) wantsMore() bool {
	missing := int64(w.minBytes)
	for i := 0; i < len(w.queues) && missing > 0; i++ {
		missing -= w.queues[i].supply.bytes
	}
	return missing > 0
}
