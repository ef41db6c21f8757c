package promises

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/workloads"
	"github.com/reprise-mq/reprise/workloads/runner"
)

// permit lets some operations end with an error.
type permit struct {
	code api.Code
	// ops is nil for all operations.
	ops []histories.Op
	// when is nil for always.
	when func(*process, *call) bool
}

// permits lists the errors that are not retriable, and that an application may get although it keeps
// the rules. Any other is a violation. The checker judges whether an offset was out of range.
var permits = []permit{
	{api.Code_WRONG_CLUSTER, nil, func(p *process, c *call) bool { return p.run.ExcusesWrongCluster(p.host, c.trueBegin) }},
	{api.Code_UNKNOWN_TOPIC_OR_PARTITION, nil, (*process).usesOwnTopic},
	{api.Code_OFFSET_OUT_OF_RANGE, []histories.Op{histories.Fetch, histories.DeleteRecords}, nil},
	{api.Code_BATCH_TOO_LARGE, []histories.Op{histories.Produce}, (*process).mayBeTooLarge},
	{api.Code_INVALID_TIMESTAMP, []histories.Op{histories.Produce}, (*process).boundsTimestamps},
	{api.Code_INVALID_RECORD, []histories.Op{histories.Produce}, (*process).mayHaveLargeRecord},
	{api.Code_OUT_OF_ORDER_SEQUENCE, []histories.Op{histories.Produce}, (*process).mayHaveLostBatches},
	{api.Code_UNKNOWN_PRODUCER, []histories.Op{histories.Produce}, (*process).mayHaveLostBatches},
	{api.Code_PRODUCER_FENCED, []histories.Op{histories.InitProducer}, (*process).mayRenewTwice},
	{api.Code_MEMBER_FENCED, []histories.Op{histories.Commit}, nil},
	{api.Code_UNKNOWN_MEMBER, []histories.Op{histories.Commit}, nil},
	{api.Code_FENCED_INSTANCE, []histories.Op{histories.Commit}, nil},
}

// boundsTimestamps reports whether the plan sets a bound at all. The oracle checks that one was in force.
func (j *Judge) boundsTimestamps(*call) bool { return j.run.Plan.SetsConfig(".max.ms") }

// mayHaveLostBatches reports whether a recovery has lost records of a call's partition. The error tells their producer.
func (j *Judge) mayHaveLostBatches(c *call) bool {
	return j.run.Oracle.HasLostRecords(j.run.GroupOf(testbed.TopicPartition{Topic: c.Call.Topic, Number: c.Call.Partition}))
}

// usesOwnTopic reports whether a call concerns a topic that its client deletes at some time.
func (j *Judge) usesOwnTopic(c *call) bool {
	return c.Op != nil && c.Op.Own ||
		slices.ContainsFunc(c.Call.Offsets, func(o histories.GroupOffset) bool { return !slices.Contains(j.run.Plan.Topics(), o.Topic) })
}

// mayRenewTwice reports whether a client may ask for an epoch that it got just before a crash.
func (p *process) mayRenewTwice(c *call) bool {
	return p.run.Excuses().Use(excuse.RepeatedRenewal, c.Call.Producer != 0 && p.renewers[c.renews()] != p)
}

// mayBeTooLarge reports whether the records of a call alone may exceed their topic's limit. A batch
// cannot be split once an attempt is in doubt, so such a call may fail for the records of others.
func (j *Judge) mayBeTooLarge(c *call) bool {
	const defaultLimit, perRecord = 1 << 20, 40
	limit := j.run.Plan.Least(plan.MessageBytes, cmp.Or(j.run.Plan.Thresholds[plan.MaxBatchBytes], defaultLimit))
	if !c.result.Definite {
		return limit < defaultLimit
	}
	return c.Op != nil && int64(batch.Overhead+c.Op.Count*(max(c.Op.Size, histories.MinPayload)+perRecord)) > limit
}

// mayHaveLargeRecord is mayBeTooLarge for the limit of one record. The oracle checks the exact size.
func (j *Judge) mayHaveLargeRecord(c *call) bool {
	const noLimit, keyAndHeaders = 1 << 31, 200
	limit := j.run.Plan.LeastOf(plan.RecordBytes, noLimit)
	if !c.result.Definite {
		return limit < noLimit
	}
	return c.Op != nil && int64(c.Op.Size+keyAndHeaders) > limit
}

// isPermitted reports whether a call may end with a code, at least when its time is over.
func (p *process) isPermitted(c *call, code api.Code) bool {
	return code.Retriable() || p.run.Plan.Unrestricted || p.mayBreakRules(c) || slices.ContainsFunc(permits, func(row permit) bool {
		return row.code == code && (row.ops == nil || slices.Contains(row.ops, c.Call.Op)) && (row.when == nil || row.when(p, c))
	})
}

// mayBreakRules reports whether a call creates a topic as no generated workload does. A plan that
// is written by hand may ask for any name and any number of partitions.
func (j *Judge) mayBreakRules(c *call) bool {
	w := &j.run.Plan.Workload
	return c.Call.Op == histories.CreateTopic &&
		(c.Op.Client != w.Clients-1 || c.Op.Count != workloads.OwnPartitions || !slices.Contains(w.OwnTopics(), c.Op.Topic))
}

// checkResult checks the error of a call, and the time at which the call has ended.
func (p *process) checkResult(c *call) {
	err, took := c.result.Err, p.clock.Now()-c.begunAt
	hidden := c.hiddenRefusal()
	switch {
	case c.Timeout > 0 && took > c.Timeout+p.lateness() && !p.run.Excuses().Use(excuse.PausedClient, p.run.World.Named(p.host).ResumedWithin(p.lateness())):
		p.fail(WrongError, p.about(c), "%s has its result after %d ms, but its timeout is %d ms", c, took/env.Millisecond, c.Timeout/env.Millisecond)
	case err == nil:
	case !p.isPermitted(c, err.Code):
		p.fail(WrongError, p.about(c), "%s fails with an error that the application has given no cause for: %v", c, err)
	case hidden != nil && !p.isPermitted(c, hidden.Code) && !isGap(hidden.Code):
		p.fail(WrongError, p.about(c), "%s ends in doubt, after a refusal that the application has given no cause for: %v", c, hidden)
	case err.Code.Retriable() && took < c.Timeout && hidden == nil && !p.mayEndEarly(c):
		p.fail(WrongError, p.about(c), "%s fails after %d of its %d ms, with an error after which the client must try again: %v",
			c, took/env.Millisecond, c.Timeout/env.Millisecond, err)
	}
}

// lateness is how long after its timeout the result of a call may reach the application.
func (p *process) lateness() env.Time {
	return env.Second + 2*env.Time(p.run.Plan.Config.LateMicros)*env.Microsecond
}

// hiddenRefusal returns the refusal that has ended a call in doubt, nil if there is none. The
// application then gets the code of the attempt in doubt.
func (c *call) hiddenRefusal() *api.Error {
	if c.result.Err == nil || c.result.Definite || len(c.attempts) == 0 {
		return nil
	}
	if last := c.attempts[len(c.attempts)-1].refusal; last != nil && !last.Code.Retriable() {
		return last
	}
	return nil
}

// isGap reports whether a code says that earlier batches are missing, as they are after a timeout.
func isGap(code api.Code) bool {
	return code == api.Code_OUT_OF_ORDER_SEQUENCE || code == api.Code_UNKNOWN_PRODUCER
}

// mayEndEarly reports whether a call may end with a retriable error before its time is over.
func (p *process) mayEndEarly(c *call) bool {
	switch r := c.result; {
	case c.Op != nil && runner.GivesUp(*c.Op):
		return true
	case r.Definite:
		return r.Err.Code == api.Code_OVERLOADED && r.Attempts == 0 // a bound of the client itself
	case c.Op == nil:
		return false
	}
	// An attempt is in doubt, and its topic is gone or the operation cannot be repeated.
	return c.Op.Own || slices.Contains([]workloads.Action{workloads.ProducePlain, workloads.TrimAll, workloads.Create, workloads.Renew}, c.Op.Action)
}
