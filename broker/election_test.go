package broker_test

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/disk"
)

const (
	// quickElection is less than a tick, so no election that waits for a timeout is as quick.
	quickElection = 30 * env.Millisecond
	// campaignRound is enough for a repeated election, but less than an election timeout.
	campaignRound = 300 * env.Millisecond
)

// failover is a cluster with one partition that has a replica on every node.
type failover struct {
	*cluster
	leader env.Endpoint
	// followers are sorted by their replica ids.
	followers []env.Endpoint
}

func newFailover(t *testing.T, seed uint64, replicas int) *failover {
	var nodes []env.Endpoint
	for i := range replicas {
		nodes = append(nodes, env.Endpoint(fmt.Sprintf("n%d:1", i+1)))
	}
	f := &failover{cluster: newCluster(t, seed, nodes...)}
	f.Run(3 * env.Second)
	f.ok(func() *api.Request {
		return api.NewRequest(&api.CreateTopicRequest{Name: "t", Partitions: 1, ReplicationFactor: int32(replicas)})
	}, nodes...)
	f.Run(2 * env.Second)
	f.leader = f.leaderAmong(nodes)
	f.followers = slices.DeleteFunc(nodes, func(n env.Endpoint) bool { return n == f.leader })
	slices.SortFunc(f.followers, func(a, b env.Endpoint) int {
		return cmp.Compare(f.Nodes[a].Inspect()[1].Replica, f.Nodes[b].Inspect()[1].Replica)
	})
	return f
}

// leaderAmong returns the node that leads the partition, or "".
func (f *failover) leaderAmong(nodes []env.Endpoint) env.Endpoint {
	for _, n := range nodes {
		if len(f.terms(n)) > 0 {
			return n
		}
	}
	return ""
}

// fallBehind has each follower miss the given number of records.
func (f *failover) fallBehind(missing []int) {
	for left := slices.Max(missing); left > 0; left-- {
		for i, follower := range f.followers {
			if missing[i] == left {
				f.World.StartFault(i, isolation(follower, f.leader))
			}
		}
		f.produceWithoutWaiting()
	}
	for i := range f.followers {
		f.World.HealFault(i)
	}
}

// produceWithoutWaiting gives the leader a record, and time to replicate it.
func (f *failover) produceWithoutWaiting() {
	q := produce("t", 0, records(f.t, batch.NoProducer, "last"))
	f.client.last++
	q.Id = f.client.last
	f.client.network.Send(f.leader, &api.Message{Body: &api.Message_Request{Request: q}})
	f.Run(3 * env.Millisecond)
}

// A leader is killed. Whichever followers are behind, one election gives the partition a new leader
// within a few round trips.
func TestQuickElection(t *testing.T) {
	for _, missing := range [][]int{
		{0, 0}, {1, 0}, {0, 1},
		{0, 0, 0, 0}, {1, 0, 0, 0}, {1, 1, 0, 0}, {1, 1, 1, 0}, {1, 0, 1, 0}, {2, 1, 0, 0}, {3, 2, 1, 0},
	} {
		t.Run(fmt.Sprint(missing), func(t *testing.T) {
			var times []env.Time
			for seed := range uint64(5) {
				f := newFailover(t, seed, len(missing)+1)
				f.fallBehind(missing)
				times = append(times, f.killLeader())
			}
			t.Logf("%d to %d µs", slices.Min(times)/env.Microsecond, slices.Max(times)/env.Microsecond)
		})
	}
}

// One of five replicas is down when the leader is killed, for some time or only just.
func TestQuickElectionWithADeadFollower(t *testing.T) {
	for dead := range 4 {
		without := func() *failover {
			f := newFailover(t, 1, 5)
			f.Hosts[f.followers[dead]].Kill()
			f.followers = slices.Delete(f.followers, dead, dead+1)
			return f
		}
		f := without()
		f.Run(3 * env.Second)
		f.killLeader()

		f = without()
		f.Hosts[f.leader].Kill()
		if f.Run(3 * quickElection); f.leaderAmong(f.followers) == "" {
			t.Errorf("no leader after follower %d has died with the old one", dead)
		}
	}
}

// The other follower learns of the leader's end only after it has ignored the first pre-vote.
func TestQuickElectionWithLateNews(t *testing.T) {
	f := newFailover(t, 1, 3)
	late := f.followers[1]
	f.World.StartFault(0, isolation(late, f.leader))
	f.World.Agenda.After(2*env.Millisecond, func() { f.Hosts[late].Do(func(p env.Process) { p.Lost(f.leader) }) })
	t.Logf("%d µs", f.killLeader()/env.Microsecond)
}

// All nodes lose power, and the leader had not synced its last entry. After the restart it calls an
// election, which it cannot win. The group must not wait for an election timeout.
func TestQuickElectionAfterRestart(t *testing.T) {
	for seed := range uint64(5) {
		f := newFailover(t, seed, 3)
		f.Hosts[f.leader].Disk.Stall(f.World.Agenda.Now() + 10*env.Millisecond)
		f.produceWithoutWaiting()
		for _, n := range three {
			f.Hosts[n].Crash(disk.Crash{Lose: 100})
		}
		f.Run(10 * env.Millisecond)
		for _, n := range three {
			f.Start(n, func(*broker.Config) {})
		}
		f.Run(campaignRound)
		if f.leaderAmong(f.followers) == "" {
			t.Errorf("seed %d: no follower has become the leader", seed)
		}
	}
}

// killLeader returns the time until the partition has a new leader.
func (f *failover) killLeader() env.Time {
	f.t.Helper()
	term, killed := f.terms(f.leader)[1], f.World.Agenda.Now()
	f.Hosts[f.leader].Kill()
	f.World.Run(killed+5*env.Second, func() bool { return f.leaderAmong(f.followers) != "" })
	took := f.World.Agenda.Now() - killed
	f.Run(env.Second)
	if now := f.terms(f.followers...)[1]; took > quickElection || now != term+1 {
		f.t.Errorf("a new leader after %d ms; the term was %d and is %d", took/env.Millisecond, term, now)
	}
	return took
}
