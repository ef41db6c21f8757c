// Package shares judges share groups by what only the simulator knows: the committed logs, the nodes' clocks,
// and the terms of leaders. A model follows each share through its log, record by record. It must agree with
// the partition's state, with what clients ask and are told, and with the group's dead-letter topic.
//
// The package sends nothing. The checker judges the contents of records, and their isolation.
package shares

import (
	"cmp"
	"errors"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// Names of violations.
const (
	// WrongShare: an entry changes a share against the rules, or the state does not follow from the changes.
	WrongShare oracle.Name = "wrong-share"
	// ShareNotLogged: a client is told of a delivery, an acknowledgement, a reset or a lag that the log does not bear out.
	ShareNotLogged oracle.Name = "share-not-logged"
	// LockBroken: a leader ends a lock early, although the member's connection and its own term go on.
	LockBroken oracle.Name = "lock-broken"
	// LockOverdue: a leader keeps a lock beyond its time, its connection or its session.
	LockOverdue oracle.Name = "lock-overdue"
	// LostLetter: a record that was rejected or is out of deliveries will not reach its group's dead-letter topic.
	LostLetter oracle.Name = "lost-dead-letter"
	// WrongLetter: a dead letter is about a record that the group has not given up, or has wrong headers or content.
	WrongLetter oracle.Name = "wrong-dead-letter"
)

// Judge judges the share groups of a plan.
type Judge struct {
	// Groups has the plan's groups, in their order.
	Groups []*Group

	run    *testbed.Run
	topics []string
	// changedIn has the term of each partition's last change of shares.
	changedIn map[api.GroupID]api.Term
	wire
}

// Group is one share group.
type Group struct {
	plan.ShareGroup
	Name string
	// InForce has the configs with Kafka's defaults filled in.
	InForce plan.ShareConfigs
	// Unready: the operator has yet to finish the setup of the dead-letter topic.
	Unready bool

	run    *testbed.Run
	shares map[testbed.TopicPartition]*Share
	// widths has the number of partitions that each topic had when the group first had a share in it.
	widths map[string]int

	// topic is the dead-letter topic, or "". From the index namedAt on, meta has that name; 0 is unknown.
	topic   string
	namedAt api.Index
	// read has the offset up to which each partition of that topic is judged.
	read   map[api.GroupID]api.Offset
	codecs batch.Codecs
}

// New returns the judge of a run whose members have not begun. It judges nothing in an unrestricted plan.
func New(run *testbed.Run) *Judge {
	j := &Judge{run: run, topics: run.Plan.Topics(), changedIn: make(map[api.GroupID]api.Term), wire: newWire()}
	for i, g := range run.Plan.ShareGroups() {
		c := g.Configs
		c.Lock, c.Deliveries, c.InFlight, c.Start = cmp.Or(c.Lock, 30_000), cmp.Or(c.Deliveries, 5), cmp.Or(c.InFlight, 2_000), cmp.Or(c.Start, plan.FromLatest)
		group := &Group{
			ShareGroup: g, Name: plan.ShareGroupName(i), InForce: c, run: run,
			shares: make(map[testbed.TopicPartition]*Share), widths: make(map[string]int),
			read: make(map[api.GroupID]api.Offset), codecs: testbed.NewCodecs(),
		}
		if g.DeadLetters.Used() {
			group.topic = run.Plan.DeadLetterTopic(group.Name)
		}
		j.Groups = append(j.Groups, group)
	}
	if j.applies() {
		run.Oracle.Applied, run.NodeWatcher = j.applied, j
	}
	return j
}

func (j *Judge) applies() bool { return len(j.Groups) > 0 && !j.run.Plan.Unrestricted }

// applied takes the next committed entry of a partition, with the state after it.
func (j *Judge) applied(id api.GroupID, index api.Index, data []byte, state *partition.State) {
	p := j.run.Oracle.Meta().PartitionOf(id)
	if p == nil {
		return
	}
	for _, g := range j.Groups {
		if g.topic == p.Topic.Name {
			g.storedIn(p, index, state)
		}
	}
	if !slices.Contains(j.topics, p.Topic.Name) {
		return
	}
	changes := partition.ShareChanges(data)
	if term := j.run.Oracle.TermOfEntry(id, index); len(changes) > 0 && term != j.changedIn[id] {
		j.changedIn[id] = term
		if changes[0].Kind != partition.ShareRevoke {
			j.run.FailAbout(WrongShare, j.run.AboutPartition(p.Topic.Name, p.Number).At(index),
				"entry %d of %v is the first change of shares in term %d, but does not revoke the locks of earlier terms", index, p, term)
		}
	}
	for _, g := range j.Groups {
		s := g.In(testbed.TopicPartition{Topic: p.Topic.Name, Number: p.Number})
		s.log = log{
			start: state.LogStart(), end: state.End(),
			deliverable: func(at api.Offset) bool { return j.run.Oracle.Deliverable(id, at, g.InForce.ReadCommitted) },
			beginsBatch: func(at api.Offset) bool { return j.run.Oracle.BeginsBatch(id, at) },
			leaps:       j.run.Oracle.Leaps(id),
		}
		changes := changes
		if floor, _ := partition.FloorOf(data); slices.Contains(floor.Shares, g.Name) && !s.exists {
			changes = []partition.ShareChange{{Kind: partition.ShareReset, Group: g.Name}}
			changes[0].Position.Next = state.End()
		}
		if s.leveledAt == 0 && state.Level() >= api.ProductionLevel {
			s.leveledAt = index
		}
		if err := s.follow(changes, state.DescribeShares(g.Name, true), lettersIn(state, g.Name)); err != nil {
			j.run.FailAbout(nameOf(err), s.about().At(index), "entry %d of %v, in share group %q: %v", index, s.place, g.Name, err)
		}
		g.confirmLetters(s, index)
		if s.exists && g.widths[p.Topic.Name] == 0 {
			g.widths[p.Topic.Name] = len(p.Topic.Partitions)
		}
	}
}

// nameOf returns the violation that an error of the model stands for.
func nameOf(err error) oracle.Name {
	if e, is := errors.AsType[*letterError](err); is {
		return e.name
	}
	return WrongShare
}

// Measure adds the backlog of each share to p.
func (j *Judge) Measure(p testbed.Positions) {
	for _, g := range j.Groups {
		for _, in := range j.run.PartitionsOf(j.topics...) {
			if s := g.shares[in]; s != nil {
				j.run.MeasureGroup(p, g.Name, in, s.first)
				p[testbed.Backlog{What: "dead letters", Whose: g.Name, Group: j.run.GroupOf(in)}] = s.finished
			}
		}
	}
}

// In returns the group's share in a partition, which need not have begun.
func (g *Group) In(p testbed.TopicPartition) *Share {
	if g.shares[p] == nil {
		configs := g.InForce
		if width := g.widths[p.Topic]; width > 0 && int(p.Number) >= width && !g.Resets {
			configs.Start = plan.FromEarliest // a group reads further partitions of a used topic from their start
		}
		g.shares[p] = &Share{model: newModel(g.Name, configs), run: g.run, place: p}
		g.shares[p].required = g.topic != "" && !g.run.Plan.Config.Older
	}
	return g.shares[p]
}

// Backlog describes a partition in which the group has dead letters or records left, if there is one.
func (g *Group) Backlog() testbed.Unmet {
	if g.Unready {
		return testbed.NotYet(oracle.About(oracle.Clients), "the operator has not set up topic %s", g.topic)
	}
	if letters := g.unwritten(); letters.Exists() {
		return letters
	}
	for _, p := range g.run.PartitionsOf(g.run.Plan.Topics()...) {
		if s := g.In(p); s.latest().lag != 0 {
			return testbed.NotYet(s.about(), "share group %q has not drained %v: it has %s", g.Name, p, text(s.describe()))
		}
	}
	return testbed.Unmet{}
}
