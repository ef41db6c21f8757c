package clients

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// audit reads the committed offsets of the consumer group. Once all faults have ended and all
// records are committed, it stops the members.
type audit struct {
	clients *Clients
	// committed has the committed offset of each of the partitions.
	committed  []api.Offset
	partitions []testbed.TopicPartition
	// known is true once committed is valid. That happens only after all producers are done.
	known bool
	// lastError is the error of the last read, nil if it succeeded.
	lastError *api.Error
	// stopping: all records are committed, and the members are leaving.
	stopping bool
}

// auditEvery is the time between two reads of the group's committed offsets.
const auditEvery = env.Second

// readRegularly reads the committed offsets regularly, until the members have left.
func (a *audit) readRegularly() {
	if !a.stopping || !a.clients.Answered() {
		a.read()
		a.clients.run.World.Agenda.After(auditEvery, a.readRegularly)
	}
}

// read reads the committed offsets. The answers are part of the history.
func (a *audit) read() {
	c, run := a.clients, a.clients.run
	subscribed := run.PartitionsOf(run.Plan.Subscription()...)
	if len(subscribed) == 0 {
		return
	}
	final := run.Healed() && c.isProducingDone()
	var processes []histories.Process
	var partitions []*api.GroupPartition
	for _, p := range subscribed {
		process := run.Recorder.NewProcess()
		processes = append(processes, process)
		partitions = append(partitions, &api.GroupPartition{TopicId: uint64(a.topicID(p)), Partition: int32(p.Number)})
		run.Recorder.Invoke(run.Now(), process, histories.Call{
			Op: histories.FetchOffset, Group: plan.GroupName, Topic: p.Topic, Partition: p.Number,
		})
	}
	c.Admin.Do(func(client *core.Client) {
		client.FetchOffsets(plan.GroupName, partitions, testbed.AdminTimeout, func(result core.Result) { a.recordOffsets(subscribed, processes, final, result) })
	})
}

// recordOffsets adds the committed offsets to the history. The argument final is true if, when the
// read began, the faults had ended and all producers were done.
func (a *audit) recordOffsets(subscribed []testbed.TopicPartition, processes []histories.Process, final bool, result core.Result) {
	run := a.clients.run
	a.lastError = result.Err
	if result.Err != nil {
		for _, process := range processes {
			run.Recorder.Fail(run.Now(), process, result.Err.Code)
		}
		return
	}
	committed, lags := slices.Repeat([]api.Offset{histories.NoOffset}, len(subscribed)), false
	for i, p := range subscribed {
		for _, o := range result.Response.GetFetchOffsets().GetOffsets() {
			if at := o.GetPartition(); api.TopicID(at.GetTopicId()) == a.topicID(p) && api.Partition(at.GetPartition()) == p.Number {
				committed[i] = api.Offset(o.GetOffset())
			}
		}
		run.Recorder.Ok(run.Now(), processes[i], histories.Answer{Offset: committed[i]})
		lags = lags || final && committed[i] < run.ReadableEnd(p)
	}
	if !final {
		return
	}
	a.committed, a.partitions, a.known = committed, subscribed, true
	if !lags && !a.stopping {
		a.stopping = true
		a.clients.stopMembers()
	}
}

func (c *Clients) stopMembers() {
	for _, m := range c.members {
		m.Host.Do(func(env.Process) { m.runner.Stop(m.finish) })
	}
}

func (a *audit) topicID(p testbed.TopicPartition) api.TopicID {
	return a.clients.run.Oracle.Meta().TopicByName(p.Topic).ID
}
