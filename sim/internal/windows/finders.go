package windows

import (
	"slices"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// finder returns the places at which a window is open.
type finder func(w *Watch, window string) []Place

// finders has a row for each event of plan.Waiting.
var finders = map[string]finder{
	"quota-debt":    begun,
	"long-poll":     holding(func(_ *Watch, r *request) bool { return r.waits && r.Replica().Fetches > 0 }),
	"follower-read": holding(readsFollower),
	"barrier":       unanswered("list_offsets", "fetch_offsets", "classic_beat"),
	"gate":          holding(waitsAtGate),
	"worker":        holding(func(_ *Watch, r *request) bool { return r.kind == "produce" && hasBacklog(r.Node, jobs) }),
	"proposal":      holding(isProposed),
	"meta-change":   unanswered(metaChanges...),
	"restore":       unanswered("restore_records"),

	"initial-delay": inGroups(gathers),
	"rebalance":     inGroups(rebalances),
	"revocation":    inGroups(revokes),
	"share-lock":    inPartitions(hasLocks),
	"share-fetch":   unanswered("acquire"),
	"dead-letter":   inPartitions(awaitsLetters),

	"open-transaction": openTransactions,
	"enlistment":       holding(func(_ *Watch, r *request) bool { return r.enlists && hasBacklog(r.Node, enlistments) }),
	"markers":          holding(func(_ *Watch, r *request) bool { return r.kind == "end_transaction" && hasBacklog(r.Node, endings) }),
	"staged-offsets":   inGroups(hasStaged),
	"commit-pause":     pausedCommits,
	"late-request":     begun,
	"compaction-pass":  begun,

	"segment-repair":      begun,
	"snapshot-copy":       begun,
	"joint-configuration": inPartitions(isJoint),
	"drain":               inPartitions(isDrained),
	"level-raise":         inPartitions(lacksLevel),

	"hand-over":        begun,
	"shutdown":         begun,
	"journal-recovery": recoveries,
	"stall":            begun,
	"full-disk":        begun,
	"probation":        begun,
	"quiescence":       begun,
	"detour":           begun,
}

// Phrases of broker.Node.Backlog.
const (
	jobs        = "bytes of jobs"
	enlistments = "bytes of writes that wait for a coordinator"
	endings     = "transactions for which requests wait"
)

// Replica returns the state of the group on the node. It is zero if the node is down, or has no such replica.
func (p Place) Replica() broker.ReplicaView {
	if p.Node != nil && p.Node.Host.Up() {
		for _, v := range p.Node.Broker().Replicas() {
			if v.Group == p.Group {
				return v
			}
		}
	}
	return broker.ReplicaView{}
}

func (w *Watch) leader(group api.GroupID) *cluster.Node {
	host, _, _ := w.run.Oracle.Leader(group)
	return w.cluster.Named(host)
}

func readsFollower(w *Watch, r *request) bool {
	return (r.kind == "fetch" || r.kind == "await_records") && r.Group != WholeNode && w.leader(r.Group) != r.Node && r.Replica().Role == "follower"
}

func isProposed(_ *Watch, r *request) bool {
	return (r.kind == "produce" || r.kind == "commit_offsets") && r.Replica().Proposals > 0
}

// waitsAtGate reports whether a leader has more writes up to this one than it has proposed, and holds none elsewhere.
func waitsAtGate(w *Watch, r *request) bool {
	if r.kind != "produce" {
		return false
	}
	writes := 0
	for _, other := range w.requests {
		if other.arrived && other.number <= r.number && other.kind == r.kind && other.Node == r.Node && other.Group == r.Group {
			writes++
		}
	}
	v := r.Replica()
	return v.Role == "leader" && writes > v.Proposals && !hasBacklog(r.Node, jobs) && !hasBacklog(r.Node, enlistments)
}

// inPartitions finds the leaders of the partitions and shards that a function selects.
func inPartitions(selects func(*Watch, *meta.Partition) bool) finder {
	return func(w *Watch, _ string) (places []Place) {
		for _, t := range w.run.Oracle.Meta().Topics() {
			for _, p := range t.Partitions {
				if selects(w, p) {
					places = append(places, Place{Node: w.leader(p.Group), Group: p.Group})
				}
			}
		}
		return places
	}
}

func hasLocks(w *Watch, p *meta.Partition) bool {
	ranges := w.run.Oracle.DescribeShare(p.Group, plan.ShareGroupName(0)).GetRanges()
	return slices.ContainsFunc(ranges, func(r *api.ShareRange) bool { return r.GetMember() != "" })
}

// awaitsLetters selects both ends of a waiting letter's way.
func awaitsLetters(w *Watch, p *meta.Partition) bool {
	waitsIn := func(id api.GroupID) bool {
		state := w.run.Oracle.Partition(id)
		return state != nil && len(state.Shares().Outboxes()) > 0
	}
	if !slices.Contains(w.run.Plan.DeadLetterTopics(), p.Topic.Name) {
		return waitsIn(p.Group)
	}
	return slices.ContainsFunc(w.run.PartitionsOf(w.run.Plan.Topics()...), func(source testbed.TopicPartition) bool {
		return waitsIn(w.run.GroupOf(source))
	})
}

func isJoint(w *Watch, p *meta.Partition) bool {
	return p.Changing() && len(w.run.Oracle.Quorums(p.Group, func(env.Endpoint) bool { return false })) > 1
}

func isDrained(w *Watch, p *meta.Partition) bool {
	return slices.ContainsFunc(p.Replicas, func(r meta.Replica) bool {
		n := w.run.Oracle.Meta().Node(r.Node)
		return n != nil && n.Draining
	})
}

func lacksLevel(w *Watch, p *meta.Partition) bool {
	o := w.run.Oracle
	return o.LogEnd(p.Group) > 0 && o.Level(p.Group) < o.Level(api.MetaGroup)
}

// shards yields the committed state of each shard that has one.
func (w *Watch) shards(yield func(api.GroupID, *consumergroup.State) bool) {
	if t := w.run.Oracle.Meta().TopicByName(api.GroupsTopic); t != nil {
		for _, p := range t.Partitions {
			if s := w.run.Oracle.Shard(p.Group); s != nil && !yield(p.Group, s) {
				return
			}
		}
	}
}

// inGroups finds the coordinators of the consumer groups that a function selects.
func inGroups(selects func(s *consumergroup.State, name string) bool) finder {
	return func(w *Watch, _ string) (places []Place) {
		for shard, s := range w.shards {
			for _, g := range s.Groups() {
				if selects(s, g.Name) {
					places = append(places, Place{w.leader(shard), shard, w.askers[g.Name]})
				}
			}
		}
		return places
	}
}

// gathers knows the initial delay by its limit: any other wait lasts for the longest rebalance timeout.
func gathers(s *consumergroup.State, name string) bool {
	_, limit := s.Waiting(name)
	return limit > 0 && slices.ContainsFunc(s.Sessions(name), func(m consumergroup.Session) bool { return m.Rebalance > limit })
}

func rebalances(s *consumergroup.State, name string) bool {
	_, limit := s.Waiting(name)
	return limit > 0 && !gathers(s, name)
}

func revokes(s *consumergroup.State, name string) bool {
	return slices.ContainsFunc(s.Sessions(name), func(m consumergroup.Session) bool { return m.Owes })
}

func hasStaged(s *consumergroup.State, name string) bool {
	partitions, _ := s.Staged(name, nil)
	return partitions != nil
}

// openTransactions finds the coordinator and the participants of each transaction that is not decided.
func openTransactions(w *Watch, _ string) (places []Place) {
	for shard, s := range w.shards {
		for _, t := range s.Transactions().Active() {
			if t.Phase.Prepared() {
				continue
			}
			for _, group := range append([]api.GroupID{shard}, t.Participants...) {
				places = append(places, Place{w.leader(group), group, w.askers[t.Name]})
			}
		}
	}
	return places
}

// pausedCommits finds the pauses that hold a commit back.
func pausedCommits(w *Watch, window string) []Place {
	return slices.DeleteFunc(begun(w, window), func(p Place) bool {
		return !slices.ContainsFunc(w.requests, func(r *request) bool {
			return r.arrived && r.kind == "end_transaction" && r.Node == p.Node && r.Group == p.Group && hasBacklog(r.Node, endings)
		})
	})
}

func recoveries(w *Watch, _ string) (places []Place) {
	for _, n := range w.cluster.Nodes {
		if n.Joined && n.Recovering() {
			places = append(places, Place{Node: n, Group: WholeNode})
		}
	}
	return places
}
