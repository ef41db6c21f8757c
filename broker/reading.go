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
func (r partitionLog) Follows() bool                 { return r.group.replica.Follows() }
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

// fetch passes a fetch to its partition, if this node serves it.
func (h *handlers) fetch(c caller, q *api.FetchRequest) {
	if e := h.quotas.beginFetch(c.metered, &q.MaxBytes); e != nil {
		h.refuse(c, e)
		return
	}
	if readsCommits(q.GetTopic(), q.GetWithTerms()) {
		h.withCommits(c, q.GetPartition(), fetch.Check(q), func(v *fetch.Commits, answer func(*api.Response)) { v.Fetch(q, answer) })
		return
	}
	answer := func(response *api.Response) {
		if response.Error != nil && q.GetAnyReplica() {
			h.sendBack(q, response.Error)
		}
		h.reply(c, response)
	}
	h.withReaders(q, fetch.Check(q), answer, func(p *fetch.Partition) {
		p.Fetch(c.endpoint, q, func(response *api.Response, memory []byte) {
			if response.Error != nil {
				answer(response)
				return
			}
			response = h.complete(c, response) // first, because a quota may withhold the records
			h.traffic.addFetched(q.GetTopic(), len(response.GetFetch().GetBatches()), p.Follows())
			h.give(c, response, memory)
		})
	})
}

// awaitRecords waits for records in any of several partitions, unless it sends the reader to a follower.
func (h *handlers) awaitRecords(c caller, q *api.AwaitRecordsRequest) {
	find, preferred := h.readersOf, h.refer(c, q)
	if q.GetAnyReplica() {
		find = h.anyReadersOf
	}
	if preferred != nil {
		q = &api.AwaitRecordsRequest{Positions: q.Positions, Isolation: q.Isolation, Session: q.Session, Forgotten: q.Forgotten}
	}
	h.reader.Await(c.endpoint, q, find, func(response *api.Response) {
		for i, log := range response.GetAwaitRecords().GetLogs() {
			if i < len(preferred) && log.HighWatermark >= 0 {
				log.PreferredNode = uint64(preferred[i])
			}
		}
		h.reply(c, response)
	})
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

// listOffsets passes a request for an offset to its partition, if this node serves it.
func (h *handlers) listOffsets(c caller, q *api.ListOffsetsRequest) {
	if readsCommits(q.GetTopic(), q.GetWithTerm()) {
		h.withCommits(c, q.GetPartition(), fetch.CheckSpec(q), func(v *fetch.Commits, answer func(*api.Response)) { v.ListOffsets(q, answer) })
		return
	}
	answer := func(response *api.Response) { h.reply(c, response) }
	h.withReaders(q, fetch.CheckSpec(q), answer, func(p *fetch.Partition) { p.ListOffsets(q, answer) })
}

func (h *handlers) withReaders(q readRequest, wrong *api.Error, answer func(*api.Response), then func(*fetch.Partition)) {
	refuse := func(e *api.Error) { answer(&api.Response{Error: e}) }
	if wrong != nil {
		refuse(wrong)
		return
	}
	h.withReplica(q, refuse, func(g *group) { then(g.partition().readers) })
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
	h.dispatcher.Drop(client)
}
