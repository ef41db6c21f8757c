package pipeline

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
)

// watchReads is the number of reads that race with the end of a transaction.
const watchReads = 6

// watch reads a partition from shortly before a transaction's record, at about the time when its marker
// arrives. The readers would seldom do so by chance. span is how long the end may take.
func (p *Pipeline) watch(record histories.GroupOffset, span env.Time, s *prng.Stream) {
	for range watchReads {
		at := record
		at.Offset = max(0, at.Offset-api.Offset(s.Below(16)))
		p.later(env.Time(s.Between(int64(span)/2, int64(span))), func(c *core.Client) {
			own{c, s}.Fetch(at, 0, p.history.fetch(at, false))
		})
	}
}
