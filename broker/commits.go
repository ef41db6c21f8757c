package broker

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/fetch"
	"github.com/reprise-mq/reprise/broker/meta"
)

// commitSource implements fetch.Shard.
type commitSource struct{ *shardLog }

func (s commitSource) Confirm(done func(*api.Error)) { s.Barrier(done) }
func (s commitSource) Groups() *consumergroup.State  { return s.shard.State() }
func (s commitSource) Meta() *meta.State             { return s.group.host.meta.state }

// commits returns the view of a group that is a partition of api.GroupsTopic.
func (g *group) commits() *fetch.Commits { return g.machine.(*shardMachine).commits }

// readsCommits reports whether a read is one of api.OffsetsTopic by Kafka's gateway, which asks for terms.
// For other clients, api.GroupsTopic has no records.
func readsCommits(topic *api.TopicRef, withTerms bool) bool {
	return withTerms && topic.GetName() == api.GroupsTopic && topic.GetId() == 0
}

// withCommits is withReaders for a shard.
func (h *handlers) withCommits(c caller, shard int32, wrong *api.Error, then func(*fetch.Commits, func(*api.Response))) {
	refuse := func(e *api.Error) { h.refuse(c, e) }
	if wrong != nil {
		refuse(wrong)
		return
	}
	h.withPartition(&api.TopicRef{Name: api.GroupsTopic}, shard, refuse, func(p *meta.Partition) {
		h.withLeader(p, refuse, func(g *group) { then(g.commits(), func(r *api.Response) { h.reply(c, r) }) })
	})
}
