package duties

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// Most duties begin anew with each term, rest while replicas move, and need a group that is idle. So nodes that
// kept electing, moving or writing would never be judged. This file bounds what they may do without a cause.

// Restless: a group keeps changing its leader or its replicas, or keeps writing entries, without a cause.
const Restless oracle.Name = "restless"

const (
	// maxChanges is how many new leaders and changes of replicas one fault or command explains in a group. A move
	// takes two changes and perhaps two leaders, and the balancing that follows takes some more.
	maxChanges = 10
	// The log of an idle partition may grow at maxOwnWrites looks in writeTicks. Its leader writes the cluster level,
	// the topic's configs, a roll, and now and then the time.
	maxOwnWrites       = 12
	writeTicks   ticks = 100
)

// unrest counts the changes of a group since the last cause for one.
type unrest struct {
	since    env.Time
	changes  int
	term     api.Term
	revision uint64
}

// commands are the requests with which a client may cause elections and moves.
var commands = []string{
	"create_topic", "delete_topic", "alter_topic", "add_partitions", "alter_settings",
	"move_replica", "reassign", "elect_leader", "recover_partition", "drain_node", "demote_node", "remove_node",
}

// noteCause takes each request.
func (p *process) noteCause(from env.Endpoint, q *api.Request) {
	switch body := q.Body.(type) {
	case *api.Request_Fetch, *api.Request_AwaitRecords, *api.Request_Metadata, *api.Request_ListOffsets:
	case *api.Request_Produce:
		p.of(p.groupOf(body.Produce.Topic, body.Produce.Partition)).writes++
	case *api.Request_AppendAt:
		p.of(p.groupOf(body.AppendAt.Topic, body.AppendAt.Partition)).writes++
	default:
		p.otherRequests++
		if isClient(from) && slices.Contains(commands, q.Kind()) {
			p.askedAt = p.run.World.Agenda.Now()
		}
	}
}

// checkUnrest takes any replica, and judges a leader.
func (p *process) checkUnrest(r replica) {
	if !r.leads() {
		return
	}
	u := p.unrest[r.Group]
	hasCause := u == nil || !p.calmSince(u.since) || max(p.brokenAt, p.askedAt) >= u.since
	hasCause = hasCause || p.run.Allow(0, 1) > 0 // package availability judges the leaders on slow disks
	if hasCause {
		u = &unrest{since: p.lastLook}
		p.unrest[r.Group] = u
	}
	partition := p.run.Oracle.Meta().PartitionOf(r.Group)
	if partition != nil && partition.Revision() > u.revision {
		u.revision = partition.Revision()
		u.changes++
	}
	if r.Term > u.term {
		u.term = r.Term
		u.changes++
	}
	if hasCause {
		u.changes = 0
	}
	if u.changes > maxChanges {
		p.fail(Restless, oracle.About(oracle.Votes).In(r.Group), "leads group %d in term %d. The group has changed its leader or its replicas %d times in %d ms without a fault or a command",
			r.Group, r.Term, u.changes, (p.lastLook-u.since)/env.Millisecond)
	}
	if partition != nil && p.calm() {
		p.checkOwnWrites(r, partition)
	}
}

// checkOwnWrites leaves out the groups whose leaders have work of their own: coordinators, and partitions
// that are compacted or have share groups.
func (p *process) checkOwnWrites(r replica, partition *meta.Partition) {
	log := p.run.Oracle.Partition(r.Group)
	if log == nil || p.run.Oracle.Compacted(r.Group) || len(log.Shares().All()) > 0 {
		return
	}
	causes := p.of(r.Group).writes + p.otherRequests + uint64(r.Offset) + uint64(log.LogStart())
	s := p.holds(fact{what: "gets no writes", group: r.Group, numbers: [2]uint64{uint64(p.now / writeTicks), causes}})
	if r.committed > r.earlier {
		s.misses++
	}
	if s.misses > maxOwnWrites {
		p.fail(Restless, oracle.About().In(r.Group), "keeps writing entries to %s, which has had no request for that in %d ticks", partition, s.age)
	}
}
