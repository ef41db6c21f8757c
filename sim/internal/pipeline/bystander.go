package pipeline

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
)

// standBy writes and deletes records without regard to transactions, until the heal.
func (p *Pipeline) standBy(s *prng.Stream) {
	p.later(millis(s, 1, 800), func(c *core.Client) {
		if s.Chance(1, 8) {
			p.deleteRecords(c, s)
		} else {
			p.producePlain(c, s)
		}
		p.standBy(s)
	})
}

func (p *Pipeline) producePlain(c *core.Client, s *prng.Stream) {
	call, payloads := p.newBatch(s, plan.StepName(int(s.Below(int64(len(p.run.Plan.Pipeline.Steps))))), 1)
	ended := p.history.produce(call)
	p.errands++
	c.Produce(call.Topic, call.Partition, recordsOf(payloads), core.ProduceOptions{Timeout: errandTimeout}, func(r core.Result) {
		p.errands--
		ended(r.Offset, outcomeOf(r))
	})
}

// deleteRecords moves the start of a log close to its end, which is often within a transaction.
func (p *Pipeline) deleteRecords(c *core.Client, s *prng.Stream) {
	topic, partition := p.lastTopic(), p.anyPartition(s)
	before := max(0, p.logEnd(topic, partition)-api.Offset(s.Below(2<<s.Below(5))))
	p.deleted[partition] = max(p.deleted[partition], before)
	ended := p.history.invoke(histories.Call{Op: histories.DeleteRecords, Topic: topic, Partition: partition, Offset: before})
	c.DeleteRecords(topic, partition, before, errandTimeout, func(r core.Result) {
		ended(histories.Answer{LogStart: api.Offset(r.Response.GetDeleteRecords().GetLogStart())}, outcomeOf(r))
	})
}
