package operator

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// group is a subject: a consumer group without members, and its offsets in the shared topic.
type group struct {
	*Operator
	name   string
	random *prng.Stream
	ledger *ledger[offset]
}

// offset is a fact of a group: a committed offset, or theGroup.
type offset struct {
	partition int32
	offset    int64
	metadata  string
}

// theGroup is the fact that the group exists.
var theGroup = offset{partition: -1}

func isGroup(o offset) bool  { return o == theGroup }
func isOffset(o offset) bool { return o != theGroup }

// String describes the fact.
func (o offset) String() string {
	if isGroup(o) {
		return "the group itself"
	}
	return fmt.Sprintf("offset %d %.40q in partition %d", o.offset, o.metadata, o.partition)
}

// SetOffsets carries out a fault of that kind.
func (o *Operator) SetOffsets(f *plan.Fault) bool {
	e := &errand{Operator: o, random: o.random(f), left: f.Strength}
	name := fmt.Sprint("idle", f.Number)
	e.open = func(suffix string) subject {
		g := &group{Operator: o, name: name + suffix, random: e.random}
		g.ledger = newLedger[offset](func(what string) {
			o.run.FailAbout(WrongOffsets, oracle.About(oracle.Consumers), "consumer group %s: %s", g.name, what)
		})
		o.groups = append(o.groups, g)
		return g
	}
	o.run.LogFault(f, name, histories.Point)
	e.step(e.open(""))
	return true
}

// change commits or resets some offsets, or deletes the group.
func (g *group) change(c *core.Client, done func(over bool)) {
	var ch change[offset]
	switch g.random.Below(8) {
	case 0:
		ch = change[offset]{name: "the deletion", remove: all[offset], refusal: unless(isGroup, api.Code_UNKNOWN_GROUP)}
		ch.send = func(c *core.Client, done func(core.Result)) { c.DeleteGroup(g.name, testbed.AdminTimeout, done) }
	case 1, 2, 3:
		var list []*api.GroupOffset
		ch, list = g.drawOffsets("a reset", -1)
		for i := range ch.add {
			ch.add[i].metadata = "" // see core.Client.ResetOffsets
		}
		ch.refusal = unless(isGroup, api.Code_UNKNOWN_GROUP)
		ch.send = func(c *core.Client, done func(core.Result)) { c.ResetOffsets(g.name, list, testbed.AdminTimeout, done) }
	default:
		q := &api.CommitOffsetsRequest{Group: g.name}
		ch, q.Offsets = g.drawOffsets("a commit", 0)
		ch.add = append(ch.add, theGroup)
		ch.send = func(c *core.Client, done func(core.Result)) { c.CommitOffsets(q, testbed.AdminTimeout, done) }
	}
	g.ledger.apply(c, ch, done)
}

// longestMetadata is Kafka's offset.metadata.max.bytes.
const longestMetadata = 4096

// drawOffsets draws offsets for one or more partitions. The offset -1 removes a committed one.
func (g *group) drawOffsets(name string, least int64) (ch change[offset], list []*api.GroupOffset) {
	s, partitions := g.random, int64(g.run.Plan.Workload.Partitions)
	first := s.Below(partitions)
	last := min(first+s.Below(3), partitions-1)
	for p := first; p <= last; p++ {
		o := offset{int32(p), pick(s, least, s.Below(1<<40)), pick(s, "", fmt.Sprint("note ", s.Below(100)))}
		if s.Chance(1, 8) {
			o.offset, o.metadata = pick[int64](s, 0, math.MaxInt64), pick(s, "", strings.Repeat("n", longestMetadata))
		}
		if g.run.Plan.RecoveryUnderLoad {
			o.offset = min(o.offset, 0) // a recovery lowers the offsets beyond a partition's end, which package takeover judges
		}
		if o.offset >= 0 {
			ch.add = append(ch.add, o)
		}
		list = append(list, &api.GroupOffset{
			Partition: &api.GroupPartition{TopicId: uint64(g.run.SharedTopic()), Partition: o.partition}, Offset: o.offset, Metadata: o.metadata,
		})
	}
	ch.name, ch.remove = name, func(o offset) bool { return first <= int64(o.partition) && int64(o.partition) <= last }
	return ch, list
}

func (g *group) read(c *core.Client) {
	since := g.ledger.settled
	switch g.random.Below(3) {
	case 0:
		c.FetchOffsets(g.name, nil, testbed.AdminTimeout, answered(func(r *api.Response) {
			g.ledger.judge("the list of its offsets", since, offsetsOf(r.GetFetchOffsets().GetOffsets()), isOffset)
		}))
	case 1:
		c.DescribeGroup(g.name, testbed.AdminTimeout, func(r core.Result) {
			if r.Err == nil {
				g.ledger.judge("its description", since, append(offsetsOf(r.Response.GetDescribeGroup().GetOffsets()), theGroup), all)
			} else if r.Err.Code == api.Code_UNKNOWN_GROUP {
				g.ledger.judge("its description", since, nil, all)
			}
		})
	default:
		c.ListGroups(testbed.AdminTimeout, answered(func(r *api.Response) {
			named := only(r.GetListGroups().GetGroups(), func(s *api.GroupSummary) bool { return s.Group == g.name })
			g.ledger.judge("the list of groups", since, slices.Repeat([]offset{theGroup}, len(named)), isGroup)
		}))
	}
}

// checkLog judges the offsets that result from the committed log of the group's shard.
func (g *group) checkLog() {
	var seen []offset
	for _, o := range g.run.Oracle.CommittedOffsets(g.name) {
		seen = append(seen, offset{int32(o.Partition.Number), int64(o.Offset), o.Metadata})
	}
	g.ledger.judge("its shard at the end of the run", g.ledger.settled, seen, isOffset)
}

func offsetsOf(list []*api.GroupOffset) (facts []offset) {
	for _, o := range list {
		facts = append(facts, offset{o.GetPartition().GetPartition(), o.Offset, o.Metadata})
	}
	return facts
}
