package windows

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// request is a request that a node has not answered. It copies what it needs, because senders reuse messages.
type request struct {
	Place
	life, id, number uint64
	kind             string
	arrived          bool
	// waits: it is a read that may wait for records. enlists: it is a write in a transaction.
	waits, enlists bool
	// pause is the limit of the pause of commits that it asks for, or 0.
	pause env.Time
}

// inPartition is a request, or a part of one, that names a partition.
type inPartition interface {
	GetTopic() *api.TopicRef
	GetPartition() int32
}

// metaChanges are the kinds of requests that the window meta-change is about.
var metaChanges = []string{
	"create_topic", "delete_topic", "alter_topic", "add_partitions", "init_producer", "alter_settings", "alter_quotas",
	"put_user", "delete_user", "alter_credential", "create_acls", "delete_acls", "move_replica", "reassign",
}

func (w *Watch) asked(from, to env.Endpoint, q *api.Request, number uint64) {
	node := w.cluster.Named(to)
	if node == nil || w.cluster.Named(from) != nil || w.run.Oracle.Meta() == nil {
		return
	}
	r := &request{
		Place: Place{node, w.groupOf(q), from}, life: node.Host.Life(), id: q.Id, number: number, kind: q.Kind(),
		waits:   q.GetFetch().GetMaxWaitMs()+q.GetAwaitRecords().GetMaxWaitMs() > 0,
		enlists: q.GetProduce().GetTransactor() != nil,
	}
	if name := nameIn(q); name != "" {
		w.askers[name] = from
	}
	if slices.Contains(metaChanges, r.kind) {
		r.Group = api.MetaGroup
	}
	if pause := q.GetPauseCommits(); pause.GetResume() != nil {
		w.end("commit-pause", Place{Node: node, Group: r.Group})
	} else {
		r.pause = env.Time(pause.GetLimitMs()) * env.Millisecond
	}
	if q.GetProduce().GetAcks() != api.Acks_NONE {
		w.requests = append(w.requests, r)
	}
}

// nameIn returns the consumer group or the transactional id whose coordinator a request is for, or "".
func nameIn(q *api.Request) string {
	return cmp.Or(q.GetJoinGroup().GetGroup(), q.GetBeat().GetGroup(), q.GetClassicJoin().GetGroup(), q.GetClassicBeat().GetGroup(),
		q.GetConsumerBeat().GetGroup(), q.GetCommitOffsets().GetGroup(), q.GetFetchOffsets().GetGroup(),
		cmp.Or(q.GetInitTransactor().GetTransactor(), q.GetEndTransaction().GetTransactor()).GetTransactionalId())
}

// groupOf returns the raft group of a request, or that of its first partition.
func (w *Watch) groupOf(q *api.Request) api.GroupID {
	m := w.run.Oracle.Meta()
	if shards, name := m.TopicByName(api.GroupsTopic), nameIn(q); shards != nil && name != "" {
		return shards.Partitions[api.GroupShard(name, len(shards.Partitions))].Group
	}
	topic, number := q.GetPauseCommits().GetShard(), q.GetPauseCommits().GetPartition()
	for _, part := range []inPartition{
		q.GetProduce(), q.GetFetch(), q.GetListOffsets(), q.GetRestoreRecords(),
		first(q.GetAwaitRecords().GetPositions()), first(q.GetAcquire().GetSources()),
	} {
		if part.GetTopic() != nil {
			topic, number = part.GetTopic(), part.GetPartition()
		}
	}
	if topic != nil {
		if p, e := m.Resolve(topic, number); e == nil {
			return p.Group
		}
	}
	return WholeNode
}

func first[T any](list []*T) *T {
	if len(list) == 0 {
		return nil
	}
	return list[0]
}

// Delivered is called with each message that reaches a host.
func (w *Watch) Delivered(number uint64) {
	if i, found := slices.BinarySearchFunc(w.requests, number, func(r *request, n uint64) int { return cmp.Compare(r.number, n) }); found {
		w.requests[i].arrived = true
	}
}

func (w *Watch) answered(to env.Endpoint, a *api.Response) {
	i := slices.IndexFunc(w.requests, func(r *request) bool { return r.id == a.Id && r.Client == to })
	if i < 0 {
		return
	}
	r := w.requests[i]
	w.requests = slices.Delete(w.requests, i, i+1)
	if a.ThrottleMs > 0 {
		w.begin("quota-debt", Place{r.Node, WholeNode, r.Client}, w.during(env.Time(a.ThrottleMs)*env.Millisecond))
	}
	if r.pause > 0 && a.Error == nil {
		sameTerm, recent := w.inTerm(r.Group), w.during(r.pause)
		w.begin("commit-pause", Place{Node: r.Node, Group: r.Group}, func() bool { return sameTerm() && recent() })
	}
}

// holding finds the requests that a node has taken and not answered, and that a function selects.
func holding(selects func(*Watch, *request) bool) finder {
	return func(w *Watch, _ string) (places []Place) {
		w.requests = slices.DeleteFunc(w.requests, func(r *request) bool { return !runs(r.Node, r.life) || !w.run.World.IsIntact(r.Client) })
		for _, r := range w.requests {
			if r.arrived && !r.Node.Host.Paused() && selects(w, r) {
				places = append(places, r.Place)
			}
		}
		return places
	}
}

// unanswered is holding for some kinds of requests.
func unanswered(kinds ...string) finder {
	return holding(func(_ *Watch, r *request) bool { return slices.Contains(kinds, r.kind) })
}
