package broker

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/fetch"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
)

// partitionLog implements fetch.Log. Through it the package fetch reads a partition's log.
type partitionLog struct{ group *group }

func (r partitionLog) Confirm(done func(*api.Error)) { r.group.confirm(done) }
func (r partitionLog) Serves() bool                  { return r.group.replica.Serves() }
func (r partitionLog) Term() api.Term                { return r.group.replica.Role().Term }
func (r partitionLog) State() *partition.State       { return r.group.partition().state }
func (r partitionLog) Store() *segment.Store         { return r.group.replica.Store() }

// Lost implements fetch.Log. It returns NOT_LEADER if the given log is no longer in use: the topic
// was deleted, the replica has moved, or a snapshot has replaced the log. A failed read of such a
// log is not disk damage, because its files were removed on purpose.
func (r partitionLog) Lost(log *segment.Store) *api.Error {
	g := r.group
	if g.host.local.groups[g.id] == g && g.replica.Store() == log {
		return nil
	}
	return g.host.directory.notLeaderError(g.id)
}

// fetch passes a fetch to its partition, if this node leads it.
func (h *handlers) fetch(c caller, q *api.FetchRequest) {
	if e := h.quotas.beginFetch(c.metered, q); e != nil {
		h.refuse(c, e)
		return
	}
	if readsCommits(q.GetTopic(), q.GetWithTerms()) {
		h.withCommits(c, q.GetPartition(), fetch.Check(q), func(v *fetch.Commits, answer func(*api.Response)) { v.Fetch(q, answer) })
		return
	}
	h.withReaders(c, q.GetTopic(), q.GetPartition(), fetch.Check(q), func(p *fetch.Partition, answer func(*api.Response)) {
		p.Fetch(c.endpoint, q, func(response *api.Response) {
			response = h.reader.Transcode(q, response)
			answer(response) // first, because a quota may withhold the records
			h.traffic.add(q.GetTopic(), 0, len(response.GetFetch().GetBatches()))
		})
	})
}

// awaitRecords waits for records in any of several partitions.
func (h *handlers) awaitRecords(c caller, q *api.AwaitRecordsRequest) {
	h.reader.Await(c.endpoint, q, h.readersOf, func(response *api.Response) { h.reply(c, response) })
}

// readersOf returns the readers of a partition, or nil if this node would refuse a fetch from it.
func (h *handlers) readersOf(topic *api.TopicRef, partition int32) (readers fetch.Watched) {
	if p, e := h.meta.state.Resolve(topic, partition); e == nil && p.Topic.Name != api.GroupsTopic {
		h.withLeader(p, func(*api.Error) {}, func(g *group) { readers = g.partition().readers })
	} else if e == nil {
		h.withLeader(p, func(*api.Error) {}, func(g *group) { readers = g.commits() })
	}
	return readers
}

// listOffsets passes a request for an offset to its partition, if this node leads it.
func (h *handlers) listOffsets(c caller, q *api.ListOffsetsRequest) {
	if readsCommits(q.GetTopic(), q.GetWithTerm()) {
		h.withCommits(c, q.GetPartition(), fetch.CheckSpec(q), func(v *fetch.Commits, answer func(*api.Response)) { v.ListOffsets(q, answer) })
		return
	}
	h.withReaders(c, q.GetTopic(), q.GetPartition(), fetch.CheckSpec(q), func(p *fetch.Partition, answer func(*api.Response)) {
		p.ListOffsets(q, answer)
	})
}

func (h *handlers) withReaders(c caller, topic *api.TopicRef, partition int32, wrong *api.Error, then func(*fetch.Partition, func(*api.Response))) {
	if wrong != nil {
		h.refuse(c, wrong)
		return
	}
	h.withPartitionLeader(topic, partition, func(e *api.Error) { h.refuse(c, e) }, func(g *group) {
		then(g.partition().readers, func(response *api.Response) { h.reply(c, response) })
	})
}

// dropReaders drops the fetches of a client that is gone.
func (h *handlers) dropReaders(client env.Endpoint) {
	for _, g := range h.local.order {
		if g.hasRecords() {
			g.partition().readers.Drop(client)
		} else if m, ok := g.machine.(*shardMachine); ok {
			m.commits.Drop(client)
		}
	}
	h.reader.Drop(client)
}
