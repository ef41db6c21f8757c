package clients

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
	"github.com/reprise-mq/reprise/workloads/runner"
)

// Strayed: a record that was produced without a fixed partition (see roamer) is not at its
// acknowledged partition and offset, or is stored twice.
const Strayed oracle.Name = "strayed"

const (
	// RoamingTopic is the topic for records that the client may redirect to another partition.
	RoamingTopic      = "roaming"
	roamingPartitions = 4
	roamingPause      = 100 * env.Millisecond
)

// roamer is a client that produces to its own topic, and lets the client library redirect a record
// to another partition if the first is unavailable. The history cannot express that, because there
// a produce names its partition up front. JudgeRoaming checks these records instead.
type roamer struct {
	clients *Clients
	host    *world.Host
	sent    int
	acked   map[histories.Value]roamingPlace
}

type roamingPlace struct {
	partition api.Partition
	offset    api.Offset
}

// startRoamer starts the producer whose records may go to any partition, if the plan asks for it.
func (c *Clients) startRoamer() {
	if !c.run.Plan.Workload.Roaming {
		return
	}
	c.roamer = &roamer{clients: c, host: c.run.ClientHost("roamer"), acked: make(map[histories.Value]roamingPlace)}
	c.startCore(c.roamer.host, shortAttempt)
	c.roamer.host.Do(func(p env.Process) { c.roamer.createTopic(p.(*core.Client)) })
}

func (r *roamer) createTopic(c *core.Client) {
	q := &api.CreateTopicRequest{Name: RoamingTopic, Partitions: roamingPartitions, Configs: r.clients.run.Plan.KeepAll()}
	c.CreateTopic(q, testbed.AdminTimeout, func(result core.Result) {
		if result.Err == nil || result.Err.Code == api.Code_TOPIC_ALREADY_EXISTS {
			r.write(c)
			return
		}
		c.After(adminPause, func() { r.createTopic(c) })
	})
}

// write produces a record, and repeats this after a pause, until the phase with faults is over.
func (r *roamer) write(c *core.Client) {
	if run := r.clients.run; run.Now() >= histories.Time(run.Plan.Safety)*histories.Time(env.Millisecond) {
		return
	}
	value, to := histories.Value(r.sent), api.Partition(r.sent%roamingPartitions)
	r.sent++
	ended := r.clients.promises.Begin(r.host.Name, runner.Operation{
		Call: histories.Call{Op: histories.Produce, Topic: RoamingTopic, Partition: to, Values: []histories.Value{value}}, Timeout: timeout,
	})
	c.Produce(RoamingTopic, to, []batch.Record{{Value: histories.Payload(value, 0)}}, core.ProduceOptions{Anywhere: true, Timeout: timeout}, func(result core.Result) {
		ended(result)
		if result.Err == nil {
			r.acked[value] = roamingPlace{result.Partition, result.Offset}
		}
	})
	c.After(roamingPause, func() { r.write(c) })
}

// JudgeRoaming checks that no record of RoamingTopic is stored twice, and that each acknowledged
// one is at its acknowledged partition and offset. logs[p] has the records of partition p.
func (c *Clients) JudgeRoaming(logs [][]histories.Record) {
	found := make(map[histories.Value]roamingPlace)
	for p, records := range logs {
		for _, record := range records {
			at := roamingPlace{api.Partition(p), record.Offset}
			if before, twice := found[record.Value]; twice {
				c.run.FailAbout(Strayed, c.run.AboutPartition(RoamingTopic, at.partition),
					"record %d is at offset %d of partition %d and at offset %d of partition %d", record.Value, before.offset, before.partition, at.offset, at.partition)
			}
			found[record.Value] = at
		}
	}
	for i := range c.roamer.sent {
		value := histories.Value(i)
		if at, acked := c.roamer.acked[value]; acked && found[value] != at {
			c.run.FailAbout(Strayed, c.run.AboutPartition(RoamingTopic, at.partition),
				"record %d was acknowledged at offset %d of partition %d, and is not there", value, at.offset, at.partition)
		}
	}
}
