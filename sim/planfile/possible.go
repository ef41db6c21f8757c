package planfile

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/internal/faultkind"
	"github.com/reprise-mq/reprise/sim/plan"
)

// Kinds of faults on which others depend.
var (
	losses  = faultkind.With[plan.Kind](faultkind.Destroys)
	damages = faultkind.With[plan.Kind](faultkind.Damages)
	moves   = faultkind.With[plan.Kind](faultkind.Moves)
)

// checkFaults refuses the faults that cannot fire under any seed.
func (d *decoder) checkFaults() error {
	p := d.plan
	clients := p.Clients()
	for i := range p.Faults {
		f, at := planned{&p.Faults[i], p}, path("faults").item(i)
		if f.At+plan.Milliseconds(f.Delay/1000) >= p.Safety {
			return d.errorf(at.field("at"), "%s can never fire, because the plan's length is only %s", f.Kind, duration(p.Safety))
		}
		if f.Client >= len(clients) {
			return d.errorf(at.field("client"), "there is no client %d; there are 0 to %d, or %s", f.Client, len(clients)-1, clientNames(clients))
		}
		if c := clients[f.Client]; f.OnlyClient && f.Moment == plan.Beginning && c.Kind != plan.GroupMember {
			return d.errorf(at.field("client"), "the moment %s is for the members of the workload's group, such as m1, and not for %s", f.Moment, c.Name())
		}
		if need := f.lacks(); need != "" {
			return d.errorf(at, "%s can never fire: it needs %s", f.Kind, need)
		}
		d.warn(d.blame(at.field("target"), f.idleTarget()))
		for _, err := range []error{f.checkTargetExists(), f.checkTargetFits()} {
			if err != nil {
				return d.blame(at.field("target"), err)
			}
		}
	}
	return nil
}

// planned is a fault together with its plan.
type planned struct {
	*plan.Fault
	in *plan.Plan
}

// after counts the other faults of some kinds that may fire before this one.
func (f planned) after(kinds ...plan.Kind) (n int) {
	for i := range f.in.Faults {
		if other := &f.in.Faults[i]; other != f.Fault && slices.Contains(kinds, other.Alias()) && (other.At <= f.At || f.Moment != plan.AtOnce) {
			n++
		}
	}
	return n
}

// nodes is the highest number that a node may have when the fault fires.
func (f planned) nodes() int {
	return f.in.Nodes + f.after(plan.Join) + f.after(losses...) + f.after(plan.LostMajority)*(f.in.Nodes-1)
}

// lacks says what the plan would need for the fault to fire, or "".
func (f planned) lacks() string {
	p, row := f.in, faultkind.Of(f.Kind)
	switch {
	case f.nodes() < row.FewestNodes:
		return fmt.Sprintf("at least %d nodes", row.FewestNodes)
	case slices.Contains(damages, f.Kind) && p.Fragile() && !p.Unrestricted:
		return `3 replicas throughout the run, or "unrestricted: true"`
	case (f.Kind == plan.RogueMember || f.Moment == plan.Beginning) && !p.Workload.Grouped():
		return `"workload: group" or mixed`
	case slices.Contains([]plan.Kind{plan.AbortTransactions, plan.DeleteGroup, plan.LateRequests, plan.PauseCommits}, f.Kind) && !p.Pipeline.Used():
		return `"workload: transactions"`
	case (f.Alias() == plan.RetainTime || f.Alias() == plan.RetainBytes) && !p.Workload.Retains() && !p.Pipeline.IsCompacted(f.Target.Topic):
		return `"workload: retention" or mixed`
	case f.Kind == plan.Move && p.Nodes == p.ReplicationFactor() && f.after(plan.Join, plan.DropReplica, plan.SetReplicas)+f.after(losses...) == 0:
		return "more nodes than replicas, or an earlier join"
	case f.Kind == plan.Leave && f.after(plan.Join) == 0:
		return "an earlier join, because the cluster keeps its size"
	case f.Kind == plan.CancelMove && f.after(moves...) == 0:
		return "an earlier move"
	case f.Kind == plan.OldImage && f.after(losses...)+f.after(plan.Leave, plan.LostMajority) == 0:
		return "an earlier loss of a node, such as lost-disk"
	case f.Kind == plan.LostMajority && f.nodes() < 2*int(f.Strength):
		return fmt.Sprintf("at least %d nodes, because at most half survive", 2*f.Strength)
	case f.Moment == plan.Recovering && f.after(plan.LostMajority) == 0:
		return "a lost-majority"
	case f.Kind == plan.ClusterConfig && p.Config.Older && p.NoRefusals() != nil:
		return `"config: {older: false}", because the plan has a default that refuses records`
	case f.Kind == plan.Upgrade && !p.Config.Older:
		return `"config: {older: true}"`
	case f.Moment == plan.Starting && len(p.Faults) == 1:
		return "another fault that starts a node"
	}
	return ""
}

func (f planned) checkTargetExists() error {
	t, w := f.Target, &f.in.Workload
	partitions := w.Partitions + w.Added
	if t.Topic == api.GroupsTopic {
		partitions = plan.GroupShards
	}
	steps := f.in.Pipeline.Topics()
	ofStep := slices.Contains(steps, t.Topic)
	if ofStep {
		partitions = f.in.Pipeline.Width()
	}
	ofRegistry := t.Topic == plan.SchemasTopic && f.in.Registry.Used()
	if ofRegistry {
		partitions = 1
	}
	ofLetters := false
	for i, g := range f.in.Kafka.Shares {
		if g.DeadLetters.Used() && t.Topic == f.in.DeadLetterTopic(plan.ShareGroupName(i)) {
			ofLetters, partitions = true, g.DeadLetters.Partitions
		}
	}
	followers := f.in.ReplicationFactor() - 1
	if t.Topic != w.Topic || f.after(moves...) > 0 {
		followers = f.nodes() - 1
	}
	switch {
	case t.Node > f.nodes():
		return fmt.Errorf("there is no node n%d at %s; the nodes are n1 to n%d", t.Node, duration(f.At), f.nodes())
	case t.Topic == api.GroupsTopic && w.Members+f.in.Kafka.Members+len(f.in.Kafka.Shares)+len(steps) == 0:
		return errors.New(`there is no coordinator without a consumer group; try "workload: group"`)
	case t.Topic != "" && t.Topic != w.Topic && t.Topic != api.GroupsTopic && !ofStep && !ofRegistry && !ofLetters:
		return fmt.Errorf("there is no topic %q; the topics are %s and %s", t.Topic,
			strings.Join(slices.Concat(steps, []string{w.Topic}, f.in.DeadLetterTopics()), ", "), api.GroupsTopic)
	case ofStep && !stepAdmits(&f.in.Pipeline, f.Alias(), t.Topic):
		return fmt.Errorf("%s cannot hit the topic of a step", f.Kind)
	case ofRegistry && !stepAdmits(&f.in.Pipeline, f.Alias(), t.Topic):
		return fmt.Errorf("%s cannot hit the topic of the registry", f.Kind)
	case ofLetters && !stepAdmits(&f.in.Pipeline, f.Alias(), t.Topic):
		return fmt.Errorf("%s cannot hit a dead-letter topic", f.Kind)
	case int(t.Partition) >= partitions:
		return fmt.Errorf("there is no partition %d; there are 0 to %d", t.Partition, partitions-1)
	case t.Role == plan.Follower && t.Nth >= followers:
		return fmt.Errorf("there is no follower %d; the partition has %d, counted from 0", t.Nth, followers)
	}
	return nil
}

// stepAdmits reports whether a kind of fault may hit the topic of a step, of the registry, or of dead letters.
func stepAdmits(l *plan.Pipeline, kind plan.Kind, topic string) bool {
	if kind == plan.RogueProducer || kind == plan.AddPartitions || kind == plan.MessageBytes {
		return false
	}
	return kind.Family() != "topics" || l.IsCompacted(topic)
}
