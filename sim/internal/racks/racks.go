// Package racks judges placement: raft groups must answer while a rack is away, and a rebalance must
// leave no move that would improve the placement. It also plays the operator who rebalances.
//
// The judge works out what is possible from the sizes of the racks. It shares no code with the broker's rule.
package racks

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/internal/faultkind"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// Names of the failures that the judge finds.
const (
	// Stopped: a raft group that could have survived the loss of a rack gave no answer while it was away.
	Stopped oracle.Name = "stopped-with-rack"
	// Uneven: after a rebalance, one more move would have spread a partition or the load better.
	Uneven oracle.Name = "uneven-replicas"
)

const (
	// settleTicks is how long after a fault the cluster may take to spread its own groups.
	settleTicks = 160
	// answerTicks is how long after the loss of a rack a group may take to answer.
	answerTicks = 180
	// shortestTick is the least that a tick counts for, because shorter ones make no message faster.
	shortestTick = 50
)

// Admin is the client that probes the groups and rebalances.
type Admin interface {
	cluster.Admin
	// LearnNodes refreshes the client's list of nodes.
	LearnNodes()
}

// Judge follows what the cluster has promised about racks.
type Judge struct {
	run     *testbed.Run
	cluster *cluster.Cluster
	admin   Admin
	// faults counts the faults so far, and calmAt is when the cluster has settled after the last.
	faults int
	calmAt env.Time
	// disturbed: there was a fault whose effect on time or placement the judge does not know. From then
	// on only package availability judges the loss of a rack.
	disturbed bool
	// outdated: the cluster has changed so that topics may need a rebalance.
	outdated bool
	// steered: an operator may have moved replicas of the consumer groups, so they wait for a rebalance, too.
	steered bool
	// rebalance is the operator's command that is running, or nil.
	rebalance *core.Rebalancer
	// progress describes its latest step.
	progress string
	// finishing: the rebalance after the heal has begun.
	finishing bool
}

// New returns the judge of a run.
func New(run *testbed.Run, c *cluster.Cluster, admin Admin) *Judge {
	config := &run.Plan.Config
	good := netsim.Profile{Latency: min(config.Network.Latency, 1e6), Jitter: min(config.Network.Jitter, 1e6)}
	slow := config.Network != good || config.DiskFactor > 4 || config.CopyRate > 0
	return &Judge{run: run, cluster: c, admin: admin, disturbed: slow || config.Older || run.Former != nil}
}

// Fired is called after each fault that was carried out.
func (j *Judge) Fired(f *plan.Fault) {
	if f.Kind.Family() == "groups" || f.Kind == plan.ClusterConfig ||
		faultkind.Of(f.Kind).Hits == faultkind.Topic && f.Alias() != plan.AddPartitions && f.Alias() != plan.SetReplicas {
		return // these acts of a workload neither place a replica nor hold a node up
	}
	j.faults++
	j.steered = j.steered || f.Kind == plan.Rebalance || f.Kind == plan.Leave || f.Alias() == plan.SetReplicas
	switch f.Alias() {
	case plan.Rebalance:
		return
	case plan.Join, plan.SetRack:
		j.outdated = true
	case plan.RackLoss, plan.AddPartitions, plan.SetReplicas, plan.Leave:
		j.outdated = j.outdated || !j.isCalm() // meta avoids nodes that are silent
	default:
		j.disturbed = true
	}
	j.calmAt = max(j.calmAt, j.run.World.Agenda.Now()+env.Time(f.Length)*env.Millisecond+j.ticks(settleTicks))
	if f.Alias() == plan.Join {
		j.learnNodes()
	}
}

// learnNodes tells the client of the probes of a new node, before the cluster counts as calm. An idle client
// would hear of it too late, and might know only nodes of the rack that is lost.
func (j *Judge) learnNodes() {
	if j.disturbed || !slices.ContainsFunc(j.run.Plan.Faults, func(f plan.Fault) bool { return f.Kind == plan.RackLoss }) {
		return
	}
	j.run.BeforeHeal(j.ticks(settleTicks/2), j.admin.LearnNodes)
}

func (j *Judge) isCalm() bool {
	return j.run.World.Agenda.Now() >= j.calmAt && !j.cluster.OneIsLeaving()
}

func (j *Judge) ticks(n int64) env.Time {
	return env.Time(n*max(j.run.Plan.Config.TickMillis, shortestTick)) * env.Millisecond
}

// Losing is called just before a rack loses power. Each group that must survive then gets a
// linearizable read, which only a leader with a majority answers.
func (j *Judge) Losing(f *plan.Fault) {
	bound := j.ticks(answerTicks)
	if j.disturbed || !j.isCalm() || env.Time(f.Length)*env.Millisecond < bound {
		return
	}
	groups, faults := j.promised(), j.faults+1
	answered := make(map[api.GroupID]bool)
	for _, id := range groups {
		for wait := env.Second; wait < bound; wait += env.Second {
			j.run.BeforeHeal(wait, func() { j.probe(id, answered) })
		}
	}
	j.run.BeforeHeal(bound, func() { j.checkAnswers(groups, answered, faults) })
}

// checkAnswers is called when the groups' time is over. faults is what j.faults was just after the loss.
func (j *Judge) checkAnswers(groups []api.GroupID, answered map[api.GroupID]bool, faults int) {
	at := slices.IndexFunc(groups, func(id api.GroupID) bool { return !answered[id] && !j.isDeleted(id) })
	if at < 0 {
		j.run.LogEvent("", "all %d groups that must survive the loss of the rack have answered", len(groups))
	} else if id := groups[at]; !j.run.Excuses().Use(excuse.SecondFault, j.faults != faults) {
		j.run.FailAbout(Stopped, oracle.About(oracle.Replicas, oracle.Nodes).In(id),
			"group %d has not answered in the %d ms since one rack was lost, although the racks allow it to keep a majority: %s",
			id, j.ticks(answerTicks)/env.Millisecond, j.run.Oracle.DescribeConf(id))
	}
}

// promised returns the groups that must survive the loss of any rack now.
func (j *Judge) promised() (groups []api.GroupID) {
	if j.canSurvive(plan.SturdyVoters) {
		groups = append(groups, api.MetaGroup)
	}
	spreadsItself := !j.steered && !slices.ContainsFunc(j.cluster.Members(), func(n *cluster.Node) bool { return n.Rack == "" })
	for _, t := range j.run.Oracle.Meta().Topics() {
		for _, p := range t.Partitions {
			if (!j.outdated || spreadsItself && t.Name == api.GroupsTopic) && !p.Changing() && j.canSurvive(len(p.Replicas)) {
				groups = append(groups, p.Group)
			}
		}
	}
	return groups
}

// canSurvive reports whether so many voters fit on the nodes with less than half of them in each rack.
func (j *Judge) canSurvive(voters int) bool {
	places, used := 0, make(map[string]int)
	for _, n := range j.cluster.Members() {
		rack := rackOf(n.Rack, uint64(n.Number))
		if used[rack]++; 2*used[rack] < voters {
			places++
		}
	}
	return places >= voters
}

// rackOf gives a node without a rack one of its own.
func rackOf(rack string, node uint64) string { return cmp.Or(rack, fmt.Sprint("of node ", node)) }

func (j *Judge) isDeleted(id api.GroupID) bool {
	return id != api.MetaGroup && j.run.Oracle.Meta().PartitionOf(id) == nil
}

// probe reads from a group, unless it has answered.
func (j *Judge) probe(id api.GroupID, answered map[api.GroupID]bool) {
	if answered[id] || j.isDeleted(id) {
		return
	}
	done := func(r core.Result) { answered[id] = answered[id] || r.Err == nil }
	p := j.run.Oracle.Meta().PartitionOf(id)
	j.admin.Do(func(c *core.Client) {
		switch {
		case id == api.MetaGroup:
			c.Metadata(&api.MetadataRequest{Linearizable: true}, testbed.AdminTimeout, done)
		case p.Topic.Name == api.GroupsTopic:
			c.FetchOffsets(groupIn(p.Number, len(p.Topic.Partitions)), nil, testbed.AdminTimeout, done)
		default:
			c.ListOffsets(p.Topic.Name, p.Number, api.OffsetSpec_LATEST, testbed.AdminTimeout, done)
		}
	})
}

// groupIn returns the name of a consumer group that belongs to a shard.
func groupIn(shard api.Partition, shards int) string {
	for i := 0; ; i++ {
		if name := fmt.Sprint("probe-", i); api.GroupShard(name, shards) == shard {
			return name
		}
	}
}
