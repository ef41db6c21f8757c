package promises

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/workloads"
	"github.com/reprise-mq/reprise/workloads/runner"
)

// wire finds the requests that a client sends for each call that changes something. It recognizes
// them by their contents, and does not ask the client.
type wire struct {
	// calls has the latest call for each change.
	calls map[change]*call
	// unanswered has the attempts that no node has answered, by request id.
	unanswered map[uint64]*attempt
	// expulsions counts the answers that tell the client that it is no member of its group.
	expulsions int
	// member is the member id under which the latest consumer was last assigned partitions, 0 if none.
	member uint64
}

func newWire() wire {
	return wire{calls: make(map[change]*call), unanswered: make(map[uint64]*attempt)}
}

// change is what a call and its requests have in common.
type change struct {
	op        histories.Op
	topic     string
	partition api.Partition
	// number is the first value of a produce, or an offset, a producer id or a member id.
	number int64
}

// call is an operation of an application.
type call struct {
	runner.Operation
	// begunAt is by the client's clock, and trueBegin by the world's.
	begunAt, trueBegin env.Time
	attempts           []*attempt
	// result is nil while the call is under way.
	result *core.Result
	// ambiguous: an equal call was under way, so the attempts may be that call's.
	ambiguous bool
}

// attempt is a request on the wire.
type attempt struct {
	to env.Endpoint
	// place is zero unless the request is a produce.
	place place
	// refusal is the error in the node's answer, nil if there is none.
	refusal *api.Error
	// final: the refusal holds for all attempts of the call; see api.Response.Recorded.
	final bool
}

// place is all by which a partition recognizes a batch that it has appended before.
type place struct {
	topic     uint64
	partition int32
	producer  batch.Producer
	count     int32
}

// Begin is called when an application begins an operation. It returns the function to call with the
// result.
func (j *Judge) Begin(host env.Endpoint, o runner.Operation) func(core.Result) {
	p := j.processes[host]
	c := &call{Operation: o, begunAt: p.clock.Now(), trueBegin: j.run.World.Agenda.Now()}
	if c.Call.Op == histories.InitProducer && j.renewers[c.renews()] == nil {
		j.renewers[c.renews()] = p
	}
	if key, changes := c.change(); changes {
		if earlier := p.calls[key]; earlier != nil && (earlier.result == nil || earlier.ambiguous) {
			c.ambiguous, earlier.ambiguous = true, true
		}
		p.calls[key] = c
	}
	return func(r core.Result) {
		c.result = &r
		p.checkResult(c)
		if a := c.openAttempt(); a != nil && c.hasFailed() {
			p.fail(SentAnyway, p.about(c).On(a.to), "%s has failed definitely (%v), but %s was sent a request for it, and has not refused that",
				c, r.Err, a.to)
		}
	}
}

func (c *call) renews() batch.Producer {
	return batch.Producer{ID: c.Call.Producer, Epoch: c.Call.Epoch}
}

// change returns false for a read, and for a request for a new producer id, which the client also
// sends by itself.
func (c *call) change() (change, bool) {
	switch op := c.Call.Op; op {
	case histories.Produce:
		return change{op: op, number: int64(c.Call.Values[0])}, true
	case histories.DeleteRecords:
		return change{op, c.topic(), c.Call.Partition, int64(c.Call.Offset)}, true
	case histories.CreateTopic, histories.DeleteTopic:
		return change{op: op, topic: c.topic()}, true
	case histories.InitProducer:
		return change{op: op, number: int64(c.Call.Producer)}, c.Call.Producer != 0
	case histories.Commit:
		return change{op: op, number: int64(c.Call.Member)}, true
	}
	return change{}, false
}

// changesOf returns the changes that a request asks for. A batch may have those of several calls.
func changesOf(q *api.Request) (list []change, at place) {
	switch body := q.GetBody().(type) {
	case *api.Request_Produce:
		// A batch that cannot be read gets CORRUPT_BATCH, which checkResult reports.
		info, _ := batch.Parse(body.Produce.GetBatch())
		_ = batch.Visit(body.Produce.GetBatch(), testbed.NewCodecs(), func(_ api.Offset, r batch.Record) {
			list = append(list, change{op: histories.Produce, number: int64(workloads.ParseRecord(0, r).Value)})
		})
		producer := batch.Producer{ID: info.Producer, Epoch: info.Epoch, Sequence: info.Sequence}
		at = place{body.Produce.GetTopic().GetId(), body.Produce.GetPartition(), producer, info.Count}
	case *api.Request_DeleteRecords:
		d := body.DeleteRecords
		list = append(list, change{histories.DeleteRecords, d.GetTopic().GetName(), api.Partition(d.GetPartition()), d.GetBefore()})
	case *api.Request_CreateTopic:
		list = append(list, change{op: histories.CreateTopic, topic: body.CreateTopic.GetName()})
	case *api.Request_DeleteTopic:
		list = append(list, change{op: histories.DeleteTopic, topic: body.DeleteTopic.GetTopic().GetName()})
	case *api.Request_InitProducer:
		list = append(list, change{op: histories.InitProducer, number: body.InitProducer.GetProducerId()})
	case *api.Request_CommitOffsets:
		list = append(list, change{op: histories.Commit, number: int64(body.CommitOffsets.GetMember())})
	}
	return list, at
}

// requested adds a request to the attempts of its calls, and checks that it may be sent.
func (p *process) requested(to env.Endpoint, q *api.Request) {
	if j := q.GetJoinGroup(); p.member != 0 && j.GetInstance() != "" && j.GetMember() == 0 && j.GetFormer() == 0 {
		p.fail(PlaceRetaken, oracle.About(oracle.Consumers).Of(p.member).On(to),
			"member %d joins again as instance %q and does not name its former id, so it would fence a successor", p.member, j.GetInstance())
	}
	changes, at := changesOf(q)
	for _, key := range changes {
		c := p.calls[key]
		if c == nil {
			continue
		}
		switch open := c.openAttempt(); {
		case c.hasFailed():
			p.fail(SentAnyway, p.about(c).On(to), "%s has failed definitely (%v), and is sent to %s afterwards", c, c.result.Err, to)
		case open != nil && !c.isRepeatable(open, at):
			p.fail(SentAnyway, p.about(c).On(open.to, to), "%s may have happened at %s, and is sent to %s so that it can happen twice",
				c, open.to, to)
		}
		if p.unanswered[q.GetId()] == nil {
			p.unanswered[q.GetId()] = &attempt{to: to, place: at}
		}
		c.attempts = append(c.attempts, p.unanswered[q.GetId()])
	}
}

// answered notes a node's answer when it is sent, whether or not it arrives.
func (w *wire) answered(r *api.Response) {
	switch r.GetError().GetCode() {
	case api.Code_UNKNOWN_MEMBER, api.Code_UNKNOWN_GROUP, api.Code_FENCED_INSTANCE:
		w.expulsions++
	}
	if a := w.unanswered[r.GetId()]; a != nil {
		delete(w.unanswered, r.GetId())
		a.refusal, a.final = r.GetError(), r.GetError() != nil && r.GetRecorded()
	}
}

// openAttempt returns the latest attempt that has had an effect or may have one, nil if there is
// none.
func (c *call) openAttempt() *attempt {
	if c.ambiguous || slices.ContainsFunc(c.attempts, func(a *attempt) bool { return a.final }) {
		return nil
	}
	for _, a := range slices.Backward(c.attempts) {
		if a.refusal == nil || !a.refusal.Code.Definite() {
			return a
		}
	}
	return nil
}

// isRepeatable reports whether a call may be sent again, although an attempt may have had an effect.
func (c *call) isRepeatable(open *attempt, again place) bool {
	switch c.Call.Op {
	case histories.Produce:
		return again == open.place && again.producer.ID != 0
	case histories.DeleteRecords:
		return c.Call.Offset >= 0
	}
	return c.Call.Op != histories.InitProducer
}

// hasFailed reports whether the application was told that the call has not happened and never will.
func (c *call) hasFailed() bool {
	return c.result != nil && c.result.Err != nil && c.result.Definite && !c.ambiguous
}

// topic is the topic's name in the cluster.
func (c *call) topic() string {
	if c.Op != nil {
		return c.Op.Topic
	}
	return c.Call.Topic
}

// String describes the call for a violation's message.
func (c *call) String() string {
	switch c.Call.Op {
	case histories.Produce:
		return fmt.Sprintf("the produce of value %d to %s/%d", c.Call.Values[0], c.Call.Topic, c.Call.Partition)
	case histories.Fetch, histories.ListOffsets, histories.DeleteRecords:
		return fmt.Sprintf("%v in %s/%d", c.Call.Op, c.Call.Topic, c.Call.Partition)
	case histories.CreateTopic, histories.DeleteTopic:
		return fmt.Sprintf("%v %s", c.Call.Op, c.Call.Topic)
	}
	return fmt.Sprint(c.Call.Op)
}

// about returns the subject of a violation in a call.
func (p *process) about(c *call) oracle.Subject {
	if c.Call.Op == histories.Commit {
		return oracle.About(oracle.Consumers).Of(c.Call.Member)
	}
	return p.run.AboutPartition(c.Call.Topic, c.Call.Partition, oracle.Retries)
}
