package kafkaclient

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// Group is the consumer group whose members speak Kafka's protocol. It sees all of them, and judges
// that a partition has one owner at a time.
type Group struct {
	run *testbed.Run
	// produced reports whether all producers are done.
	produced func() bool
	// owners has the last ownership of each partition.
	owners map[place]*ownership
	// committed has the highest offset of each partition that a member knows to be committed.
	committed map[place]api.Offset
	// lastMember is the last number that the history has got for a member id.
	lastMember uint64
	finished   bool
}

// ownership is the time for which a member reads a partition.
type ownership struct {
	cursor
	member *member
	spell  *histories.Spell
	// generation is the one in which the member got the partition.
	generation int32
	// processed is the offset to commit. stopped: the member takes no more records.
	processed      api.Offset
	stopped, ended bool
}

// firstMember is where the numbers of members begin, far above those of our own group's members.
const firstMember = 9_000_000

// NewGroup returns a group without members. They leave when produced returns true after the heal, and
// all records are committed.
func NewGroup(run *testbed.Run, produced func() bool) *Group {
	return &Group{
		run: run, produced: produced, lastMember: firstMember,
		owners: make(map[place]*ownership), committed: make(map[place]api.Offset),
	}
}

// NewMember returns a client that is a member of the group.
func (g *Group) NewMember(c Config) *Client {
	return &Client{config: c, launch: func(p *process) application { return newMember(newRouter(p, c.Run.Plan.Subscription()...), g) }}
}

// admit checks that a member may begin to read a partition. It returns false if the member has been
// so slow that a later generation already reads it. A real member would read until its next heartbeat,
// but the history can tell only of owners that begin in order.
func (g *Group) admit(next *ownership) bool {
	last, ordered := g.owners[next.partition], !next.member.migrates && !g.wasRecovered()
	switch {
	case last == nil || last.member.Host == next.member.Host:
	case ordered && last.generation > next.generation, !ordered && next.member.isOutdated():
		return false
	case ordered && last.generation == next.generation:
		g.failShared(last, next, "got it in the same generation")
	case !last.ended && !mayHaveExpired(g.run, last.member.safeUntil):
		g.failShared(last, next, fmt.Sprintf("has read it since generation %d, and its timeouts allow it %d ms more",
			last.generation, (last.member.safeUntil-g.run.World.Agenda.Now())/env.Millisecond))
	}
	g.owners[next.partition] = next
	return true
}

// wasRecovered reports whether the group's shard has been recovered. Its members' epochs then begin again, so only
// the log tells which of two members is the later one.
func (g *Group) wasRecovered() bool {
	shards := g.run.Oracle.Meta().Shards()
	return len(shards) > 0 && shards[api.GroupShard(plan.KafkaGroupName, len(shards))].Recovery.Term != 0
}

// mayHaveExpired reports whether a timeout may have run out by a node's clock. It is no longer than a
// session, and due at a true time.
func mayHaveExpired(run *testbed.Run, due env.Time) bool {
	left := due - run.World.Agenda.Now()
	if left <= 0 {
		return true
	}
	gained := run.World.NodesGained(session)
	return run.Excuses().Use(excuse.EarlyTimeout, gained > 0 && left < gained+env.Millisecond) // nodes round to milliseconds
}

func (g *Group) failShared(last, next *ownership, why string) {
	m := next.member
	m.fail(SharedPartition, m.about(next.partition, oracle.KafkaGroup, oracle.Consumers).On(last.member.Host.Name),
		"it is assigned %v in generation %d, although %s %s", next.partition, next.generation, last.member.Host.Name, why)
}

// isFinished reports whether the members may leave for good.
func (g *Group) isFinished() bool {
	g.finished = g.finished || g.run.Healed() && g.produced() && (!isServed(g.run) || !g.lag().Exists())
	return g.finished
}

// lag describes a partition with records that the group has not committed, if there is one.
func (g *Group) lag() testbed.Unmet {
	for _, p := range g.run.PartitionsOf(g.run.Plan.Subscription()...) {
		if end := g.run.ReadableEnd(p); g.committed[p] < end {
			return testbed.NotYet(g.run.AboutPartition(p.Topic, p.Number, oracle.KafkaGroup, oracle.Consumers),
				"group %q has committed offset %d of %v, which ends at %d", plan.KafkaGroupName, g.committed[p], p, end)
		}
	}
	return testbed.Unmet{}
}
