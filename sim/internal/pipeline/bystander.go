package pipeline

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
)

// standBy writes and deletes records without regard to transactions, until the heal.
func (p *Pipeline) standBy(s *prng.Stream) {
	p.later(p.hurried(millis(s, 1, 800)), func(c *core.Client) {
		if s.Chance(1, 8) {
			p.deleteRecords(c, s, 2)
		} else {
			call, records := p.newBatch(s, plan.StepName(int(s.Below(int64(len(p.run.Plan.Pipeline.Steps))))), 1)
			p.producePlain(c, call, records)
		}
		p.standBy(s)
	})
}

// overwrite is standBy for a compacted topic. It writes much more, and tries some records without a key.
func (p *Pipeline) overwrite(s *prng.Stream) {
	p.later(p.hurried(millis(s, 1, 300)), func(c *core.Client) {
		draw, count := p.newBatch, int(s.Between(1, 8))
		if s.Chance(1, 16) {
			draw, count = p.newKeylessBatch, 1
		}
		call, records := draw(s, p.lastTopic(), count)
		p.producePlain(c, call, records)
		if s.Chance(1, 100) {
			p.deleteRecords(c, s, 16)
		}
		p.overwrite(s)
	})
}

func (p *Pipeline) producePlain(c *core.Client, call histories.Call, records []batch.Record) {
	ended := p.history.produce(call)
	p.errands++
	c.Produce(call.Topic, call.Partition, records, core.ProduceOptions{Timeout: errandTimeout}, func(r core.Result) {
		p.errands--
		ended(r.Offset, outcomeOf(r))
	})
}

// deleteRecords moves the start of a log close to its end, which is often within a transaction.
// It leaves up to 16 times reach offsets.
func (p *Pipeline) deleteRecords(c *core.Client, s *prng.Stream, reach int64) {
	topic, partition := p.lastTopic(), p.anyPartition(s)
	before := max(0, p.logEnd(topic, partition)-api.Offset(s.Below(reach<<s.Below(5))))
	p.deleted[partition] = max(p.deleted[partition], before)
	ended := p.history.invoke(histories.Call{Op: histories.DeleteRecords, Topic: topic, Partition: partition, Offset: before})
	c.DeleteRecords(topic, partition, before, errandTimeout, func(r core.Result) {
		ended(histories.Answer{LogStart: api.Offset(r.Response.GetDeleteRecords().GetLogStart())}, outcomeOf(r))
	})
}
